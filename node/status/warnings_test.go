package status

import (
	"net"
	"net/netip"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/bgp/bfd"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy/quicnet/route"
	"github.com/pharos-lb/pharos/proxy/xdp/steer"
)

func TestBFDThatIsDownIsAWarning(t *testing.T) {
	now := time.Unix(1000, 0)
	down, long := &bfd.Status{State: bfd.Down, Reason: "no packet"}, now.Add(-time.Minute)
	got := bfdWarnings([]bgp.SessionStatus{
		{Neighbor: "without", Established: true, Since: long},
		{Neighbor: "up", Established: true, Since: long, BFD: &bfd.Status{State: bfd.Up}},
		{Neighbor: "starting", Established: true, Since: now, BFD: down},
		{Neighbor: "unconnected", Since: long, BFD: down},
		{Neighbor: "tor", Established: true, Since: long, BFD: down},
	}, now, offLink(config.Config{}, nil))
	if len(got) != 1 || !strings.HasPrefix(got[0], "BFD with tor is down") || !strings.HasSuffix(got[0], "no packet") {
		t.Errorf("%q", got)
	}
}

func TestBFDWithAnAddressOnAnotherLinkIsExplained(t *testing.T) {
	local := func() ([]net.Addr, error) {
		return []net.Addr{&net.IPNet{IP: net.IPv4(10, 0, 2, 2), Mask: net.CIDRMask(24, 32)}}, nil
	}
	for _, tt := range []struct {
		address  string
		multihop int
		want     string
	}{{"10.0.1.1", 0, "gateway: ipv4"}, {"10.0.2.1", 0, "no packet"}, {"10.0.1.1", 2, "no packet"}} {
		address := netip.MustParseAddr(tt.address)
		c := config.Config{Neighbors: []config.Neighbor{{Name: "tor", Address: address, Multihop: tt.multihop}}}
		session := bgp.SessionStatus{Neighbor: "tor", Address: address, Established: true, BFD: &bfd.Status{Reason: "no packet"}}
		got := bfdWarnings([]bgp.SessionStatus{session}, time.Now(), offLink(c, local))
		if len(got) != 1 || !strings.Contains(got[0], tt.want) {
			t.Errorf("%+v: %q", tt, got)
		}
	}
}

func TestSteeringWarnings(t *testing.T) {
	for _, row := range []struct {
		name   string
		status steer.Status
		want   []string
	}{
		{"off, as asked", steer.Status{}, nil},
		{"the kernel refuses", steer.Status{Reason: "no capability"}, []string{"steering is off, so connections break when a router moves them to another node: no capability"}},
		{"all is well", steer.Status{On: true, Nodes: []steer.NodeStatus{{Name: "n1", Alive: true, Works: true, Decided: true}}}, nil},
		{"one is dead, one awaited", steer.Status{On: true, Nodes: []steer.NodeStatus{{Name: "n1", Decided: true, Why: "down"}, {Name: "n3", Alive: true}}}, nil},
		{
			"one does not answer",
			steer.Status{On: true, Nodes: []steer.NodeStatus{{Name: "n1", Alive: true, Decided: true, Why: "no answer"}}},
			[]string{"packets cannot be forwarded to n1 (UDP port 7479), " +
				"so connections break when a router moves them to another node: no answer"},
		},
	} {
		t.Run(row.name, func(t *testing.T) {
			if diff := cmp.Diff(row.want, steeringWarnings(row.status, config.Config{})); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

func TestQUICWarningsNameTheCause(t *testing.T) {
	got := quicWarnings(route.Status{Trouble: syscall.EADDRINUSE, Silent: []string{"n2"}})
	if len(got) != 2 || !strings.HasSuffix(got[0], "address already in use") || !strings.HasPrefix(got[1], "n2 is alive") || quicWarnings(route.Status{}) != nil {
		t.Errorf("got %q", got)
	}
}
