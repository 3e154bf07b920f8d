package route

import (
	"net/netip"
	"sync"
)

// A client that waits for a response or downloads one sends nothing that a stateless reset could answer. So each process
// tells the other nodes the address and the current connection ID of its clients, and they reset these if it dies.
const (
	mostClients = 1 << 16 // that a process tells of, and that it knows of all other nodes together
	mostTold    = 5000    // in a round
	// retellAfter is the number of rounds after which a client's next packet is news again, since messages may be lost
	// and nodes restart. The connection's pings make a silent client send one every 15 s.
	retellAfter = 100
	fullList    = 1200 // bytes at which a message is sent, so that it needs no fragments
)

// path identifies a client. Of several connections from one port, only the last to send a packet is known.
type path struct{ from, to netip.AddrPort }

// clients has what this process tells about its own clients.
type clients struct {
	mu     sync.Mutex
	known  map[path]connectionID
	places quota                 // of known
	news   map[path]connectionID // not yet told; zero if the connection has ended
	rounds int
}

// Saw notes a datagram for a connection of this process.
func (m *Mesh) Saw(from, to netip.AddrPort, data []byte) {
	id := destination(data)
	if id == nil || IsLong(data) || len(m.view.Load().peers) == 0 {
		return
	}
	c, p := &m.clients, path{from, to}
	c.mu.Lock()
	defer c.mu.Unlock()
	if last, ok := c.known[p]; last != connectionID(id) && (ok || c.places.take(from)) {
		c.known[p], c.news[p] = connectionID(id), connectionID(id)
	}
}

// Lost notes that the connection of a client has ended.
func (m *Mesh) Lost(from, to netip.AddrPort) {
	if len(m.view.Load().peers) == 0 {
		return
	}
	m.clients.mu.Lock()
	defer m.clients.mu.Unlock()
	if _, ok := m.clients.known[path{from, to}]; ok {
		m.clients.places.release(from)
	}
	delete(m.clients.known, path{from, to}) // The next packet of another connection from that port is news.
	m.clients.news[path{from, to}] = connectionID{}
}

// tellClients sends the news of a round to all nodes.
func (m *Mesh) tellClients(v *view) {
	for _, message := range m.clients.takeNews(m.self) {
		message = v.ring[0].sign(message)
		for _, p := range v.peers {
			p.send(message)
		}
	}
}

func (c *clients) takeNews(self owner) (messages [][]byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.rounds++; c.rounds%retellAfter == 0 {
		clear(c.known)
		c.places = quota{}
	}
	told := 0
	for p, id := range c.news {
		if told++; told > mostTold {
			break
		}
		if len(messages) == 0 || len(messages[len(messages)-1]) >= fullList {
			messages = append(messages, append([]byte{kindClients}, self[:]...))
		}
		last := &messages[len(messages)-1]
		*last = appendPacket(*last, Packet{From: p.from, To: p.to, Data: id[:]})
		delete(c.news, p)
	}
	return messages
}
