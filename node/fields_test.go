package node

import (
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/advice"
	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/node/discovery"
	"github.com/pharos-lb/pharos/node/discovery/registry"
	"github.com/pharos-lb/pharos/node/discovery/resolve"
	"github.com/pharos-lb/pharos/node/holder"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/node/nodetest"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/node/status/otlp"
	"github.com/pharos-lb/pharos/node/uplink"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/xdp/forward"
	"github.com/pharos-lb/pharos/proxy/xdp/steer"
)

// A field that is read and ignored would be worse than one that is refused: each
// field of the whole configuration, changed by itself, changes what the node
// carries out.
//
//test:norace
func TestNoFieldIsIgnored(t *testing.T) {
	c := nodetest.EveryKey(t)
	*c.Steering.Enabled = true // where it is false, nothing else of it matters
	self := nodefile.Config{Name: "n1", Addresses: nodetest.Addrs("10.0.0.11", "2001:db8::11")}
	type outcome struct {
		proxy proxy.Config
		bgp   any
		gates []any
		probe any
		arp   []holder.VIP
		steer *steer.Table
		table *forward.Table
		names []resolve.Question
		// The leader reads these itself, and a test of cluster/api says what they do.
		history config.History
		// The leader's work with the database has its own tests.
		registry string
		// The same goes for orders: package acme talks to a real CA in its tests.
		orders []config.ACME
		traces otlp.Config
		plain  diag.FieldErrors
		// Grants limit what is valid, and the tests of cluster/config say how.
		grants string
		// The leader's controller gets the clusters and the VIPs of their Services: see the tests of package kubernetes.
		clusters string
		uplinks  int
		// Package announce turns these into bandwidths and ranks over time, and its tests say how.
		shares []any
	}
	carried := func() outcome {
		state, err := plan.BGPState(c, self, func(string) bool { return true })
		o := outcome{proxy: plan.PreferZone(discovery.Locate(plan.ProxyConfig(c), c, nodetest.ManyRecords), c, self.Name), names: discovery.QuestionsOf(c), bgp: state, history: c.EffectiveHistory()}
		if err != nil {
			o.bgp = err.Error()
		}
		for _, cert := range c.Certificates {
			if cert.ACME != nil {
				o.orders = append(o.orders, *cert.ACME)
			}
		}
		for _, v := range c.VIPs {
			o.gates = append(o.gates, v.MinHealthy, v.FailOpen == nil || *v.FailOpen, v.WithoutListener, v.Site)
		}
		o.uplinks, o.shares = len(uplink.Of(c, self.Name)), []any{c.Node(self.Name).Weight}
		for _, n := range c.Neighbors {
			o.shares = append(o.shares, n.SlowStart)
		}
		if c.Tracing != nil {
			o.traces = collector(*c.EffectiveTracing(), self.Name, "v1", nodetest.PlainSecrets{})
		}
		o.plain = advice.PlainKeyErrors(c, func(string) bool { return false })
		o.grants = fmt.Sprint(c.Owners)
		o.clusters = fmt.Sprint(fsm.KubernetesOf(fsm.Desired{Snapshot: config.Snapshot{Config: c}}))
		for _, v := range c.VIPs {
			o.clusters += v.Owner
		}
		o.probe = plan.ProbeTargets(c)
		o.registry, _ = new(registry.Syncer).Job(fsm.State{Desired: fsm.Desired{Snapshot: config.Snapshot{Config: c}}})
		o.steer, _ = plan.SteeringTable(c, self, nil, nil, nil)
		o.table = plan.ForwardTable(plan.ForwardedOf(c), nodetest.HealthyPools(plan.ProxyConfig(c)), self, plan.Environment{}, false)
		o.arp = plan.ARPVIPs(c, self, []string{"n1", "n2"}, func(netip.Addr) bool { return true }, false)
		return o
	}
	before := carried()
	changes := make(map[string]bool) // by type and field, whether one change of it made a difference
	var walk func(name string, v reflect.Value)
	try := func(name string, v, to reflect.Value) {
		old := reflect.New(v.Type()).Elem()
		old.Set(v)
		v.Set(to)
		changes[name] = changes[name] || !reflect.DeepEqual(before, carried())
		v.Set(old)
	}
	walk = func(name string, v reflect.Value) {
		switch v.Kind() {
		case reflect.Struct:
			if isRecord(v.Type()) {
				for i := range v.NumField() {
					f := v.Type().Field(i)
					walk(v.Type().Name()+"."+f.Name, v.Field(i))
				}
				return
			}
		case reflect.Pointer:
			if !v.IsNil() {
				fresh := reflect.New(v.Type().Elem())
				fresh.Elem().Set(v.Elem())
				v.Set(fresh)
				walk(name, v.Elem())
			}
			return
		case reflect.Slice:
			if v.Len() > 0 {
				try(name, v, v.Slice(1, v.Len()))
			}
			for i := range v.Len() {
				if isRecord(v.Type().Elem()) {
					walk(name, v.Index(i))
				}
			}
			return
		case reflect.Map:
			try(name, v, reflect.Zero(v.Type()))
			return
		}
		try(name, v, another(v))
	}
	walk("", reflect.ValueOf(&c).Elem())
	if len(changes) < 150 {
		t.Errorf("only %d fields were changed", len(changes))
	}
	var ignored []string
	for name, made := range changes {
		if !made {
			ignored = append(ignored, name)
		}
	}
	slices.Sort(ignored)
	if len(ignored) > 0 {
		t.Errorf("ignored:\n%s", strings.Join(ignored, "\n"))
	}
}

func isRecord(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && strings.HasPrefix(t.String(), "config.")
}

// another is a value that differs from v.
func another(v reflect.Value) reflect.Value {
	to := reflect.New(v.Type()).Elem()
	switch x := v.Interface().(type) {
	case netip.Addr:
		return reflect.ValueOf(x.Next())
	case netip.AddrPort:
		return reflect.ValueOf(netip.AddrPortFrom(x.Addr().Next(), x.Port()))
	}
	switch v.Kind() {
	case reflect.Bool:
		to.SetBool(!v.Bool())
	case reflect.Int, reflect.Int64:
		to.SetInt(v.Int() + int64(time.Second) + 1) // The 1 also changes a field of which only the lowest byte is used.
	case reflect.Uint8, reflect.Uint16, reflect.Uint32:
		to.SetUint(v.Uint() + 1)
	case reflect.Float64:
		to.SetFloat(v.Float() + 0.5)
	case reflect.String:
		to.SetString(v.String() + "11") // two digits, since some texts are bytes in hexadecimal digits
	default:
		panic(fmt.Sprintf("no other value of %s", v.Type()))
	}
	return to
}
