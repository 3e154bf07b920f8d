package discovery

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/node/discovery/resolve"
	"github.com/pharos-lb/pharos/node/nodetest"
	"github.com/pharos-lb/pharos/node/plan"
)

func serversWith(t *testing.T, d fsm.Desired) (all []string) {
	t.Helper()
	source := SourcesOf(nodetest.SourceFunc(func(resolve.Question) resolve.Result { t.Error("a resolver is asked"); return resolve.Result{} }), d, nil)
	pc, err := plan.Translate(d, nodetest.PlainSecrets{})
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range Locate(pc, d.Snapshot.Config, source).Pools[0].Servers {
		all = append(all, fmt.Sprintf("%s %d %v %q", s.Address, s.Weight, s.Backup, s.State))
	}
	return all
}

func TestRowsAreServers(t *testing.T) {
	d := fsm.Desired{Rows: map[string]fsm.Rows{"/web": {Servers: map[string]fsm.Row{
		"10.0.0.1:80": {}, "10.0.0.2:80": {Weight: 256, Backup: true}, "10.0.0.3:81": {State: fsm.RowDraining}, "[2001:db8::1]:80": {State: fsm.RowUnhealthy},
	}}}}
	d.Snapshot.Config = nodetest.Parse(t, nodetest.RowsDocument("host=x"))
	want := []string{`10.0.0.1:80 1 false ""`, `10.0.0.3:81 1 false "draining"`, `[2001:db8::1]:80 1 false "maintenance"`, `10.0.0.2:80 256 true ""`}
	if d := cmp.Diff(want, serversWith(t, d)); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}

	t.Run("what an operator says counts more", func(t *testing.T) {
		d.Servers = map[string]fsm.Server{"web/discovered": {State: fsm.ServerDraining}}
		for _, s := range serversWith(t, d) {
			if s[len(s)-len(`"draining"`):] != `"draining"` {
				t.Errorf("got %s", s)
			}
		}
		d.Servers = nil
	})
	t.Run("all unhealthy is a mistake", func(t *testing.T) {
		d.Rows = map[string]fsm.Rows{"/web": {Servers: map[string]fsm.Row{"10.0.0.1:80": {State: fsm.RowUnhealthy}, "10.0.0.2:80": {State: fsm.RowDraining}}}}
		if d := cmp.Diff([]string{`10.0.0.1:80 1 false ""`, `10.0.0.2:80 1 false "draining"`}, serversWith(t, d)); d != "" {
			t.Errorf("(-want +got):\n%s", d)
		}
	})
}

// A process that takes over checks the servers before it accepts connections, so it must know where they are.
func TestASuccessorKnowsTheLastAddresses(t *testing.T) {
	d := fsm.Desired{Rows: map[string]fsm.Rows{"/web": {Servers: map[string]fsm.Row{"10.0.0.1:80": {}}}}}
	d.Snapshot.Config = nodetest.Parse(t, nodetest.RowsDocument("host=x"))
	d.Snapshot.Config.Pools = append(d.Snapshot.Config.Pools, nodetest.Parse(t, nodetest.NamedDocument).Pools...)
	last := resolve.New(resolve.Config{Known: []resolve.Known{{Name: "mx.internal", Type: resolve.IPv4, Records: []resolve.Record{{Address: netip.MustParseAddr("10.0.0.2")}}}}})
	var got []string
	for _, p := range WithKnown(plan.ProxyConfig(d.Snapshot.Config), d, last, nil).Pools {
		for _, s := range p.Servers {
			got = append(got, s.Address.String())
		}
	}
	if d := cmp.Diff([]string{"10.0.0.1:80", "10.0.0.2:25", "10.0.0.9:25"}, got); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}
}
