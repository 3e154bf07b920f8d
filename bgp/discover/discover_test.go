package discover

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/mdlayher/ndp"
)

var one, two = netip.MustParseAddr("fe80::1"), netip.MustParseAddr("fe80::2")

func TestTheChoiceAmongTheRoutersOfALink(t *testing.T) {
	// In a script, 1 and 2 are advertisements of the routers, a and b their answers to probes, and a dot is a tick.
	for _, tt := range []struct {
		name, script string
		want         netip.Addr
		problem      string
	}{
		{"none", "...", netip.Addr{}, "no router advertisement has arrived on eth1"},
		{"an answer is no advertisement", "a", netip.Addr{}, "no router advertisement"},
		{"one", "1.a.a.a.a", one, ""},
		{"lost probes do not end the session", "1....", one, "fe80::1 on eth1 does not answer"},
		{"the router answers again", "1....a", one, ""},
		{"a second router does not displace the first", "12.ab.ab.ab.ab", one, "several routers [fe80::1 fe80::2]"},
		{"a replacement waits for the old router's silence", "12.b.b", one, "several routers"},
		{"a replacement is found after three ticks", "12.b.b.", two, ""},
		{"and at once if the old router has long been silent", "1...2", two, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := routers{silence: map[netip.Addr]int{}}
			var got netip.Addr
			var problem string
			for _, event := range tt.script {
				switch from := map[rune]netip.Addr{'1': one, 'a': one, '2': two, 'b': two}[event]; event {
				case '.':
					r.tick()
				case '1', '2':
					r.advertised(from)
				default:
					r.answered(from)
				}
				got, problem = r.choose("eth1")
			}
			if got != tt.want || !strings.Contains(problem, tt.problem) || tt.problem == "" && problem != "" {
				t.Errorf("got %v and %q, want %v and %q", got, problem, tt.want, tt.problem)
			}
		})
	}
}

func TestForgedAdvertisementsCauseFewProbes(t *testing.T) {
	r := routers{silence: map[netip.Addr]int{}}
	for a, i := one, 0; i < 1000; a, i = a.Next(), i+1 {
		r.advertised(a)
	}
	if n := len(r.tick()); n != maxRouters {
		t.Errorf("%d probes", n)
	}
}

func TestTheChoiceAmongGateways(t *testing.T) {
	var none netip.Addr
	for _, tt := range []struct {
		name          string
		all           []gateway
		current, want netip.Addr
		problem       bool
	}{
		{"the lowest metric wins", []gateway{{one, 200}, {two, 100}}, one, two, false},
		{"two routes to one gateway", []gateway{{one, 0}, {one, 0}}, none, one, false},
		{"a tie is not guessed", []gateway{{one, 0}, {two, 0}}, none, none, true},
		{"a tie does not end the session", []gateway{{one, 0}, {two, 0}}, two, two, true},
		{"nor does a route that is being renewed", nil, one, one, true},
	} {
		if got := (Target{Gateway: IPv6}).choose(tt.all, tt.current); got.Router != tt.want || (got.Problem != "") != tt.problem {
			t.Errorf("%s: got %+v", tt.name, got)
		}
	}
}

func TestANodesAdvertisementOffersNothingAndIsNoRouters(t *testing.T) {
	b, err := ndp.MarshalMessage(link{mac: "\x02\x00\x00\x00\x00\x01"}.advertisement())
	// All flags, lifetimes and timers are zero, and the only options are the MAC address and the mark.
	if want := "\x86" + strings.Repeat("\x00", 15) + "\x01\x01\x02\x00\x00\x00\x00\x01" + string(mark); err != nil || string(b) != want {
		t.Fatalf("got %x, %v", b, err)
	}
	if _, ok := parse(b, one); ok {
		t.Error("it was taken for a router's")
	}
	routers := b[:len(b)-len(mark)]
	if m, ok := parse(routers, one); !ok || m.router != one {
		t.Error("a router with lifetime 0 was ignored")
	}
	if _, ok := parse(routers, netip.MustParseAddr("2001:db8::1")); ok {
		t.Error("a source that is not link-local was accepted (RFC 4861 6.1.2)")
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte("\x88\x00\x00\x00\x00\x00\x00\x00\xfe\x80"))
	f.Fuzz(func(t *testing.T, b []byte) {
		r := routers{silence: map[netip.Addr]int{}}
		if m, ok := parse(b, one); ok {
			m.tell(&r)
		}
		if got, _ := r.choose("eth1"); got.IsValid() && got != one {
			t.Errorf("a message from %s named the router %s", one, got)
		}
	})
}
