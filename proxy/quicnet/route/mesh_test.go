package route

import (
	"bytes"
	"crypto/aes"
	"crypto/rand"
	"encoding/hex"
	"net"
	"net/netip"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/lab/freeport"
)

var (
	vip    = netip.MustParseAddrPort("[2001:db8::1]:443")
	client = netip.MustParseAddrPort("[2001:db8::2]:50000")
)

// This is the single-pass vector of draft-ietf-quic-load-balancers, "Load Balancer Test Vectors".
func TestIDsAreThoseOfTheDraft(t *testing.T) {
	unhex := func(s string) []byte { b, _ := hex.DecodeString(s); return b }
	block, _ := aes.NewCipher(unhex("8f95f09245765f80256934e50c66207f"))
	k, o := &Key{first: 2<<5 | (IDLength - 1), ids: block}, owner(unhex("ed793a51d49b8f5fee08"))
	id := k.encode(o, 0x0dbf48c0d1e5)
	if want := unhex("504dd2d05a7b0de9b2b9907afb5ecf8cc3"); !bytes.Equal(id, want) {
		t.Errorf("got %x, want %x", id, want)
	}
	if got, ok := k.decode(id, new([16]byte)); !ok || got != o {
		t.Errorf("decoded %x, %v", got, ok)
	}
}

// RFC 9000 sections 10.3 and 21.11.
func TestAResetIsShorterThanItsTriggerAndBoundToItsPort(t *testing.T) {
	k := newKey([32]byte([]byte(rand.Text() + rand.Text())))
	id := k.encode(owner{}, 1)
	for _, size := range []int{leastTrigger, 38, 43, 1200} {
		here, there := k.reset(vip, id, size), k.reset(client, id, size)
		if n := len(here); n >= size || n < 21 || here[0]>>6 != 1 || bytes.Equal(here[n-16:], there[n-16:]) {
			t.Errorf("for %d bytes: %x, and at another port %x", size, here, there)
		}
	}
}

func FuzzPacketMessage(f *testing.F) {
	f.Add(appendPacket(nil, Packet{From: client, To: vip, ECN: 3, Data: make([]byte, 40)}))
	f.Add([]byte{0, 4, 1, 2, 3, 4, 0, 1, 5, 6, 7, 8, 0, 2, 0xc0})
	f.Add([]byte{0, 16, 1})
	f.Fuzz(func(t *testing.T, body []byte) {
		if p, ok := parsePacket(body); ok && !bytes.Equal(appendPacket(nil, p), body) {
			t.Errorf("%x became %+v", body, p)
		} else if id := destination(p.Data); id != nil && len(id) != IDLength {
			t.Errorf("the ID is %x", id)
		}
	})
}

// process is a Mesh with one port, which records what it is given.
type process struct {
	*Mesh
	cluster   Cluster
	delivered chan Packet
	sent      chan []byte
}

func (p *process) Deliver(packet Packet, _ *Key) bool {
	packet.Data = slices.Clone(packet.Data)
	p.delivered <- packet
	return true
}

func (p *process) Send(data []byte, _ netip.AddrPort) { p.sent <- data }

func (p *process) step() { p.Step(p.cluster, nil, nil) }

func (p *process) route(data []byte) bool {
	return p.Route(Packet{From: client, To: vip, ECN: 2, Data: data}, new([16]byte))
}

// packet returns a datagram with a short header, for a connection of the process.
func (p *process) packet(size int) []byte {
	return append(append([]byte{fixedBit}, p.NewID(p.Key())...), make([]byte, size-1-IDLength)...)
}

// meshOf opens a process for each node. The caller closes them.
func meshOf(t *testing.T, names ...string) (all []*process) {
	secrets := [][]byte{[]byte(rand.Text())}
	var nodes []Peer
	for _, name := range names {
		nodes = append(nodes, Peer{Name: name, Tunnel: freeport.Local(t)})
	}
	for i, n := range nodes {
		all = append(all, open(t, n.Name, Cluster{Secrets: secrets, Tunnel: n.Tunnel, Peers: slices.Delete(slices.Clone(nodes), i, i+1)}))
	}
	return all
}

func open(t *testing.T, name string, c Cluster) *process {
	p := &process{New(name), c, make(chan Packet, 16), make(chan []byte, 2*mostResets)}
	if err := p.Open(c); err != nil {
		t.Fatal(err)
	}
	p.Add(vip, p)
	t.Cleanup(p.Close)
	return p
}

func next[T any](t *testing.T, from chan T) (v T) {
	t.Helper()
	select {
	case v = <-from:
	case <-time.After(10 * time.Second):
		t.Fatal("no packet came")
	}
	return v
}

func TestAPacketKeepsItsAddressesAndECN(t *testing.T) {
	all := meshOf(t, "a", "b")
	old := open(t, "b", Cluster{Secrets: all[1].cluster.Secrets})
	for _, to := range []*process{all[1], old} {
		want := Packet{From: client, To: vip, ECN: 2, Data: to.packet(1452)}
		all[0].route(want.Data)
		if got := next(t, to.delivered); !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}

func TestANodeReturnsThePacketsOfItsDeadProcesses(t *testing.T) {
	all := meshOf(t, "a", "b")
	old := open(t, "b", Cluster{Secrets: all[1].cluster.Secrets})
	old.Close()
	all[0].route(old.packet(38))
	if reset := next(t, all[0].sent); len(reset) != 37 {
		t.Errorf("the reset is %x", reset)
	}
	initial := append([]byte{0xc0, 0, 0, 0, 1, IDLength}, old.NewID(old.Key())...)
	all[0].route(initial)
	if got := next(t, all[0].delivered); !bytes.Equal(got.Data, initial) {
		t.Errorf("the handshake starts again with %x", got.Data)
	}
}

func TestStrangersGetNothing(t *testing.T) {
	a, stranger := meshOf(t, "a", "b")[0], meshOf(t, "b")[0]
	if a.route(stranger.packet(100)) || a.route(nil) || a.route(stranger.Key().sign([]byte{kindBeacon})) {
		t.Error("a stranger's packet was kept")
	}
	if !a.route(append([]byte{0xc0, 0, 0, 0, 1, IDLength}, stranger.NewID(stranger.Key())...)) {
		t.Error("an Initial with an ID of the client's choice was not kept")
	}
	c, err := net.Dial("udp", a.cluster.Tunnel.String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for size, k := range []*Key{stranger.Key(), a.Key()} {
		_, _ = c.Write(k.sign(packetMessage(Packet{From: client, To: vip, Data: a.packet(100 + size)})))
	}
	if got, n := next(t, a.delivered), a.Status().Packets; len(got.Data) != 101 || n[Unverified] != 1 || n[Unknown] != 3 || n[Reset] != 0 {
		t.Errorf("a packet of %d bytes came first; counted %v", len(got.Data), n)
	}
}

func TestWaitingClientsAreResetWithTheVerdict(t *testing.T) {
	all := meshOf(t, "a", "b")
	a, b := all[0], all[1]
	b.Close()
	beacon := b.Key().sign(append([]byte{kindBeacon}, b.self[:nodeLength]...))
	for range mostResets + 1 {
		a.route(b.packet(40))
	}
	a.cluster.Peers[0].Alive = true
	for range warnAfter + 1 {
		a.route(beacon)
		a.step()
	}
	if s := a.Status(); len(a.sent) > 0 || !slices.Equal(s.Silent, []string{"b"}) {
		t.Fatalf("%d resets in spite of beacons; silent: %v", len(a.sent), s.Silent)
	}
	a.cluster.Peers[0].Alive = false
	a.route(b.packet(40))
	for range 1000 {
		if a.step(); len(a.sent) > 0 {
			break
		}
	}
	if len(a.sent) != mostResets || a.Status().Packets[Excess] != 2 || a.waiting.Load() != 0 {
		t.Errorf("%d resets, %d still wait; counted %v", len(a.sent), a.waiting.Load(), a.Status().Packets)
	}
}

func TestANodeVouchesForThoseThatItHears(t *testing.T) {
	// b and c never open, or their first pings could be read at any time.
	a, b, c := open(t, "a", Cluster{Peers: []Peer{{Name: "b", Tunnel: freeport.Local(t)}, {Name: "c", Tunnel: freeport.Local(t)}}}), New("b"), New("c")
	for range 3 * vouchFor {
		a.step()
	}
	a.route(a.Key().sign(append([]byte{kindBeacon}, b.self[:nodeLength]...)))
	v := a.view.Load()
	ack := v.vouch(slices.Concat(b.self[:nodeLength], c.self[:nodeLength]))
	if !bytes.Equal(ack[1:], b.self[:nodeLength]) {
		t.Errorf("it vouches for %x", ack[1:])
	}
	if v.peers[b.self.node()].acknowledged(v, c.self[:nodeLength]); v.peers[c.self.node()].judge(true, true).vouched == 0 {
		t.Error("another node's word does not count")
	}
}

func TestOwnPacketsCostNoAllocation(t *testing.T) {
	p := meshOf(t, "a")[0]
	data, key, room := p.packet(100), p.Key(), new([16]byte)
	if n := testing.AllocsPerRun(100, func() { p.Owns(data, key, room) }); n != 0 || !p.Owns(data, key, room) {
		t.Errorf("%v allocations", n)
	}
}
