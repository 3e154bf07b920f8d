package lease

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

// Kind is the kind of a Message.
type Kind string

const (
	// Ask asks a member for its vote, or to extend the vote.
	Ask Kind = "ask"
	// Grant gives the vote for the requested term, from the moment when it was granted.
	Grant Kind = "grant"
	// Refuse refuses the vote, and gives the reason.
	Refuse Kind = "refuse"
	// Release gives a vote back. The sender has stopped using the resource before.
	Release Kind = "release"
	// Bid says that the sender is willing to hold the resource, and with which rank.
	Bid Kind = "bid"
)

// Refusal is the reason why a member does not give its vote.
type Refusal string

const (
	// RefusedHeld means that another claim has the vote.
	RefusedHeld Refusal = "held"
	// RefusedEpoch means that the claim has ended, or that it is not held yet and its epoch is
	// not higher than all epochs that the member has seen.
	RefusedEpoch Refusal = "epoch"
	// RefusedView means that the two nodes do not know the same members.
	RefusedView Refusal = "view"
	// RefusedQuiet means that the member may not know all votes that it has granted, since it
	// has just started or its members have just changed.
	RefusedQuiet Refusal = "quiet"
)

// Claim identifies one attempt of one process to hold a resource.
type Claim struct {
	Node  string `json:"node"`
	Life  uint64 `json:"life"`  // random number of the process: two processes of a node are two claimants
	Epoch uint64 `json:"epoch"` // higher than that of every claim that held the resource before
}

// Message is a message from one member to another.
type Message struct {
	Kind     Kind   `json:"kind"`
	Resource string `json:"resource"`
	Claim    Claim  `json:"claim"`
	// Seq numbers the asks of a claim. An answer has the number of its ask.
	Seq uint64 `json:"seq,omitempty"`
	// View is a digest of the members that the sender of an Ask knows.
	View uint64        `json:"view,omitempty"`
	Term time.Duration `json:"term,omitempty"` // only in Ask, in nanoseconds
	// Refusal is the reason in a Refuse. Holder is the node that has the vote, if the reason is
	// RefusedHeld. Seen is the highest epoch that the member has seen.
	Refusal Refusal `json:"refusal,omitempty"`
	Holder  string  `json:"holder,omitempty"`
	Seen    uint64  `json:"seen,omitempty"`
	Rank    uint32  `json:"rank,omitempty"` // only in Ask and Bid; the highest is preferred
	// Held says in an Ask that the claim has had a quorum, and asks for more votes.
	Held bool `json:"held,omitempty"`
	// Keep says in a Release that the claimant's next process will soon ask for the vote.
	Keep bool `json:"keep,omitempty"`
}

// Envelope is a message and its recipient.
type Envelope struct {
	To      string
	Message Message
}

// MaxTerm is the longest time for which a vote can be granted. A member that knows nothing
// about its previous process grants no votes for that long, since the previous process may have
// granted some.
const MaxTerm = 2 * time.Second

const (
	maxName  = 253
	maxEpoch = 1 << 62 // so that epochs can still rise above any number that a peer sends
)

// ErrMessage means that bytes are not valid messages.
var ErrMessage = errors.New("not a lease message")

// Decode decodes what AppendCompact has encoded, or the JSON that the previous release sends until it has read
// [CompactOffer]. It checks that each message is valid, and may use the memory of spare.
func Decode(b []byte, spare []Message) (messages []Message, err error) {
	if len(b) > 0 && b[0] == compactForm {
		messages, err = decodeCompact(spare[:0], b[1:])
	} else {
		err = json.Unmarshal(b, &messages)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrMessage, err)
	}
	for i, m := range messages {
		if err := m.check(); err != nil {
			return nil, fmt.Errorf("%w: message %d: %w", ErrMessage, i, err)
		}
	}
	return messages, nil
}

func (m Message) check() error {
	switch m.Kind {
	case Ask, Grant, Refuse, Release, Bid:
	default:
		return fmt.Errorf("its kind is %q", m.Kind)
	}
	switch {
	case m.Resource == "" || len(m.Resource) > maxName:
		return errors.New("it names no resource")
	case m.Claim.Node == "" || len(m.Claim.Node) > maxName || len(m.Holder) > maxName:
		return errors.New("it names no node")
	case max(m.Claim.Epoch, m.Seen) > maxEpoch:
		return errors.New("its epoch is out of range")
	case m.Kind == Ask && (m.Term <= 0 || m.Term > MaxTerm):
		return fmt.Errorf("its term is %s", m.Term)
	}
	return nil
}

// sameProcess says whether two claims are of one process.
func (c Claim) sameProcess(o Claim) bool { return c.Node == o.Node && c.Life == o.Life }
