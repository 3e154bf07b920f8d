package shed

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

func waiterOf(client int) *Waiter {
	return &Waiter{Client: netip.AddrFrom4([4]byte{192, 0, byte(client >> 8), byte(client)})}
}

// fullGate returns a gate whose only slot is taken, and in whose queue these clients wait.
func fullGate(t *testing.T, queue int, clients ...int) (*Gate, []*Waiter) {
	t.Helper()
	g := NewGate(1, queue, time.Minute)
	g.Admit(nil, 0)
	var all []*Waiter
	for _, client := range clients {
		all = append(all, waiterOf(client))
		if v := g.Admit(all[len(all)-1], 0); v != Queued {
			t.Fatalf("request %d is %v", len(all), v)
		}
	}
	return g, all
}

func TestClientsTakeTurnsInAQueue(t *testing.T) {
	for _, c := range []struct {
		name           string
		clients, order []int
	}{
		{"many clients keep their order", []int{3, 1, 2}, []int{0, 1, 2}},
		{"the requests of one client keep their order", []int{1, 1, 1}, []int{0, 1, 2}},
		{"a client waits for one request of a greedy one", []int{1, 1, 1, 1, 2, 3, 2}, []int{0, 4, 5, 1, 6, 2, 3}},
	} {
		t.Run(c.name, func(t *testing.T) {
			g, all := fullGate(t, 10, c.clients...)
			var got []int
			for range all {
				got = append(got, slices.Index(all, g.Release(0)))
			}
			if !slices.Equal(got, c.order) {
				t.Errorf("the requests were admitted in the order %v, want %v", got, c.order)
			}
		})
	}
}

func TestAClientCannotFillTheQueueAgainstOthers(t *testing.T) {
	g, greedy := fullGate(t, 20, slices.Repeat([]int{1}, 20)...)
	if v := g.Admit(waiterOf(1), 0); v != QueueFull {
		t.Errorf("one more request of the greedy client is %v", v)
	}
	other := waiterOf(2)
	if v := g.Admit(other, 0); v != Queued || g.Waiting() != 20 {
		t.Fatalf("another client's request is %v, and %d wait", v, g.Waiting())
	}
	if g.Release(0) != greedy[0] || g.Release(0) != other {
		t.Error("the other client did not have the second turn")
	}
	if newest := greedy[19]; newest.Claim() || g.Cancel(newest, time.Minute) != QueueFull || g.Refused(QueueFull) != 2 {
		t.Errorf("the newest request of the greedy client was not refused; %d were", g.Refused(QueueFull))
	}
}

func TestNobodyIsPushedOutByAnOverloadOfManyClients(t *testing.T) {
	var clients []int
	for i := range 100 {
		clients = append(clients, i/10)
	}
	g, _ := fullGate(t, 100, clients...)
	if v := g.Admit(waiterOf(99), 0); v != QueueFull {
		t.Errorf("a new client's request is %v", v)
	}
}

func TestTheAddressesOfOneClient(t *testing.T) {
	for _, c := range []struct {
		a, b string
		same bool
	}{
		{"192.0.2.1", "::ffff:192.0.2.1", true},
		{"192.0.2.1", "192.0.2.2", false},
		{"2001:db8::1", "2001:db8::ffff:2%eth0", true},
		{"2001:db8::1", "2001:db8:0:1::1", false},
	} {
		if got := Client(netip.MustParseAddr(c.a)) == Client(netip.MustParseAddr(c.b)); got != c.same {
			t.Errorf("%s and %s are one client: %v", c.a, c.b, got)
		}
	}
}

// Whatever happens, the lanes have exactly the waiters of the queue, each in its order of arrival.
func TestLanesAgreeWithTheirQueue(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		capacity := rapid.IntRange(1, 8).Draw(t, "queue")
		g := NewGate(1, capacity, 50)
		var now time.Duration
		all := []*Waiter{{}}
		t.Repeat(map[string]func(*rapid.T){
			"admit": func(t *rapid.T) {
				all = append(all, waiterOf(rapid.IntRange(1, 4).Draw(t, "client")))
				g.Admit(all[len(all)-1], now)
			},
			"release": func(*rapid.T) {
				if g.InFlight() > 0 {
					g.Release(now)
				}
			},
			"cancel": func(t *rapid.T) { g.Cancel(all[rapid.IntRange(0, len(all)-1).Draw(t, "which")], now) },
			"time":   func(t *rapid.T) { now += time.Duration(rapid.IntRange(1, 30).Draw(t, "passes")) },
			"": func(t *rapid.T) {
				want := map[netip.Addr][]*Waiter{}
				for w := g.head; w != nil; w = w.next {
					want[w.Client] = append(want[w.Client], w)
				}
				if g.Waiting() > capacity || len(g.lanes.of) != len(want) || (g.lanes.turn == nil) != (len(want) == 0) {
					t.Fatalf("%d wait in %d lanes, want %d lanes", g.Waiting(), len(g.lanes.of), len(want))
				}
				l := g.lanes.turn
				for range len(want) {
					var got []*Waiter
					for w := l.first; w != nil; w = w.behind {
						got = append(got, w)
					}
					if len(got) == 0 || l.length != len(got) || !slices.Equal(got, want[l.client]) {
						t.Fatalf("the lane of %v has %d waiters and counts %d, want %d", l.client, len(got), l.length, len(want[l.client]))
					}
					delete(want, l.client)
					l = l.next
				}
				if l != g.lanes.turn {
					t.Fatal("the ring of turns is not closed")
				}
			},
		})
	})
}
