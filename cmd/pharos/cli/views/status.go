// Package views converts the API's messages about the cluster's state into the output of commands: structs
// for -o json and -o yaml, and tables. A view that only one family of commands needs is in that family.
//
// Scripts rely on the JSON field names, so these must not change. Times are in RFC 3339 format, and
// durations in Go's.
package views

import (
	"cmp"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
)

// Reason says why a VIP or an address is not announced.
type Reason struct {
	Code    string     `json:"code"`
	Message string     `json:"message"`
	Since   *time.Time `json:"since,omitempty"`
}

// VIP is the state of a VIP on one node.
type VIP struct {
	Name      string   `json:"name"`
	Addresses []string `json:"addresses"`
	// Announcing says that a router has received the VIP. In ARP mode, where only one node
	// answers, it says that this node could do so.
	Announcing bool       `json:"announcing"`
	Since      *time.Time `json:"since,omitempty"`
	Reasons    []Reason   `json:"reasons,omitempty"`
	Neighbors  []string   `json:"neighbors,omitempty"`
	Rank       string     `json:"rank,omitempty"` // among the sites that announce the VIP
	RankReason *Reason    `json:"rank_reason,omitempty"`
	ARP        *arpStatus `json:"arp,omitempty"` // only for a VIP in ARP mode
	// LinkBandwidth is the lowest of the announced routes, in bits per second. It is below FullLinkBandwidth during a slow start.
	LinkBandwidth     uint64 `json:"link_bandwidth,omitempty"`
	FullLinkBandwidth uint64 `json:"full_link_bandwidth,omitempty"`
	// open says that the node has no reason of its own not to announce the VIP.
	open bool
	// AddressStatus is missing where the node could not be asked.
	AddressStatus []addressStatus `json:"address_status,omitempty"`
}

// Session is a BGP session of a node.
type Session struct {
	Neighbor  string     `json:"neighbor"`
	Address   string     `json:"address"`
	ASN       uint32     `json:"asn"`
	State     string     `json:"state"`
	Since     *time.Time `json:"since,omitempty"`
	Announced []string   `json:"announced,omitempty"`
	Flaps     int32      `json:"flaps"`
	LastError string     `json:"last_error,omitempty"`
	BFD       string     `json:"bfd,omitempty"`        // its state; empty: it is not configured
	BFDReason string     `json:"bfd_reason,omitempty"` // why it is not up
}

// BFDState returns the column for BFD.
func (s Session) BFDState() string { return cmp.Or(s.BFD, "off") }

// Trouble returns why the session is not established or, if it is, why its BFD is not up.
func (s Session) Trouble() string {
	if s.State == "established" && s.BFDReason != "" {
		return "BFD: " + s.BFDReason
	}
	return s.LastError
}

// Listener has the state and counters of a listener on one node.
type Listener struct {
	Name        string   `json:"name"`
	Protocol    string   `json:"protocol"`
	HTTP3       bool     `json:"http3,omitempty"`
	Addresses   []string `json:"addresses"`
	Accepting   bool     `json:"accepting"`
	Connections int64    `json:"connections"`
	Accepted    uint64   `json:"accepted"`
	Requests    uint64   `json:"requests"`
	Failed      uint64   `json:"failed"`
	// Dataplane is what forwards the traffic now. DataplaneReason says why it is not the
	// kernel although the configuration asks for it, or which servers the kernel cannot reach.
	Dataplane       string `json:"dataplane,omitempty"`
	DataplaneReason string `json:"dataplane_reason,omitempty"`
	// KernelGivesUp is what the listener would lose with dataplane auto. It is empty unless the listener could use that.
	KernelGivesUp []string `json:"kernel_gives_up,omitempty"`
}

// Server has the state and counters of a server, as one node sees it.
type Server struct {
	ID          string     `json:"id"`
	Name        string     `json:"name"`
	Address     string     `json:"address"`
	Weight      int32      `json:"weight"`
	Backup      bool       `json:"backup"`
	Zone        string     `json:"zone,omitempty"`
	ZoneUse     string     `json:"zone_use,omitempty"`
	Active      bool       `json:"active,omitempty"`
	State       string     `json:"state"`
	Healthy     bool       `json:"healthy"`
	Failures    int32      `json:"failures"`
	LastCheck   *time.Time `json:"last_check,omitempty"`
	LastReason  string     `json:"last_reason,omitempty"`
	InFlight    int64      `json:"in_flight"`
	Connections uint64     `json:"connections"`
}

// Pool is a pool, as one node sees it.
type Pool struct {
	Name    string   `json:"name"`
	Healthy int32    `json:"healthy"`
	Servers []Server `json:"servers"`
}

// Status is the output of "pharos status".
type Status struct {
	Node            string     `json:"node"`
	SoftwareVersion string     `json:"software_version"`
	Engine          string     `json:"engine"`
	Started         *time.Time `json:"started,omitempty"`
	Leader          string     `json:"leader"`
	Version         uint64     `json:"version"`
	AppliedVersion  uint64     `json:"applied_version"`
	ApplyError      string     `json:"apply_error,omitempty"`
	Trial           *Trial     `json:"trial,omitempty"`
	Owner           string     `json:"owner,omitempty"` // The status has only what this owner may see.
	OwnerTrials     []*Trial   `json:"owner_trials,omitempty"`
	Draining        bool       `json:"draining"`
	Connections     int64      `json:"connections"`
	InFlight        int64      `json:"in_flight"`
	// OldProcessConnections is the part of Connections that processes from before an upgrade still serve.
	OldProcessConnections int64        `json:"old_process_connections,omitempty"`
	Resources             *Resources   `json:"resources,omitempty"`
	Steering              *Steering    `json:"steering,omitempty"`
	CertificateEnds       *time.Time   `json:"certificate_ends,omitempty"`
	AuthorityEnds         *time.Time   `json:"authority_ends,omitempty"`
	Registry              *Registry    `json:"registry,omitempty"`
	Kubernetes            []Kubernetes `json:"kubernetes,omitempty"`
	Warnings              []string     `json:"warnings,omitempty"`
	VIPs                  []VIP        `json:"vips"`
	Sessions              []Session    `json:"sessions"`
	Listeners             []Listener   `json:"listeners"`
	Pools                 []Pool       `json:"pools"`
	Members               []Member     `json:"members"`
	// Certificates has those of the configuration.
	Certificates []Certificate `json:"certificates,omitempty"`
}

// StatusOf converts a node's answer.
func StatusOf(s *pharosv1.StatusResponse) Status {
	n := s.GetNode()
	view := Status{
		Node: n.GetName(), SoftwareVersion: n.GetSoftwareVersion(), Engine: n.GetEngine(), Started: cli.Timestamp(n.GetStarted()),
		Leader: s.GetLeader(), Version: s.GetVersion(), AppliedVersion: n.GetAppliedVersion(), ApplyError: n.GetApplyError(),
		Trial: TrialOf(s.GetTrial()), OwnerTrials: TrialsOf(s.GetOwnerTrials()), Owner: s.GetOwner(),
		Draining: n.GetDraining(), Connections: n.GetConnections(), InFlight: n.GetInFlight(), Warnings: n.GetWarnings(),
		OldProcessConnections: n.GetOldProcessConnections(),
		VIPs:                  cli.Map(n.GetVips(), vipOf), Listeners: cli.Map(n.GetListeners(), listenerOf), Pools: cli.Map(n.GetPools(), poolOf),
		Steering:        steeringOf(n.GetSteering()),
		Resources:       resourcesOf(n.GetResources()),
		CertificateEnds: cli.Timestamp(n.GetCertificateEnds()), AuthorityEnds: cli.Timestamp(n.GetAuthorityEnds()),
		Sessions: SessionsOf(n.GetSessions()), Members: MembersOf(s.GetMembers()), Certificates: CertificatesOf(n.GetCertificates()),
		Registry: RegistryOf(s.GetRegistry()), Kubernetes: cli.Map(s.GetKubernetes(), kubernetesOf),
	}
	view.Warnings = append(view.Warnings, view.Registry.warnings()...)
	return view
}

func listenerOf(l *pharosv1.ListenerStatus) Listener {
	return Listener{
		Name: l.GetName(), Protocol: l.GetProtocol(), HTTP3: l.GetHttp3(), Addresses: l.GetAddresses(), Accepting: l.GetAccepting(),
		Connections: l.GetConnections(), Accepted: l.GetAccepted(), Requests: l.GetRequests(), Failed: l.GetFailed(),
		Dataplane: l.GetDataplane(), DataplaneReason: l.GetDataplaneReason(), KernelGivesUp: l.GetKernelGivesUp(),
	}
}

func vipOf(v *pharosv1.VIPStatus) VIP {
	view := VIP{
		Name: v.GetName(), Addresses: v.GetAddresses(), Announcing: v.GetAnnouncing(),
		Since: cli.Timestamp(v.GetSince()), Neighbors: v.GetNeighbors(), Rank: v.GetRank(),
		LinkBandwidth: v.GetLinkBandwidth(), FullLinkBandwidth: v.GetFullLinkBandwidth(),
	}
	if r := v.GetRankReason(); r != nil {
		view.RankReason = new(reasonOf(r))
	}
	view.Reasons, view.ARP = ReasonsOf(v.GetReasons()), arpOf(v.GetArp())
	if view.open = view.Announcing; view.ARP == nil {
		view.Announcing = len(view.Neighbors) > 0
	}
	return view
}

// ReasonsOf converts the API's messages.
func ReasonsOf(list []*pharosv1.Reason) []Reason { return cli.Map(list, reasonOf) }

func reasonOf(r *pharosv1.Reason) Reason {
	return Reason{Code: r.GetCode(), Message: r.GetMessage(), Since: cli.Timestamp(r.GetSince())}
}

// SessionsOf converts the API's messages.
func SessionsOf(list []*pharosv1.SessionStatus) []Session {
	return cli.Map(list, func(s *pharosv1.SessionStatus) Session {
		return Session{
			Neighbor: s.GetNeighbor(), Address: s.GetAddress(), ASN: s.GetAsn(), State: s.GetState(), Since: cli.Timestamp(s.GetSince()),
			Announced: s.GetAnnounced(), Flaps: s.GetFlaps(), LastError: s.GetLastError(),
			BFD: s.GetBfd().GetState(), BFDReason: s.GetBfd().GetReason(),
		}
	})
}

func poolOf(p *pharosv1.PoolStatus) Pool {
	view := Pool{Name: p.GetName(), Healthy: p.GetHealthy(), Servers: make([]Server, 0, len(p.GetServers()))}
	for _, s := range p.GetServers() {
		view.Servers = append(view.Servers, Server{
			ID: s.GetId(), Name: s.GetName(), Address: s.GetAddress(), Weight: s.GetWeight(), Backup: s.GetBackup(),
			State: s.GetState(), Healthy: s.GetHealthy(), Active: s.GetActive(), Zone: s.GetZone(), ZoneUse: s.GetZoneUse(),
			Failures: s.GetFailures(), LastCheck: cli.Timestamp(s.GetLastCheck()), LastReason: s.GetLastReason(),
			InFlight: s.GetInFlight(), Connections: s.GetConnections(),
		})
	}
	return view
}
