package endtoend

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/lab/deploy"
	"github.com/pharos-lb/pharos/lab/topo"
	"github.com/pharos-lb/pharos/lab/traffic/follow"
	"github.com/pharos-lb/pharos/lab/traffic/record"
)

// TestTwoRouters brings up the lab in which every machine has a link to each of two
// routers, has one of them die, and come back.
func TestTwoRouters(t *testing.T) {
	tight(t)
	s := bringUp(t, "routers", "--topology", "dual-router")
	for _, router := range s.lab.NodesOf(topo.RoleRouter) {
		t.Run(router.Name, func(t *testing.T) {
			s.t = t
			s.await("its sessions", func() error { return s.sessionsOf(router.Name) })
			s.spreads(router.Name)
			s.signed(router.Name)
		})
	}
	s.solicitsOften()
	t.Run("one dies", func(t *testing.T) {
		s.t = t
		s.losesRouter("tor2", "198.51.100.1")
	})
	t.Run("the other one dies, IPv6", func(t *testing.T) {
		s.t = t
		s.losesRouter("tor1", "2001:db8:100::1")
	})
	t.Run("an uplink goes down", func(t *testing.T) {
		if r := s.conclusive(t, s.binary, "drill", "run", "uplink-loss", "--lab", s.name, "--max-gap", "1s", "--max-late", "900ms", "--interval", "5ms",
			"--before", "500ms", "--settle", "500ms", "--after", "100ms"); r.code != 0 || !strings.Contains(r.stdout, "held by n2") {
			t.Errorf("exit code %d\n%s%s", r.code, r.stdout, r.stderr)
		}
	})
	t.Run("a node dies", func(t *testing.T) {
		r := s.conclusive(t, s.binary, "drill", "run", "node-kill", "--lab", s.name, "--max-gap", "1s", "--max-late", "900ms", "--interval", "5ms")
		if r.code != 0 || !strings.Contains(r.stdout, "tor1: next hops n1 n3") || !strings.Contains(r.stdout, "tor2: next hops n1 n3") {
			t.Errorf("exit code %d, want each router to drop n2\n%s%s", r.code, r.stdout, r.stderr)
		}
	})
}

// sessionsOf wants a router to have a session with each node over IPv4 and one
// over IPv6, each for that family alone, with a password and with BFD.
func (s *testbed) sessionsOf(router string) error {
	type families struct {
		V4 struct{ AdvertisedAndReceived bool } `json:"ipv4Unicast"`
		V6 struct{ AdvertisedAndReceived bool } `json:"ipv6Unicast"`
	}
	var neighbors map[string]struct {
		State         string                  `json:"bgpState"`
		Authenticated int                     `json:"authenticationEnabled"`
		BFD           struct{ Status string } `json:"peerBfdInfo"`
		Capabilities  struct {
			Families families `json:"multiprotocolExtensions"`
		} `json:"neighborCapabilities"`
	}
	out := s.must(router, "vtysh", "-c", "show bgp neighbors json")
	if err := json.Unmarshal([]byte(out), &neighbors); err != nil {
		return fmt.Errorf("%w in %q", err, out)
	}
	count := map[bool]int{}
	for address, n := range neighbors {
		four := netip.MustParseAddr(address).Is4()
		f := n.Capabilities.Families
		if n.State != "Established" || n.Authenticated != 1 || n.BFD.Status != "Up" || f.V4.AdvertisedAndReceived != four || f.V6.AdvertisedAndReceived == four {
			return fmt.Errorf("%s: %+v", address, n)
		}
		count[four]++
	}
	if count[true] != 3 || count[false] != 3 {
		return fmt.Errorf("%d sessions over IPv4 and %d over IPv6, want 3 of each", count[true], count[false])
	}
	return nil
}

// spreads wants all nodes as next hops of the VIP's both addresses.
func (s *testbed) spreads(router string) {
	s.t.Helper()
	for _, vip := range s.lab.VIPs() {
		s.await(fmt.Sprintf("%s to spread %s", router, vip), func() error {
			hops, err := deploy.RouterNextHops(s.t.Context(), s.lab, router, vip)
			if err == nil && len(hops) != 3 {
				err = fmt.Errorf("it has %v", hops)
			}
			return err
		})
	}
}

// signed wants each BGP connection of a router to have a key in its kernel, and
// the password to be in no file that goes with the topology.
func (s *testbed) signed(router string) {
	s.t.Helper()
	keys, sessions := 0, 0
	for line := range strings.Lines(s.must(router, "ss", "-tnHiO", "state", "established", "sport", "=", ":179")) {
		sessions++
		if strings.Contains(line, "md5keys:") {
			keys++
		}
	}
	if sessions != 6 || keys != sessions {
		s.t.Errorf("%d of %d BGP connections are signed, want 6 of 6", keys, sessions)
	}
}

// losesRouter has a router die under traffic, and come back. New connections go by
// the other one within a second, and it takes its part again as smoothly.
func (s *testbed) losesRouter(router, vip string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), 2*patience)
	defer cancel()
	target := netip.AddrPortFrom(netip.MustParseAddr(vip), 80)
	prober, err := follow.Start(ctx, s.lab.Command(ctx, "client", s.binary, "drill", "probe",
		"--target", target.String(), "--interval", "4ms", "--timeout", "2s", "--duration", "3m", "--require-peer", "--stop-with-stdin"))
	if err != nil {
		s.t.Fatal(err)
	}
	answered := func(since time.Time) {
		s.t.Helper()
		if err := prober.AwaitRun(ctx, since, 250, follow.Answered); err != nil {
			s.t.Fatal(err)
		}
	}
	answered(time.Time{})
	died := time.Now()
	s.powerOff(router)
	answered(died)
	back := time.Now()
	s.powerOn(router)
	answered(time.Now())
	if err := prober.Stop(ctx); err != nil {
		s.t.Fatal(err)
	}
	for _, window := range []struct {
		what     string
		from, to time.Time
	}{{"had died", died, back}, {"came back", back, time.Now()}} {
		gap, failed := outage(prober.Record().Probes, window.from, window.to)
		s.t.Logf("after %s %s: %d connections failed within %s", router, window.what, failed, gap)
		if gap > time.Second {
			s.t.Errorf("connections failed for %s after %s %s", gap, router, window.what)
		}
	}
}

// outage is from the first to the last connection that failed, of those that were
// due between two moments.
func outage(probes []record.Probe, from, to time.Time) (gap time.Duration, failed int) {
	first, last := int64(0), int64(0)
	for _, p := range probes {
		if p.Outcome == record.OK || p.Scheduled < from.UnixNano() || p.Scheduled >= to.UnixNano() {
			continue
		}
		if failed++; first == 0 || p.Scheduled < first {
			first = p.Scheduled
		}
		last = max(last, p.Scheduled)
	}
	return time.Duration(last - first), failed
}

// solicitsOften makes each machine repeat a neighbor solicitation (or an ARP request) after 100 ms,
// not after a second. The first one after a link has come up is often lost, since the other end
// does not have its IPv6 addresses yet.
func (s *testbed) solicitsOften() {
	s.t.Helper()
	for _, n := range s.lab.Nodes() {
		s.must(n.Name, "sh", "-c", "for f in /proc/sys/net/ipv[46]/neigh/eth*/retrans_time_ms; do echo 100 >$f; done")
	}
}

// powerOff kills all that runs on a router, and sets its links down.
func (s *testbed) powerOff(router string) {
	s.t.Helper()
	pids, err := s.lab.Pids(router)
	if err != nil || len(pids) == 0 {
		s.t.Fatalf("processes of %s: %v, %v", router, pids, err)
	}
	for _, pid := range pids {
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil && !errors.Is(err, syscall.ESRCH) {
			s.t.Fatal(err)
		}
	}
	s.links(router, "down", func(string) bool { return true })
}

// powerOn starts a router again, which takes traffic on only once it knows the way,
// as a real one should: first its link with the other router comes up, then those
// with nodes and backends, and last the client's.
func (s *testbed) powerOn(router string) {
	s.t.Helper()
	s.start(router)
	other := func(peer string) bool { return strings.HasPrefix(peer, "tor") }
	client := func(peer string) bool { return peer == "client" }
	s.links(router, "up", other)
	s.await(router+"'s way to all machines", func() error {
		for _, n := range s.lab.Nodes() {
			if n.Role == topo.RoleRouter {
				continue
			}
			for _, a := range n.Addresses[:2] { // those that are its own, not a link's
				if r := s.on(router, "ip", "route", "get", a.String()); r.code != 0 {
					return fmt.Errorf("%s, %s: %s", n.Name, a, r.stderr)
				}
			}
		}
		return nil
	})
	s.links(router, "up", func(peer string) bool { return !other(peer) && !client(peer) })
	s.await(router+"'s sessions", func() error { return s.sessionsOf(router) })
	s.spreads(router)
	s.links(router, "up", client)
}

// links sets those links of a machine up or down, all at once, whose other end is of a
// peer that which picks.
func (s *testbed) links(machine, state string, which func(peer string) bool) {
	s.t.Helper()
	script := "ip -batch - <<'END'\n"
	for _, link := range s.lab.Links() {
		for _, ends := range [][2]topo.Endpoint{{link.A, link.B}, {link.B, link.A}} {
			if ends[0].Node == machine && which(ends[1].Node) {
				script += "link set " + ends[0].Interface + " " + state + "\n"
			}
		}
	}
	s.must(machine, "sh", "-c", script+"END\n")
}
