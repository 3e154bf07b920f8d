package tally

import (
	"encoding/binary"
	"math/rand/v2"
	"net/netip"
	"testing"
	"time"
)

func TestWhoCausesTheLoadIsFound(t *testing.T) {
	c, rng := NewClients(), rand.New(rand.NewPCG(1, 1))
	now := 1000 * time.Second
	greedy := map[string]bool{}
	for i := range 10 {
		greedy[netip.AddrFrom4([4]byte{192, 0, 2, byte(i)}).String()+"/32"] = true
	}
	for range 200_000 { // within 20 s, of a hundred thousand clients
		var b [4]byte
		binary.BigEndian.PutUint32(b[:], 10<<24+rng.Uint32N(100_000))
		c.Note(0, "", netip.AddrFrom4(b), now, Load{Requests: 1})
		if rng.IntN(20) == 0 {
			c.Note(0, "", netip.AddrFrom4([4]byte{192, 0, 2, byte(rng.IntN(10))}), now, Load{Requests: 1, Bytes: 100})
		}
		now += 95 * time.Microsecond
	}
	top := c.Top(now, "", 10)
	if len(top) != 10 {
		t.Fatalf("%d clients, want 10", len(top))
	}
	for _, k := range top {
		if !greedy[k.Client.String()] || k.Requests < 40 || k.Requests > 60 {
			t.Errorf("%s with %.0f requests a second, want one of the ten with 50", k.Client, k.Requests)
		}
	}
	if later := c.Top(now+time.Minute, "", 10); len(later) > 0 {
		t.Errorf("a minute later: %v", later)
	}
}

// Whichever loops its connections are on.
func TestAPrefixIsOneClient(t *testing.T) {
	c := NewClients()
	for i, a := range []string{"2001:db8::1", "2001:db8::2", "::ffff:192.0.2.1", "192.0.2.1"} {
		c.Note(i, "", netip.MustParseAddr(a), time.Hour, Load{Requests: 10, Connections: 20, Refusals: 5, Bytes: 1000})
	}
	top := c.Top(time.Hour, "", 10)
	if len(top) != 2 || top[0].Client.String() != "192.0.2.1/32" || top[1].Client.String() != "2001:db8::/64" {
		t.Fatalf("%v", top)
	}
	if want := (ClientRate{top[0].Client, 2, 4, 200, 1}); top[0] != want {
		t.Errorf("%v, want %v", top[0], want)
	}
	var none *Clients
	none.Note(0, "", netip.MustParseAddr("192.0.2.1"), 0, Load{Requests: 1}) // a listener of probes has none
}

// Who asks has a newer time than a loop that is in the middle of its round.
func TestALateNoteForgetsNobody(t *testing.T) {
	c, a := NewClients(), netip.MustParseAddr("192.0.2.1")
	c.Note(0, "", a, time.Hour-time.Second, Load{Requests: 100})
	for range 2 {
		if top := c.Top(time.Hour, "", 1); len(top) != 1 || top[0].Requests < 10 {
			t.Fatalf("%v", top)
		}
		c.Note(0, "", a, time.Hour-time.Millisecond, Load{Requests: 1})
	}
}

func BenchmarkNoteClient(b *testing.B) {
	c := NewClients()
	b.ReportAllocs()
	var i uint32
	for b.Loop() {
		i++
		c.Note(0, "", netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}), time.Hour, Load{Requests: 1, Bytes: 1000})
	}
}
