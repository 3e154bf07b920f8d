// Package fsm implements the replicated state machine of a cluster: it applies commands to a
// state. It is pure and deterministic. Times, names and random values are part of the commands,
// so every node that applies the same log gets the same state.
package fsm

import (
	"errors"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
)

// State is the result of the commands in the log so far. A State never changes after it was
// returned: Apply creates a new one, so readers need no lock.
type State struct {
	Desired
	Members map[string]Member `json:"members"` // by node name
	Tokens  map[string]Token  `json:"tokens"`  // by token id
	// Drill is the drill that runs, or the last one if it expired and was not ended: see
	// DrillAt.
	Drill *Drill `json:"drill,omitempty"`
	// Revoked has a time for each operator whose certificates were revoked, by name. It applies
	// to the certificates that were created until then. See also CertificateName.
	Revoked map[string]time.Time `json:"revoked,omitempty"`
	// History has the latest changes, the newest last.
	History []Record `json:"history,omitempty"`
	// LastTrial is what became of the platform's last trial, until the platform's next change. LastOwnerTrials has
	// the same by owner.
	LastTrial       *TrialEnd            `json:"last_trial,omitempty"`
	LastOwnerTrials map[string]*TrialEnd `json:"last_owner_trials,omitempty"`
	// Rotation is the rotation that runs; nil: none.
	Rotation *Rotation `json:"rotation,omitempty"`
	// APITokens has the tokens for the control API.
	APITokens APITokens `json:"api_tokens,omitempty"`
	// Follow is how the leader follows the registry's database; nil: it does not.
	Follow *Follow `json:"follow,omitempty"`
	// Kubernetes says how the leader follows each Kubernetes cluster, by its name.
	Kubernetes map[string]KubernetesStatus `json:"kubernetes,omitempty"`
	// Trust has the certificates that the cluster accepts; nil: all that its CA has signed.
	Trust *Trust `json:"trust,omitempty"`
	Rekey Rekey  `json:"rekey,omitzero"`
}

// Desired is the part of a State that every node carries out.
type Desired struct {
	Snapshot config.Snapshot `json:"snapshot"`
	// Revision counts all changes of the Desired. It is equal to the version of the Snapshot
	// until an operator's command or a shared key changes something else in the Desired. From
	// then on, it is higher.
	Revision uint64 `json:"revision"`
	// Servers has the data about servers that is not part of the configuration, by POOL/SERVER.
	// It has exactly the servers that the Snapshot has.
	Servers map[string]Server `json:"servers,omitempty"`
	// Keys has the keys that all nodes share, encrypted.
	Keys map[KeyKind]KeySet `json:"keys,omitempty"`
	// ACME has the certificates from ACME CAs, by name. One whose name the Snapshot does
	// not have any more stays until it expires, so that a rollback need not order it again.
	ACME map[string]ACMECertificate `json:"acme,omitempty"`
	// Trial is a part of the platform that some or all nodes run in place of that in the Snapshot; nil: none.
	// OwnerTrials has the same by owner.
	Trial       *Trial            `json:"trial,omitempty"`
	OwnerTrials map[string]*Trial `json:"owner_trials,omitempty"`
	// Rows has the servers that the registry's database has for pools, by config.Pool.Source.
	Rows map[string]Rows `json:"rows,omitempty"`
	// Endpoints has the servers of Kubernetes Services, by config.ServiceServers.Source. A Service that was never read has no entry.
	Endpoints map[string]Endpoints `json:"endpoints,omitempty"`
	// Granted says since when each owner has its grant. What was recorded or sealed for that name before is another team's.
	Granted map[string]time.Time `json:"granted,omitempty"`
	// Denied has the clients whose packets all nodes drop, by network.
	Denied Denials `json:"denied,omitempty"`
	// Active has the server that gets the work of each pool with balance active_passive, by pool.
	Active map[string]string `json:"active,omitempty"`
	// SiteDrain is the drain of all nodes in favor of another site.
	SiteDrain SiteDrain `json:"site_drain,omitzero"`
	// Inheritance is nil until a configuration needs routes to inherit guards: see inherit.go.
	Inheritance *Inheritance `json:"inheritance,omitempty"`
}

// Member is a node that joined and has not been removed.
type Member struct {
	Name    string    `json:"name"`
	Address string    `json:"address"` // control address, host:port
	Joined  time.Time `json:"joined"`
}

// Token is a one-time permission to join.
type Token struct {
	ID      string    `json:"id"`
	Hash    []byte    `json:"hash"` // SHA-256 of the secret; the secret itself is never stored
	Expires time.Time `json:"expires"`
	UsedBy  string    `json:"used_by,omitempty"` // the node that joined with it
}

// Command is one entry of the log. Exactly one of the pointers is set. At is
// the leader's clock when it accepted the command.
type Command struct {
	At               time.Time         `json:"at"`
	By               string            `json:"by,omitempty"`   // name of the caller, for the audit log
	Note             *Note             `json:"note,omitempty"` // for the history; nil: nobody asked for one
	ApplyConfig      *ApplyConfig      `json:"apply_config,omitempty"`
	CreateToken      *CreateToken      `json:"create_token,omitempty"`
	UseToken         *UseToken         `json:"use_token,omitempty"`
	PutMember        *PutMember        `json:"put_member,omitempty"`
	RemoveMember     *RemoveMember     `json:"remove_member,omitempty"`
	OperateServers   *OperateServers   `json:"operate_servers,omitempty"`
	PutKeys          *PutKeys          `json:"put_keys,omitempty"`
	BeginDrill       *BeginDrill       `json:"begin_drill,omitempty"`
	EndDrill         *EndDrill         `json:"end_drill,omitempty"`
	RevokeOperator   *RevokeOperator   `json:"revoke_operator,omitempty"`
	ChangeConfig     *ChangeConfig     `json:"change_config,omitempty"`
	BeginTrial       *BeginTrial       `json:"begin_trial,omitempty"`
	EndTrial         *EndTrial         `json:"end_trial,omitempty"`
	BeginRotation    *BeginRotation    `json:"begin_rotation,omitempty"`
	StepRotation     *StepRotation     `json:"step_rotation,omitempty"`
	Reseal           *Reseal           `json:"reseal,omitempty"`
	ChangeAPIToken   *ChangeAPIToken   `json:"change_api_token,omitempty"`
	PutACME          *PutACME          `json:"put_acme,omitempty"`
	FollowRows       *FollowRows       `json:"follow_rows,omitempty"`
	AcceptRows       *AcceptRows       `json:"accept_rows,omitempty"`
	Deny             *Deny             `json:"deny,omitempty"`
	Allow            *Allow            `json:"allow,omitempty"`
	Activate         *Activate         `json:"activate,omitempty"`
	FollowKubernetes *FollowKubernetes `json:"follow_kubernetes,omitempty"`
	Enroll           *Enroll           `json:"enroll,omitempty"`
	DrainSite        *SiteDrain        `json:"drain_site,omitempty"`

	// OrderOfServers says that a configuration makes a new version even if only the order of its
	// servers is new. Older builds make none then, and a replay of their entries must not make one
	// either. See State.WithOrder.
	OrderOfServers bool `json:"order_of_servers,omitempty"`
	// Inherit says that the configuration is the present one with all exceptions written out. It sets Desired.Inheritance.
	Inherit bool `json:"inherit,omitempty"`
	// CheckedTrials has the IDs of the other owners' trials with which the leader has found a change or a new trial to
	// be valid. If another one has begun since, the result is ErrConflict.
	CheckedTrials []string `json:"checked_trials,omitempty"`
	// KeepExpired says that At may be ahead of the true time, so nothing is removed because it has expired: see expired.go.
	KeepExpired bool `json:"keep_expired,omitempty"`
}

// ApplyConfig replaces the whole configuration. A Config equal to the present
// one changes nothing and keeps the version: see also Command.OrderOfServers.
type ApplyConfig struct {
	Config config.Config `json:"config"`
	// Base, if not nil, is the version from which the Config was made. If the present version
	// is another one, the result is ErrConflict.
	Base *uint64 `json:"base,omitempty"`
	// Seed is a random value from the leader. The ids of new servers are derived from it. Log
	// entries of the first versions have no Seed: then the ids are derived from the names
	// alone, and the time of creation is unknown.
	Seed []byte `json:"seed,omitempty"`
}

// CreateToken adds a token, and drops those that expired a day ago.
type CreateToken struct {
	Token Token `json:"token"`
}

// UseToken uses up a token for one node. A second use is refused with ErrTokenUsed, even for
// the same node.
type UseToken struct {
	ID   string `json:"id"`
	Hash []byte `json:"hash"`
	Node string `json:"node"`
}

// PutMember adds a member or changes its address.
type PutMember struct {
	Name    string `json:"name"`
	Address string `json:"address"`
}

// RemoveMember removes a member.
type RemoveMember struct {
	Name string `json:"name"`
	// Enroll, if not nil, creates the Trust first. It is ignored if there is one.
	Enroll *Enroll `json:"enroll,omitempty"`
}

// Result is the result of a command.
type Result struct {
	// Version is the version of the configuration after the command.
	Version uint64 `json:"version"`
	// Revision is the revision of State.Desired after the command.
	Revision uint64 `json:"revision,omitempty"`
	// Error is the text of one of the sentinels if the command was refused, or empty. A refused
	// command stays in the log, and every node refuses it in the same way. See Err.
	Error string `json:"error,omitempty"`
	// Detail explains the Error, for example with the errors of an invalid configuration. It
	// may be empty. Without an Error, it can only be NoDrillEnded.
	Detail string `json:"detail,omitempty"`
}

// The refusals. Result.Err returns these values.
var (
	ErrConflict       = errors.New("the configuration has changed since the version that this change was made from")
	ErrTokenUnknown   = errors.New("unknown join token")
	ErrTokenUsed      = errors.New("join token was already used")
	ErrTokenExpired   = errors.New("join token has expired")
	ErrNameTaken      = errors.New("a member of that name exists already")
	ErrMemberUnknown  = errors.New("no member of that name")
	ErrServerUnknown  = errors.New("no server of that name")
	ErrDrillRuns      = errors.New("another drill runs")
	ErrDrillOver      = errors.New("the drill has ended: it was aborted, or the command that ran it stopped reporting")
	ErrRotationRuns   = errors.New("another rotation is running")
	ErrUnknownCommand = errors.New("unknown command: a newer version wrote it")
	ErrInvalid        = errors.New("invalid command")
)
