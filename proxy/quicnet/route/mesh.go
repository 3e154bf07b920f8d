package route

import (
	"crypto/aes"
	"crypto/rand"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Cluster is what a process has been told about its cluster. The zero value is a proxy on its own.
type Cluster struct {
	// Secrets are equal on all nodes. The first is in use, and the others are accepted.
	Secrets   [][]byte
	Tunnel    netip.AddrPort // this node's end; invalid while it is unknown
	Peers     []Peer
	Addresses []netip.Addr // of this node
	Uplinks   []string     // the interfaces through which routers are reached
	// Shared says that other processes of this node may still have connections, and need this one to read the sockets.
	Shared bool
}

// Peer is another node.
type Peer struct {
	Name            string
	Tunnel          netip.AddrPort
	Alive, Draining bool      // according to heartbeats
	Heartbeat       time.Time // when it last answered one
	// KernelSilent says that it has stopped answering the probes of kernel steering, which the kernel of a frozen or
	// dead process still answers. It is false if one of the two nodes does not steer.
	KernelSilent bool
	KernelMissed bool // It has answered earlier probes, but not the last two.
}

// Port is a UDP socket of this process.
type Port interface {
	// Deliver takes a packet of a connection that was made with a key. It returns false if there is no such connection.
	// With a nil key, the packet may begin a connection. Deliver must not wait, or keep the data.
	Deliver(Packet, *Key) bool
	// Send sends a datagram from the socket.
	Send(data []byte, to netip.AddrPort)
}

// Outcome is what became of a packet that did not go directly from a socket to its connection.
type Outcome int

// These are the outcomes. From Unknown on, the packet was dropped.
const (
	Forwarded  Outcome = iota // to another node or process
	Received                  // from one
	Reset                     // answered with a stateless reset
	Unknown                   // Its ID names no member.
	Closed                    // It would begin a connection at a port that accepts none.
	Unverified                // It is a message without a valid signature.
	Excess                    // A queue was full, or a rate limit was reached.
	Failed                    // It could not be sent.
	outcomes
)

func (o Outcome) String() string {
	return [...]string{"forwarded", "received", "reset", "unknown", "closed", "unverified", "excess", "failed"}[o]
}

// Status is a snapshot of a Mesh.
type Status struct {
	Packets [outcomes]uint64 // by Outcome
	Trouble error            // why the tunnel's port is not open
	Silent  []string         // nodes that are alive, but do not acknowledge
}

const (
	mostFormer  = 8       // keys
	mostWaiting = 1 << 16 // connection IDs, for all nodes together
	mostResets  = 5000    // in a round
)

// Mesh connects a process with the others of its cluster. Open, Step and Close must not be called at the same time.
// It has sockets and goroutines only between Open and Close.
type Mesh struct {
	self    owner
	nonce   atomic.Uint64
	view    atomic.Pointer[view]
	ports   sync.Map // netip.AddrPort to Port
	counts  [outcomes]atomic.Uint64
	resets  atomic.Int64 // in this round
	waiting atomic.Int64 // entries of all peers
	running sync.WaitGroup

	siblings siblings
	tunnel   tunnel
	clients  clients
	others   others
	stepped  time.Time
	beacons  int // sent so far

	mu sync.Mutex // for changes of view
}

// view is the state that packets need. It is never modified.
type view struct {
	ring    []*Key // of the cluster's secrets; the first signs
	keys    []*Key // ring, and then former keys, which still decode IDs but no longer authenticate packets
	peers   map[nodeID]*peer
	trouble error
	silent  []string
}

// New returns the Mesh of a new generation of a node.
func New(node string) *Mesh {
	m, id := &Mesh{}, nodeOf(node)
	_, _ = rand.Read(m.self[copy(m.self[:], id[:]):]) // It never fails.
	m.view.Store(&view{})
	m.clients.known, m.clients.news, m.others.of = map[path]connectionID{}, map[path]connectionID{}, map[owner]map[path]remote{}
	return m
}

// Open must succeed before the process issues connection IDs, or other processes would reset its connections.
func (m *Mesh) Open(c Cluster) error {
	m.setKeys(c.Secrets)
	if err := m.siblings.open(m); err != nil {
		return err
	}
	m.Step(c, nil, nil)
	return nil
}

// Close tells the other processes that this one has no connections.
func (m *Mesh) Close() {
	m.tellClients(m.view.Load())
	m.siblings.close()
	m.follow(Cluster{})
	m.running.Wait()
}

// Add lets a port receive packets, until Remove.
func (m *Mesh) Add(address netip.AddrPort, p Port) { m.ports.Store(address, p) }

// Remove undoes Add.
func (m *Mesh) Remove(address netip.AddrPort) { m.ports.Delete(address) }

// Key returns the key for new connections.
func (m *Mesh) Key() *Key { return m.view.Load().ring[0] }

// NewID returns a connection ID of this process.
func (m *Mesh) NewID(k *Key) []byte { return k.encode(m.self, m.nonce.Add(1)) }

// Owns reports whether a datagram has an ID that this process has made with a key. It overwrites room.
func (m *Mesh) Owns(data []byte, k *Key, room *[aes.BlockSize]byte) bool {
	o, ok := k.decode(destination(data), room)
	return ok && o == m.self
}

// Count counts a packet.
func (m *Mesh) Count(o Outcome) { m.counts[o].Add(1) }

// Status may be called at any time.
func (m *Mesh) Status() Status {
	v := m.view.Load()
	s := Status{Trouble: v.trouble, Silent: v.silent}
	for i := range s.Packets {
		s.Packets[i] = m.counts[i].Load()
	}
	return s
}

func (m *Mesh) change(edit func(*view)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	next := *m.view.Load()
	edit(&next)
	m.view.Store(&next)
}

// with returns the key of a secret, and keeps it.
func (v *view) with(secret [32]byte) *Key {
	if i := slices.IndexFunc(v.keys, func(k *Key) bool { return k.secret == secret }); i >= 0 {
		return v.keys[i]
	}
	k := newKey(secret)
	v.keys = slices.Insert(slices.Clone(v.keys), len(v.ring), k)
	v.keys = v.keys[:min(len(v.keys), len(v.ring)+mostFormer)]
	return k
}

func (m *Mesh) setKeys(secrets [][]byte) {
	m.change(func(v *view) {
		if len(secrets) == 0 {
			if len(v.ring) > 0 {
				return
			}
			secrets = [][]byte{[]byte(rand.Text())}
		}
		var ring []*Key
		for _, s := range secrets {
			ring = append(ring, v.with(derive(s, "pharos-quic-v1")))
		}
		former := slices.DeleteFunc(slices.Clone(v.keys), func(k *Key) bool { return slices.Contains(ring, k) })
		v.ring, v.keys = ring, slices.Concat(ring, former)
	})
}

// find returns the owner of an ID, and its key. That is nil if no member has made the ID.
func (m *Mesh) find(v *view, id []byte, room *[aes.BlockSize]byte) (owner, *Key) {
	for _, k := range v.keys {
		if o, ok := k.decode(id, room); ok && (o.node() == m.self.node() || v.peers[o.node()] != nil) {
			return o, k
		}
	}
	return owner{}, nil
}

// Route takes a datagram that a port has read, and that is not known to be its own. It returns true if the port should
// keep it, because it may begin a connection. It overwrites room.
func (m *Mesh) Route(p Packet, room *[aes.BlockSize]byte) (keep bool) {
	v := m.view.Load()
	if len(p.Data) > 0 && p.Data[0]&(longHeader|fixedBit) == 0 {
		m.hearAtVIP(v, p.Data)
		return false
	}
	o, k := m.find(v, destination(p.Data), room)
	switch {
	case k == nil && IsLong(p.Data):
		return true
	case k == nil:
		m.Count(Unknown)
	case o.node() == m.self.node() && !m.deliver(v, p, o, k), o.node() != m.self.node() && !v.peers[o.node()].forward(v, p, k):
		m.orphan(p, k)
	}
	return false
}

// deliver passes a packet to a process of this node. It returns false if the connection certainly does not exist.
func (m *Mesh) deliver(v *view, p Packet, o owner, k *Key) bool {
	if o != m.self {
		return m.siblings.send(o, v.ring[0].sign(packetMessage(p)))
	}
	port, ok := m.ports.Load(p.To)
	return ok && port.(Port).Deliver(p, k)
}

// orphan answers a packet whose connection is dead. A handshake can start again here, for example after a Retry.
func (m *Mesh) orphan(p Packet, k *Key) {
	if !IsLong(p.Data) {
		m.reset(destination(p.Data), trigger{p.From, p.To, k, len(p.Data)})
	} else if port, ok := m.ports.Load(p.To); !ok || !port.(Port).Deliver(p, nil) {
		m.Count(Closed)
	}
}

// trigger has what a reset needs of a packet.
type trigger struct {
	from, to netip.AddrPort
	key      *Key
	size     int
}

func (m *Mesh) reset(id []byte, t trigger) {
	port, ok := m.ports.Load(t.to)
	switch {
	case !ok:
		m.Count(Closed)
	case m.resets.Add(1) > mostResets:
		m.Count(Excess)
	default:
		m.Count(Reset)
		port.(Port).Send(t.key.reset(t.to, id, t.size), t.from)
	}
}

// receive handles the messages that a function reads, until it returns nil. from is the peer whose answers they are, if
// any. reply sends an answer to the last message.
func (m *Mesh) receive(from *peer, read func([]byte) []byte, reply func([]byte)) {
	buffer, room := make([]byte, longestMessage), new([aes.BlockSize]byte)
	for signed := read(buffer); signed != nil; signed = read(buffer) {
		v := m.view.Load()
		message, signer := verify(v.ring, signed)
		if signer == nil {
			m.Count(Unverified)
			continue
		}
		switch kind, body := message[0], message[1:]; kind {
		case kindPing:
			sender := body[:min(len(body), nodeLength)]
			v.hear(sender)
			reply(signer.sign(v.vouch(body[len(sender):])))
		case kindAck:
			if from != nil {
				from.acknowledged(v, body)
			}
		case kindFormer:
			m.learn(signer, body)
		case kindClients:
			m.learnClients(v, body, room)
		case kindAsk:
			if len(body) == len(owner{}) && m.hasEnded(owner(body)) {
				message[0] = kindEnded
				reply(signer.sign(message))
			}
		case kindEnded:
			if len(body) == len(owner{}) {
				m.others.end(func(o owner) bool { return o == owner(body) })
			}
		case kindPacket, kindGone:
			p, _ := parsePacket(body)
			o, k := m.find(v, destination(p.Data), room)
			switch {
			case k == nil, kind == kindPacket && o.node() != m.self.node():
				m.Count(Unknown)
			case kind == kindGone:
				m.orphan(p, k)
			default:
				if m.Count(Received); !m.deliver(v, p, o, k) {
					message[0] = kindGone
					reply(signer.sign(message))
				}
			}
		}
	}
}

// hasEnded reports whether a process of this node is dead.
func (m *Mesh) hasEnded(o owner) bool {
	return o.node() == m.self.node() && o != m.self && m.siblings.ended(o)
}

// learn keeps a former key, with which another process still has connections.
func (m *Mesh) learn(signer *Key, wrapped []byte) {
	if secret, err := signer.wrapper.Open(nil, nil, wrapped, nil); err == nil && len(secret) == 32 {
		m.change(func(v *view) { v.with([32]byte(secret)) })
	}
}

// Step begins a round. busy are the ports that have connections, and used are the keys of these connections.
func (m *Mesh) Step(c Cluster, busy []netip.AddrPort, used []*Key) {
	now := time.Now()
	paused := now.Sub(m.stepped) > pauseAfter
	m.stepped = now
	m.resets.Store(0)
	m.setKeys(c.Secrets)
	m.follow(c)
	v := m.view.Load()
	company := false
	for _, p := range v.peers {
		company = company || p.hasAcknowledged()
	}
	ping, missed := append([]byte{kindPing}, m.self[:nodeLength]...), false
	var silent []string
	for id, p := range v.peers {
		verdict := p.judge(company, paused)
		if verdict.killed {
			m.others.end(func(o owner) bool { return o.node() == id })
		}
		if verdict.unacked == 0 || p.Alive && p.Draining { // A drained node has closed its port, and gets no packets to reset.
			continue
		}
		if ping, missed = append(ping, id[:]...), true; p.Alive && verdict.unacked >= warnAfter {
			silent = append(silent, p.Name)
		}
	}
	slices.Sort(silent)
	m.change(func(v *view) { v.silent = silent })
	messages := [][]byte{v.ring[0].sign(ping)}
	for _, k := range used {
		if !slices.Contains(v.ring, k) {
			former := v.ring[0].sign(v.ring[0].wrapper.Seal([]byte{kindFormer}, nil, k.secret[:], nil))
			messages = append(messages, former)
			m.tellSuccessor(former, busy)
		}
	}
	for _, p := range v.peers {
		p.dial(c.Tunnel.Addr())
		for _, message := range messages {
			p.send(message)
		}
	}
	m.tellClients(v)
	m.watchOthers(v)
	if missed {
		m.sendBeacons(v, busy, c)
	}
}
