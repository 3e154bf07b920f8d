package security

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/pharos-lb/pharos/cluster/fsm"
)

// maxJoinMessage is the largest size of a message in the join exchange. An answer contains two
// certificates, three keys and the members' addresses, which take a few KiB.
const maxJoinMessage = 64 << 10

// joinRequest is the request of a node to join the cluster.
type joinRequest struct {
	TokenID string `json:"token_id"`
	Secret  []byte `json:"secret"` // 16 bytes; the cluster only knows its SHA-256
	Node    string `json:"node"`
	Address string `json:"address"` // control address, host:port
	CSR     []byte `json:"csr"`     // DER; only its key and signature are used
	// ReadsTrust says that the node supports fsm.Trust, which the previous release does not.
	ReadsTrust bool `json:"reads_trust,omitempty"`
}

// joinAnswer is the answer to a joining node. If the join is refused, Code gives the reason,
// and the fields after Message are empty. Time is the time of the server's clock in both cases.
type joinAnswer struct {
	Time       time.Time         `json:"time"`
	Code       joinCode          `json:"code,omitempty"`
	Message    string            `json:"message,omitempty"`
	ClusterID  string            `json:"cluster_id,omitempty"`
	NodeCert   []byte            `json:"node_cert,omitempty"` // DER
	CACert     []byte            `json:"ca_cert,omitempty"`   // DER
	SealedCA   []byte            `json:"sealed_ca,omitempty"` // as in the server's ca.key
	ClusterKey []byte            `json:"cluster_key,omitempty"`
	GossipKey  []byte            `json:"gossip_key,omitempty"`
	Members    map[string]string `json:"members,omitempty"` // name to control address
	// Rotation has those of rotationFiles that exist.
	Rotation map[string][]byte `json:"rotation,omitempty"`
	// Trust has the keys of the members, if the cluster has a record.
	Trust *fsm.Trust `json:"trust,omitempty"`
}

// joinCode is the reason for a refusal, as it is sent in a message. Codes are never renamed,
// since a node may join a cluster of another version.
type joinCode string

const (
	codeInvalid   joinCode = "invalid_request"
	codeUnknown   joinCode = "token_unknown"
	codeUsed      joinCode = "token_used"
	codeExpired   joinCode = "token_expired"
	codeNameTaken joinCode = "name_taken"
	codeRetry     joinCode = "retry"
	codeUncertain joinCode = "uncertain"
	codeInternal  joinCode = "internal"
)

// The reasons for which a join can fail, in addition to those of the state machine.
var (
	// ErrFingerprint means that the server does not belong to the cluster that created the
	// token.
	ErrFingerprint = errors.New("the server does not have the CA certificate that the token names: either the address belongs to another cluster, or someone intercepts the connection")
	// ErrRetry means that nothing happened because there is no leader. The token is still
	// unused.
	ErrRetry = errors.New("the cluster has no leader at present")
	// ErrUncertain means that the token may have been used. A new one is needed.
	ErrUncertain = errors.New("it is unknown whether the token was used")
	// ErrInvalidRequest means that the server did not accept the name, the address or the key.
	ErrInvalidRequest = errors.New("the request was not accepted")
)

// refusals has the error for each code. Admitter and Join use these errors.
var refusals = map[joinCode]error{
	codeInvalid:   ErrInvalidRequest,
	codeUnknown:   fsm.ErrTokenUnknown,
	codeUsed:      fsm.ErrTokenUsed,
	codeExpired:   fsm.ErrTokenExpired,
	codeNameTaken: fsm.ErrNameTaken,
	codeRetry:     ErrRetry,
	codeUncertain: ErrUncertain,
}

func codeOf(err error) joinCode {
	for code, sentinel := range refusals {
		if errors.Is(err, sentinel) {
			return code
		}
	}
	return codeInternal
}

// JoinError is a member's refusal of a join. It unwraps to the sentinel of its
// cause: fsm.ErrTokenUnknown, fsm.ErrTokenUsed, fsm.ErrTokenExpired,
// fsm.ErrNameTaken, ErrRetry, ErrUncertain or ErrInvalidRequest.
type JoinError struct {
	Address string // The member at this address refused the join.
	Message string // the member's message; empty if the cause says everything
	Cause   error  // one of the sentinels, or nil
}

// Error returns the reason, and advice on what to do.
func (e *JoinError) Error() string {
	text := e.Message
	if e.Cause != nil {
		text = e.Cause.Error()
		if e.Message != "" {
			text += ": " + e.Message
		}
	}
	advice := ""
	switch {
	case errors.Is(e.Cause, fsm.ErrTokenUnknown), errors.Is(e.Cause, fsm.ErrTokenUsed),
		errors.Is(e.Cause, fsm.ErrTokenExpired), errors.Is(e.Cause, ErrUncertain):
		advice = ": create a new token with \"pharos token create\" on a member"
	case errors.Is(e.Cause, fsm.ErrNameTaken):
		advice = ": choose another --name, or remove the old node with \"pharos member remove\""
	case errors.Is(e.Cause, ErrRetry):
		advice = ": start a majority of the members and try again; the token is still valid"
	}
	return fmt.Sprintf("%s refused the join: %s%s", e.Address, text, advice)
}

// Unwrap gives the cause.
func (e *JoinError) Unwrap() error { return e.Cause }

// writeMessage sends one message: its length in 4 bytes, big-endian, and JSON.
func writeMessage(w io.Writer, message any) error {
	body, err := json.Marshal(message)
	if err != nil {
		return fmt.Errorf("encode a join message: %w", err)
	}
	if len(body) > maxJoinMessage {
		return fmt.Errorf("join message of %d bytes is over the limit of %d", len(body), maxJoinMessage)
	}
	frame := binary.BigEndian.AppendUint32(make([]byte, 0, 4+len(body)), uint32(len(body)))
	if _, err := w.Write(append(frame, body...)); err != nil {
		return fmt.Errorf("send a join message: %w", err)
	}
	return nil
}

// readMessage reads a message that writeMessage sent. It ignores unknown fields, since a newer
// version may send more.
func readMessage(r io.Reader, message any) error {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return fmt.Errorf("read a join message: %w", err)
	}
	n := binary.BigEndian.Uint32(head[:])
	if n == 0 || n > maxJoinMessage {
		return fmt.Errorf("join message of %d bytes: 1 to %d are allowed", n, maxJoinMessage)
	}
	var body bytes.Buffer // grows with the data that arrives, not with the stated length
	if _, err := io.CopyN(&body, r, int64(n)); err != nil {
		return fmt.Errorf("read a join message of %d bytes: %w", n, err)
	}
	if err := json.Unmarshal(body.Bytes(), message); err != nil {
		return fmt.Errorf("decode a join message: %w", err)
	}
	return nil
}
