package replica

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"unique"
)

var (
	vip     = netip.MustParseAddrPort("198.51.100.1:5432")
	primary = Target{Service: vip, Tunnel: true, Server: netip.MustParseAddrPort("10.0.21.2:5432")}
	standby = Target{Service: vip, Tunnel: true, Server: netip.MustParseAddrPort("[2001:db8::2]:5432")}
)

func flowOf(port uint16, to Target) Flow {
	key := Key{Client: netip.MustParseAddr("203.0.113.9").As16(), VIP: vip.Addr().As16(), ClientPort: port, VIPPort: vip.Port()}
	return Flow{Key: key, State: Open, Target: unique.Make(to), Seen: At(time.Now()), Idle: time.Hour}
}

// pipes is a listener for connections in memory.
type pipes struct {
	net.Listener
	conns  chan net.Conn
	closed chan struct{}
}

func (l pipes) Close() error { close(l.closed); return nil }

func (l pipes) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

type named struct {
	net.Conn
	name string
}

// node has a Table and the flows of its kernel.
type node struct {
	*Table
	port  pipes
	cells map[Key]Flow
	stop  func()
}

// cluster has the nodes a, b and c. One that was never started is of the previous release.
type cluster struct {
	t        *testing.T
	capacity int
	mu       sync.Mutex
	nodes    map[string]*node
}

func newCluster(t *testing.T, capacity int, names ...string) *cluster {
	c := &cluster{t: t, capacity: capacity, nodes: map[string]*node{}}
	for _, name := range names {
		c.nodes[name] = &node{port: pipes{closed: make(chan struct{})}}
		_ = c.nodes[name].port.Close()
	}
	for _, name := range names {
		c.start(name)
	}
	return c
}

// start starts a node that knows no flows.
func (c *cluster) start(name string) {
	n := &node{Table: NewTable(), port: pipes{conns: make(chan net.Conn), closed: make(chan struct{})}, cells: map[Key]Flow{}}
	x := NewExchange(ExchangeConfig{
		Table: n.Table, Self: name, Capacity: c.capacity, Listener: n.port, Logger: slog.New(slog.DiscardHandler),
		NameOf: func(conn net.Conn) string { return conn.(named).name },
		Dial: func(ctx context.Context, p Peer) (net.Conn, error) {
			c.mu.Lock()
			to := c.nodes[p.Name]
			c.mu.Unlock()
			if to == nil {
				return nil, ErrLegacy
			}
			here, there := net.Pipe()
			select {
			case to.port.conns <- named{there, name}:
				return here, nil
			case <-to.port.closed:
				return nil, net.ErrClosed
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		},
	})
	x.SetPeers(slices.DeleteFunc([]Peer{{Name: "a", Alive: true}, {Name: "b", Alive: true}, {Name: "c", Alive: true}}, func(p Peer) bool { return p.Name == name }))
	n.SetForwarding(true, At(time.Now()))
	ctx, cancel := context.WithCancel(c.t.Context())
	var running sync.WaitGroup
	running.Go(func() { x.Run(ctx) })
	n.stop = func() {
		cancel()
		running.Wait()
		synctest.Wait() // until the other nodes have noticed
	}
	c.t.Cleanup(n.stop)
	c.mu.Lock()
	c.nodes[name] = n
	c.mu.Unlock()
	pass(2 * lastRetry)
}

// pass lets virtual time pass.
func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// scan adds flows to a node's kernel, and reports all that it has.
func (c *cluster) scan(name string, flows ...Flow) {
	n := c.nodes[name]
	for _, f := range flows {
		n.cells[f.Key] = f
	}
	var at Key
	n.Observe(func(yield func(Sighting) bool) {
		for k, f := range n.cells {
			if at = k; !yield(Sighting{Flow: f, Lasting: f.State == Open}) {
				return
			}
		}
	}, func() { delete(n.cells, at) }, At(time.Now()))
	pass(time.Second)
}

// expect checks that each of the nodes knows so many flows to a target, and that together they count each once.
func (c *cluster) expect(when string, to Target, want int, names ...string) {
	c.t.Helper()
	counted := 0
	for _, name := range names {
		c.scan(name)
	}
	for _, name := range names {
		n := c.nodes[name]
		u := n.Usage()[to]
		if counted += u.Adopted; u.Live != want {
			c.t.Errorf("%s: %s knows %d flows, want %d", when, name, u.Live, want)
		}
		for _, f := range n.cells {
			if f.State == Open && f.Target.Value() == to {
				counted++
			}
		}
	}
	if counted != want {
		c.t.Errorf("%s: the nodes count %d flows, want %d", when, counted, want)
	}
}

func TestAnIdleFlowOutlivesARebootOfEachNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 10, "a", "b", "c")
		f := flowOf(1, primary)
		f.Idle = time.Minute
		c.scan("a", f)
		for _, name := range []string{"a", "b", "c", "a"} {
			c.nodes[name].stop()
			c.start(name)
			c.expect("after a reboot of "+name, primary, 1, "a", "b", "c")
		}
		pass(f.Idle)
		c.expect("after the idle timeout", primary, 0, "a", "b", "c")
		pass(endedFor + 2*time.Second)
		for name, n := range c.nodes {
			if len(n.Usage()) > 0 {
				t.Errorf("%s still has %v", name, n.Usage())
			}
		}
	})
}

func TestTheNodeWithTheLatestPacketOwnsAFlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 10, "a", "b", "c")
		c.scan("a", flowOf(1, primary), flowOf(2, primary), flowOf(3, primary))
		c.scan("b", flowOf(1, primary))
		c.expect("a flow has moved", primary, 3, "a", "b", "c")
		closed := flowOf(2, primary)
		closed.State = Ended
		c.scan("c", closed)
		c.expect("a FIN has reached another node", primary, 2, "a", "b", "c")
		c.scan("c", flowOf(3, standby))
		c.expect("a client has reused a port", primary, 1, "a", "b", "c")
		c.expect("a client has reused a port", standby, 1, "a", "b", "c")
		if left := len(c.nodes["a"].cells); left > 0 {
			t.Errorf("a still has %d cells", left)
		}
	})
}

func TestANodeThatReturnsLearnsOfAnEndWhoseWitnessHasRestarted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 10, "a", "b", "c")
		f := flowOf(1, primary)
		c.scan("c", f)
		c.nodes["c"].stop()
		closed := f
		closed.State = Ended
		c.scan("b", closed)
		c.nodes["b"].stop()
		c.start("b")
		c.start("c")
		pass(2 * time.Second)
		if u := c.nodes["c"].Usage()[primary]; u.Known != 1 || u.Live != 0 {
			t.Errorf("c has %+v, want one flow that has ended", u)
		}
	})
}

func TestAnUpgradedNodeGetsItsFlowsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 10, "a", "b", "c")
		f := flowOf(1, primary)
		c.scan("c", f)
		c.nodes["c"].stop()
		c.start("c")
		c.scan("c", f)
		c.expect("after the upgrade", primary, 1, "a", "b", "c")
		if len(c.nodes["c"].cells) != 1 {
			t.Error("c has given its flow up")
		}
	})
}

func TestANodeIsIsolatedWithoutAnyPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 10, "a", "b", "c")
		expect := func(when string, want bool) {
			if pass(time.Second); c.nodes["a"].Isolated(At(time.Now())) != want {
				t.Errorf("%s: isolated is not %t", when, want)
			}
		}
		c.nodes["b"].stop()
		expect("one peer is left", false)
		c.nodes["c"].stop()
		pass(time.Second)
		expect("no peer is left", true)
		c.start("b")
		expect("a peer has been back for a while", false)
	})
}

func TestStranded(t *testing.T) {
	const flows = maxBatch + 10
	all := []string{"a", "b", "c"}
	for _, row := range []struct {
		name     string
		nodes    []string
		capacity int
		drained  []string
		local    map[Target]bool
		want     int
	}{
		{name: "all nodes have the flows", nodes: all, capacity: flows},
		{name: "no other node forwards", nodes: all, capacity: flows, drained: all[1:], want: flows},
		{name: "the server runs on the node", nodes: all, capacity: flows, local: map[Target]bool{primary: true}, want: flows},
		{name: "a node of the previous release finds every second server", nodes: all[:2], capacity: flows, want: flows / 2},
		{name: "the other nodes have no room", nodes: all, capacity: 5, want: flows / 2},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, row.capacity, row.nodes...)
				for _, name := range row.drained {
					c.nodes[name].SetForwarding(false, At(time.Now()))
				}
				var own []Flow
				for port := range uint16(flows) {
					own = append(own, flowOf(port, primary))
				}
				c.scan("a", own...)
				a := c.nodes["a"]
				a.AwaitPeers(t.Context())
				if got := a.Stranded(row.local, func(f Flow) bool { return f.Key.ClientPort%2 == 0 }); got != row.want {
					t.Errorf("%d flows are stranded, want %d", got, row.want)
				}
				if !a.Complete() || a.Partial() != (len(row.nodes) < 3) || (len(a.Crowded()) > 0) != (row.capacity < flows) {
					t.Errorf("complete: %t, partial: %t, crowded: %v", a.Complete(), a.Partial(), a.Crowded())
				}
			})
		})
	}
}

func FuzzBatch(f *testing.F) {
	udp := flowOf(2, Target{Service: netip.AddrPortFrom(vip.Addr(), 0), UDP: true, Server: standby.Server})
	udp.Key.UDP = true
	b := batch{forwards: true, more: true, flows: []Flow{flowOf(1, primary), udp}}
	if got, err := readBatch(bytes.NewReader(b.encode())); err != nil || !reflect.DeepEqual(got, b) {
		f.Fatalf("%+v is read as %+v, %v", b, got, err)
	}
	f.Add(b.encode())
	f.Add([]byte{0, 0xff, 0xff})
	f.Fuzz(func(t *testing.T, data []byte) {
		b, err := readBatch(bytes.NewReader(data))
		if err != nil {
			return
		}
		if got, err := readBatch(bytes.NewReader(b.encode())); err != nil || !reflect.DeepEqual(got, b) {
			t.Errorf("%+v is read as %+v, %v", b, got, err)
		}
	})
}
