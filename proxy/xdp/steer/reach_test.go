package steer

import (
	"errors"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"
)

// Each letter is a probe: a was answered, u was answered but our program did
// not see the answer, l was lost, s was answered if it was small, d was answered
// after the next one was sent, and f could not be sent. If the last probe has no
// answer, the node still waits for it.
func TestReach(t *testing.T) {
	for _, row := range []struct {
		name, probes   string
		works, decided bool
		why            string
	}{
		{"nothing is known before the first answer", "l", false, false, ""},
		{"the first answer", "a", true, true, ""},
		{"five lost are in doubt", "aallllll", true, true, ""},
		{"six small ones lost in a row", "aalllllll", false, true, "none of the last 6 probes"},
		{"never answered", "lllllllll", false, true, "none of the last"},
		{"further losses are no news", "aallllllllllllll", false, true, "none of the last 6 probes"},
		{"back with the next answer", "lllllllllllla", true, true, ""},
		{"an answer that our program does not see", "au", false, true, "interface where this node does not steer"},
		{"one big one lost is in doubt", "ala", true, true, ""},
		{"big ones lost, small ones not", "sssssssssss", false, true, "MTU"},
		{"big ones come back", "sssssssssssa", true, true, ""},
		{"two big ones lost by chance", "alaaaaaaala", true, true, ""},
		{"a full queue drops big ones for three seconds", "aa" + strings.Repeat("s", 30), true, true, ""},
		{"the MTU was lowered", "aa" + strings.Repeat("s", 60), false, true, "MTU"},
		{"two big ones late", "adaaaaaaada", true, true, ""},
		{"a node that is far away", strings.Repeat("d", 50), true, true, ""},
		{"a node that is far away dies", "ddddlllllll", false, true, "none of the last 6 probes"},
		{"the first cannot be sent", "f", false, true, "no route"},
		{"one cannot be sent", "aaf", true, true, ""},
		{"six cannot be sent", "aaffffff", false, true, "no route"},
	} {
		t.Run(row.name, func(t *testing.T) {
			var r reach
			var late []echo
			for _, p := range row.probes {
				var number uint32
				var big bool
				r, number, big = r.next()
				for _, e := range late {
					r = r.heard(e)
				}
				late = nil
				switch e := (echo{number: number, big: big, seen: p != 'u'}); {
				case p == 'd':
					late = append(late, e)
				case p == 'f':
					r = r.failed(errors.New("no route"))
				case p == 'a', p == 'u', p == 's' && !big:
					r = r.heard(e)
				}
			}
			if r.works != row.works || r.decided != row.decided || !strings.Contains(r.why, row.why) || (row.why == "") != (r.why == "") {
				t.Errorf("works %v, decided %v, why %q, want %v, %v, %q", r.works, r.decided, r.why, row.works, row.decided, row.why)
			}
		})
	}
}

func TestReachIgnoresOldAnswers(t *testing.T) {
	r, first, _ := reach{}.next()
	for range probeFall {
		r, _, _ = r.next()
	}
	for _, number := range []uint32{first, r.number + 1} {
		if r.heard(echo{number: number, seen: true}).works {
			t.Errorf("an answer to probe %d was believed after probe %d", number, r.number)
		}
	}
}

func TestANodeWorksForAnHourOnALossyNetwork(t *testing.T) {
	chance := rand.New(rand.NewPCG(1, 1))
	var r reach
	for range time.Hour / probeInterval {
		e := echo{seen: true}
		if r, e.number, e.big = r.next(); r.why != "" {
			t.Fatalf("with a loss of 5 %%, at probe %d: %s", r.number, r.why)
		}
		if chance.IntN(20) > 0 {
			r = r.heard(e)
		}
	}
}

func TestOrder(t *testing.T) {
	a := netip.MustParseAddr("10.0.0.1")
	table := Table{Self: "n2", Port: 1, Nodes: []Node{
		{Name: "n1", Address: a, Alive: true},
		{Name: "n2", Address: a, Alive: true},
		{Name: "n3", Address: a},
		{Name: "n4", Address: a, Alive: true, Leaving: true},
	}}
	if got := table.others(); !slices.Equal(got, []int{3, 0, 2}) {
		t.Errorf("asks %v, want who leaves first, the dead last, and not itself: [3 0 2]", got)
	}
	moved := table
	moved.Nodes = append(slices.Clone(table.Nodes[1:]), table.Nodes[0])
	if table.generation() == moved.generation() {
		t.Error("slots that changed have the same generation")
	}
	encoded := encode(table, asked{order: []int{0, 3}, ways: map[int]way{0: {ifindex: 7, mtu: 1500}}, awaited: []int{3}})
	if encoded.Count != 1 || encoded.Order[0] != 0 || encoded.Peers[0].Ifindex != 7 || encoded.Self != 1 || encoded.Awaited.Word != [4]uint32{1 << 3} {
		t.Errorf("a node without a way is asked: %+v", encoded)
	}
}

func TestValidate(t *testing.T) {
	a := netip.MustParseAddr("10.0.0.1")
	whole := Table{Self: "n1", Port: 1, Nodes: []Node{{Name: "n1", Address: a}}}
	if err := whole.Validate(); err != nil {
		t.Fatal(err)
	}
	for _, row := range []struct {
		name, want string
		change     func(*Table)
	}{
		{"no port", "port: missing", func(t *Table) { t.Port = 0 }},
		{"not a member", `self: "n9" is not among the nodes`, func(t *Table) { t.Self = "n9" }},
		{"no address", "nodes[0].address", func(t *Table) { t.Nodes[0].Address = netip.Addr{} }},
		{"too many nodes", "nodes: there are 129", func(t *Table) { t.Nodes = make([]Node, MaxNodes+1) }},
		{"too many VIPs", "vips: 4097", func(t *Table) { t.VIPs = make([]netip.Addr, MaxVIPs+1) }},
	} {
		t.Run(row.name, func(t *testing.T) {
			broken := whole
			broken.Nodes = slices.Clone(whole.Nodes)
			row.change(&broken)
			if err := broken.Validate(); err == nil || !strings.Contains(err.Error(), row.want) {
				t.Errorf("got %v, want %q", err, row.want)
			}
		})
	}
}

func FuzzParseEcho(f *testing.F) {
	f.Add(appendProbe(nil, 7, 9, 100), uint32(7))
	f.Fuzz(func(t *testing.T, b []byte, secret uint32) {
		e, ok := parseEcho(b, secret)
		if !ok {
			return
		}
		probe := appendProbe(nil, secret, e.number, len(b))
		if _, own := parseEcho(probe, secret); own {
			t.Error("a probe that nobody has sent back counts as an answer")
		}
		if e.big != (len(b) > probeSize) || len(probe) != len(b) {
			t.Errorf("%d bytes, big %v; the probe has %d", len(b), e.big, len(probe))
		}
	})
}

// QUIC resets the connections of a node that fell silent. One that has never answered may only lack the program.
func TestOnlyANodeThatHasAnsweredFallsSilent(t *testing.T) {
	for _, answers := range []bool{true, false} {
		var r reach
		for i := range 10 {
			next, number, big := r.next()
			if r = next; answers && i < 3 {
				r = r.heard(echo{number: number, big: big, seen: true})
			}
			if want := answers && i >= 7; r.fellSilent() != want {
				t.Errorf("answers: %v, probe %d: fellSilent = %v", answers, number, !want)
			}
			if want := answers && i >= 5; r.missed() != want {
				t.Errorf("answers: %v, probe %d: missed = %v", answers, number, !want)
			}
		}
	}
}
