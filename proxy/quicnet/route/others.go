package route

import (
	"crypto/aes"
	"maps"
	"slices"
	"sync"
)

const (
	// forgetAfter is the number of rounds for which a client is known without news. A live one has news every 25 s.
	forgetAfter = 6 * retellAfter
	// mostUnasked is the number of resets in a round for clients that have sent nothing. The rest is for those that have.
	mostUnasked = mostResets / 2
)

// others has the clients of the other nodes' processes.
type others struct {
	mu      sync.Mutex
	of      map[owner]map[path]remote
	orphans []remote // clients of dead processes, which are not yet reset
	places  quota    // of both
	rounds  int
}

// remote is a client of another node.
type remote struct {
	path
	id    connectionID
	key   *Key
	heard int // in which round
}

// learnClients handles the body of a kindClients message.
func (m *Mesh) learnClients(v *view, body []byte, room *[aes.BlockSize]byte) {
	if len(body) < len(owner{}) {
		return
	}
	sender, s := owner(body), &m.others
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.of[sender] == nil {
		s.of[sender] = map[path]remote{}
	}
	list := s.of[sender]
	for p, _ := parsePacket(body[len(sender):]); len(p.Data) >= IDLength; p, _ = parsePacket(p.Data[IDLength:]) {
		at := path{p.From, p.To}
		if _, had := list[at]; had {
			s.forget(list, at)
		}
		if o, k := m.find(v, p.Data[:IDLength], room); o == sender && k != nil && s.places.take(at.from) {
			list[at] = remote{at, connectionID(p.Data), k, s.rounds}
		}
	}
}

func (s *others) forget(list map[path]remote, at path) {
	delete(list, at)
	s.places.release(at.from)
}

// end makes orphans of the clients of some processes.
func (s *others) end(dead func(owner) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for o, list := range s.of {
		if dead(o) {
			s.orphans = slices.AppendSeq(s.orphans, maps.Values(list))
			delete(s.of, o)
		}
	}
}

// watchOthers resets orphans, and asks each node whether its processes with clients still run. A node that is restarted
// at once never counts as dead.
func (m *Mesh) watchOthers(v *view) {
	owners, orphans := m.others.step()
	for _, o := range owners {
		if p := v.peers[o.node()]; p != nil {
			p.send(v.ring[0].sign(append([]byte{kindAsk}, o[:]...)))
		}
	}
	for _, r := range orphans {
		m.reset(r.id[:], trigger{r.from, r.to, r.key, usualReset + 1})
	}
}

// step returns the processes that have clients, and the orphans to reset in this round.
func (s *others) step() (owners []owner, orphans []remote) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rounds++
	for o, list := range s.of {
		if s.rounds%retellAfter == 0 {
			for at, r := range list {
				if s.rounds-r.heard > forgetAfter {
					s.forget(list, at)
				}
			}
		}
		if len(list) == 0 {
			delete(s.of, o)
		}
	}
	n := min(len(s.orphans), mostUnasked)
	orphans, s.orphans = s.orphans[:n], s.orphans[n:]
	for _, r := range orphans {
		s.places.release(r.from)
	}
	if len(s.orphans) == 0 {
		s.orphans = nil
	}
	return slices.Collect(maps.Keys(s.of)), orphans
}
