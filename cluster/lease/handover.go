package lease

import (
	"encoding/json"
	"fmt"
	"time"
)

// keepFor is how long a member keeps its vote for the next process of a node, after the
// previous process has given it back.
const keepFor = time.Second

// handedOver is the data that one process of a node passes to the next. Its times are readings
// of the machine's clock, which both processes use.
type handedOver struct {
	View   uint64                     `json:"view"`
	Quiet  time.Duration              `json:"quiet"` // when the quiet time ends
	Voices map[string]handedOverVoice `json:"voices"`
}

type handedOverVoice struct {
	Claim Claim             `json:"claim"`
	Until time.Duration     `json:"until"`
	Other time.Duration     `json:"other"`
	Seq   uint64            `json:"seq"`
	Seen  uint64            `json:"seen"`
	Kept  bool              `json:"kept"`
	Ended map[string]uint64 `json:"ended,omitempty"`
}

// HandOver ends the work of this process, so that the node's next process on the same machine
// can take over. It gives back all leases, and the members keep their votes for the node. From
// then on, this process grants no votes and wants no leases. The next process must pass the
// result to Adopt.
func (m *Machine) HandOver(now time.Duration) []byte {
	for _, resource := range m.resources() {
		m.giveUpFor(resource, m.claims[resource], now, true)
	}
	clear(m.claims)
	m.order = nil
	out := handedOver{View: m.view, Quiet: m.quietUntil, Voices: make(map[string]handedOverVoice, len(m.voices))}
	for resource, v := range m.voices {
		out.Voices[resource] = handedOverVoice{v.claim, v.until, v.other, v.seq, v.seen, v.kept, v.ended}
	}
	m.members, m.retired = nil, true
	b, _ := json.Marshal(out) // never fails for numbers and text
	return b
}

// Adopt takes over the votes that the node's previous process has granted. That process grants
// no more. This process then knows about all votes of the node, and need not be quiet because
// of them, unless it knows other members.
func (m *Machine) Adopt(handed []byte, now time.Duration) error {
	var in handedOver
	if err := json.Unmarshal(handed, &in); err != nil {
		return fmt.Errorf("read the state of the leases that the previous process handed over: %w", err)
	}
	for resource, h := range in.Voices {
		v := m.voiceOf(resource)
		m.longest = max(m.longest, h.Until-now)
		v.seen, v.other = max(v.seen, h.Seen), max(v.other, h.Other)
		for node, epoch := range h.Ended {
			v.ended[node] = max(v.ended[node], epoch)
		}
		if v.given(now) { // this process has not voted for another node, since it was quiet
			continue
		}
		// The vote came over a session of the previous process, so only its term can end it.
		v.claim, v.until, v.seq, v.kept, v.session = h.Claim, h.Until, h.Seq, h.Kept, 0
	}
	if in.View == m.view {
		m.quietUntil = in.Quiet
	}
	return nil
}
