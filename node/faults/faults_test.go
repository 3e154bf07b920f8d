package faults

import (
	"context"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-lb/pharos/cluster/api/injection"
	"github.com/pharos-lb/pharos/cluster/api/peers"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/node/nodetest"
)

// breaker counts what would have been broken.
type breaker struct{ checked, injected, reverted int }

func (b *breaker) Check(injection.Break) error { b.checked++; return nil }

func (b *breaker) Inject(context.Context, injection.Break) (*pharosv1.FaultStatus, error) {
	b.injected++
	return &pharosv1.FaultStatus{}, nil
}

func (b *breaker) Renew(context.Context, string, time.Duration) (*pharosv1.FaultStatus, error) {
	return &pharosv1.FaultStatus{}, nil
}

func (b *breaker) Revert(context.Context, string) (*pharosv1.FaultStatus, error) {
	b.reverted++
	return &pharosv1.FaultStatus{}, nil
}

func (b *breaker) Fault(context.Context) (*pharosv1.FaultStatus, error) {
	return &pharosv1.FaultStatus{}, nil
}

func TestANodeIsNotBrokenUnlessItsFileAllowsIt(t *testing.T) {
	b := &breaker{}
	f := Handler{Dir: "/var/lib/pharos", Breaker: b, Self: nodefile.Config{Name: "n1", Address: "10.0.0.11:7443"}.WithDefaults()}
	for name, ask := range map[string]func() error{
		"check":  func() error { return f.Check(t.Context(), injection.FaultOrder{Kind: injection.Kill}) },
		"inject": func() error { _, err := f.Inject(t.Context(), injection.FaultOrder{Kind: injection.Kill}); return err },
	} {
		if err := ask(); err == nil || !strings.Contains(err.Error(), `write "drills: true" into /var/lib/pharos/pharos.yaml there, and run "pharos upgrade"`) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := f.Revert(t.Context(), ""); err != nil || *b != (breaker{reverted: 1}) {
		t.Errorf("%+v, %v: want what is broken to be mended, whatever the file says", b, err)
	}
}

func TestAddressesOf(t *testing.T) {
	members := []peers.Member{
		{Name: "n1", Control: "10.0.0.1:7443"},
		{Name: "n2", Control: "10.0.0.2:7443", Addresses: []string{"10.0.0.2", "2001:db8::2"}},
		{Name: "n3", Control: "[2001:db8::3]:7443"},
		{Name: "n4"},
	}
	for _, test := range []struct {
		from []string
		want []string
	}{
		{nil, []string{"10.0.0.2", "2001:db8::2", "2001:db8::3"}},
		{[]string{"n3"}, []string{"2001:db8::3"}},
		{[]string{"n1"}, nil}, // itself
	} {
		var got []string
		for _, a := range addressesOf(members, "n1", test.from) {
			got = append(got, a.String())
		}
		if d := cmp.Diff(test.want, got); d != "" {
			t.Errorf("from %v (-want +got):\n%s", test.from, d)
		}
	}
}

func TestBackendsOf(t *testing.T) {
	first, second := netip.MustParseAddrPort("10.0.21.2:8080"), netip.MustParseAddrPort("[2001:db8::2]:8080")
	pools := []config.Pool{
		{Name: "app", Servers: []config.Server{{Name: "app1", Address: config.EndpointAt(first)}, {Name: "app2", Address: config.EndpointAt(second)}, {Name: "named", Address: "app.internal:80"}}},
		{Name: "canary", Servers: []config.Server{{Name: "app1", Address: config.EndpointAt(second)}}},
	}
	got, err := backendsOf(config.Config{Pools: pools}, nodetest.Book{"app.internal": {"10.0.21.3", "10.0.21.4"}}, []string{"canary/app1", "app/app1", "app/app2"}, true)
	if len(got) != 2 || got[0] != second || got[1] != first || err != nil {
		t.Errorf("%v, %v: want each address once", got, err)
	}
	if _, err := backendsOf(config.Config{Pools: pools}, nodetest.Book{"app.internal": {"10.0.21.3", "10.0.21.4"}}, []string{"app1"}, false); err == nil || !strings.Contains(err.Error(), `no server "app1"`) {
		t.Errorf("a name without its pool: %v", err)
	}
	if got, err := backendsOf(config.Config{Pools: pools}, nodetest.Book{"app.internal": {"10.0.21.3", "10.0.21.4"}}, []string{"app/named"}, false); len(got) != 2 || err != nil {
		t.Errorf("%v, %v: want both addresses of the name", got, err)
	}
	pools[0].TLS = &config.PoolTLS{}
	if _, err := backendsOf(config.Config{Pools: pools}, nodetest.Book{"app.internal": {"10.0.21.3", "10.0.21.4"}}, []string{"app/app1"}, true); err == nil || !strings.Contains(err.Error(), "app/app1 uses TLS") {
		t.Errorf("answers in the place of a server with a certificate: %v", err)
	}
	if _, err := backendsOf(config.Config{Pools: pools}, nodetest.Book{"app.internal": {"10.0.21.3", "10.0.21.4"}}, []string{"app/app1"}, false); err != nil {
		t.Error(err)
	}
}

func TestADrillRefusesAUnixSocket(t *testing.T) {
	pool := config.Config{Pools: []config.Pool{{Name: "web", Servers: []config.Server{{Name: "app", Address: "unix:/run/app.sock"}}}}}.Effective().Pools[0]
	if _, err := backendsOf(config.Config{Pools: []config.Pool{pool}}, nil, []string{"web/app"}, false); err == nil || !strings.Contains(err.Error(), "unix socket") {
		t.Errorf("a drill that breaks it: %v", err)
	}
}
