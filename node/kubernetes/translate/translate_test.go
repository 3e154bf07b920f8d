package translate

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"pgregory.net/rapid"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diff"
)

// world is a configuration that follows some Services, as with a controller that commits at once.
type world struct {
	t        rapid.TB
	cfg      config.Config
	services map[string]*corev1.Service
	lost     map[string]bool
	refused  map[string]string
}

func newWorld(t rapid.TB, cluster string) *world {
	platform, err := config.Parse("", []byte("vips: [{name: api, addresses: [198.51.100.65]}]\nkubernetes: [{name: prod, kubeconfig: /k, "+cluster+"}]"))
	if err != nil {
		t.Fatal(err)
	}
	return &world{t: t, cfg: config.Config{}.With(config.Platform, platform), services: map[string]*corev1.Service{}, lost: map[string]bool{}}
}

const ranges = `addresses: [198.51.100.64/30, "2001:db8::/126"]`

func (w *world) create(key string, ports ...int32) *corev1.Service {
	namespace, name, _ := strings.Cut(key, "/")
	s := &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name, Finalizers: []string{Finalizer}, Annotations: map[string]string{}},
		Spec:       corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, LoadBalancerClass: new(Class)},
	}
	for _, p := range ports {
		s.Spec.Ports = append(s.Spec.Ports, corev1.ServicePort{Name: fmt.Sprint(p), Port: p, NodePort: 30000 + p, Protocol: corev1.ProtocolTCP})
	}
	w.services[key] = s
	return s
}

// sync also checks that the result is valid, and that a second pass would change nothing once sockets have been freed.
func (w *world) sync() (out Output) {
	cluster := w.cfg.Kubernetes[0]
	for pass := 0; ; pass++ {
		out = Services(Input{Cluster: cluster, Present: w.cfg, Service: w.services, Gone: func(key string) bool { return !w.lost[key] }, Refused: w.refused})
		if diff.Equal(out.Part, w.cfg.Part(cluster.Owner())) {
			return out
		} else if pass > len(w.services) {
			w.t.Fatalf("the objects keep changing:\n%s", out.Part.Excerpt())
		}
		if w.cfg = w.cfg.With(cluster.Owner(), out.Part); len(w.cfg.Validate()) > 0 {
			w.t.Fatalf("%v in\n%s", w.cfg.Validate(), w.cfg.Excerpt())
		}
	}
}

func (r *Result) String() string {
	text := fmt.Sprint(r.Addresses)
	for _, p := range r.Problems {
		text += " " + p.Reason
	}
	return text
}

func TestWhatAServiceGets(t *testing.T) {
	const taken, free = "198.51.100.66", "198.51.100.67"
	both := []corev1.IPFamily{corev1.IPv4Protocol, corev1.IPv6Protocol}
	request := func(s *corev1.Service, addresses string) { s.Annotations[AddressesAnnotation] = addresses }
	for name, c := range map[string]struct {
		change func(s *corev1.Service)
		want   string
	}{
		"a requested address":       {func(s *corev1.Service) { _ = json.Unmarshal([]byte(`{"loadBalancerIP": "`+free+`"}`), &s.Spec) }, "[" + free + "]"},
		"MetalLB's annotation":      {func(s *corev1.Service) { s.Annotations["metallb.io/loadBalancerIPs"] = free }, "[" + free + "]"},
		"the address that it shows": {func(s *corev1.Service) { s.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: free}} }, "[" + free + "]"},
		"both families":             {func(s *corev1.Service) { s.Spec.IPFamilies = both; request(s, "2001:db8::2, "+free) }, "[" + free + " 2001:db8::2]"},
		"a shared address":          {func(s *corev1.Service) { request(s, taken); s.Spec.Ports[0].Port = 81 }, "[" + taken + "]"},
		"UDP on a shared port":      {func(s *corev1.Service) { request(s, taken); s.Spec.Ports[0].Protocol = corev1.ProtocolUDP }, "[" + taken + "]"},
		"a taken port":              {func(s *corev1.Service) { request(s, taken) }, "[] PortTaken"},
		"the platform's VIP":        {func(s *corev1.Service) { request(s, "198.51.100.65") }, "[] AddressUnavailable"},
		"an address outside":        {func(s *corev1.Service) { request(s, "192.0.2.1") }, "[] AddressUnavailable"},
		"no address":                {func(s *corev1.Service) { request(s, "web") }, "[] InvalidAddress"},
		"another family":            {func(s *corev1.Service) { request(s, "2001:db8::2") }, "[] InvalidAddress"},
		"SCTP": {func(s *corev1.Service) {
			request(s, free)
			s.Spec.Ports = append(s.Spec.Ports, corev1.ServicePort{Port: 9, Protocol: corev1.ProtocolSCTP})
		}, "[" + free + "] UnsupportedProtocol"},
		"affinity at node ports":  {func(s *corev1.Service) { request(s, free); s.Spec.SessionAffinity = corev1.ServiceAffinityClientIP }, "[" + free + "] PartialAffinity"},
		"another PROXY version":   {func(s *corev1.Service) { request(s, free); s.Annotations[ProxyAnnotation] = "true" }, "[" + free + "] InvalidAnnotation"},
		"another class":           {func(s *corev1.Service) { s.Spec.LoadBalancerClass = new("other") }, "<nil>"},
		"no class":                {func(s *corev1.Service) { s.Spec.LoadBalancerClass, s.Finalizers = nil, nil }, "<nil>"},
		"once claimed by default": {func(s *corev1.Service) { s.Spec.LoadBalancerClass = nil; request(s, free) }, "[" + free + "]"},
		"no finalizer yet":        {func(s *corev1.Service) { s.Finalizers = nil }, "<nil>"},
		"a deletion":              {func(s *corev1.Service) { s.DeletionTimestamp = new(metav1.Now()) }, "<nil>"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, ranges)
			request(w.create("shop/old", 80), taken)
			w.sync()
			c.change(w.create("shop/a-new", 80))
			if out := w.sync(); fmt.Sprint(out.Results["shop/a-new"]) != c.want || out.Results["shop/old"].String() != "["+taken+"]" {
				t.Errorf("got %v, want %s for the new one", out.Results, c.want)
			}
		})
	}
}

func TestAnotherNamespaceCannotShareAnAddress(t *testing.T) {
	w := newWorld(t, ranges)
	w.create("shop/web", 443)
	w.create("blog/web", 80).Finalizers = nil
	w.services["blog/web"].Annotations[AddressesAnnotation] = "198.51.100.66"
	w.services["shop/web"].Annotations[AddressesAnnotation] = "198.51.100.66"
	w.sync()
	w.services["blog/web"].Finalizers = []string{Finalizer}
	if got := w.sync().Results["blog/web"].String(); got != "[] AddressUnavailable" {
		t.Errorf("got %s", got)
	}
}

func TestTwoServicesSwapTheirAddresses(t *testing.T) {
	const x, y = "198.51.100.66", "198.51.100.67"
	for _, other := range []string{"shop/b", "blog/b"} {
		w := newWorld(t, ranges)
		a, b := w.create("shop/a", 80), w.create(other, 80)
		a.Annotations[AddressesAnnotation], b.Annotations[AddressesAnnotation] = x, y
		w.sync()
		a.Annotations[AddressesAnnotation] = y
		if got := w.sync().Results; fmt.Sprint(got["shop/a"].Addresses, got[other]) != "["+x+"] ["+y+"]" {
			t.Errorf("after one request: %v", got)
		}
		b.Annotations[AddressesAnnotation] = x
		if got := w.sync().Results; fmt.Sprint(got["shop/a"], got[other]) != "["+y+"] ["+x+"]" {
			t.Errorf("after both requests: %v", got)
		}
	}
}

func TestAFullRangeWaitsForADeletionButNotForALoss(t *testing.T) {
	w := newWorld(t, ranges)
	for _, name := range []string{"a", "b", "c", "d"} {
		w.create("shop/"+name, 80)
	}
	first := w.sync().Results["shop/a"].String()
	delete(w.services, "shop/a")
	w.lost["shop/a"] = true
	if out := w.sync(); out.Results["shop/d"].String() != "[] RangeFull" || !slices.Equal(out.Missing, []string{"shop/a"}) || len(out.Part.VIPs) != 3 {
		t.Errorf("after a loss: %v, %v", out.Results, out.Missing)
	}
	clear(w.lost)
	if got := w.sync().Results["shop/d"].String(); got != first {
		t.Errorf("after a deletion: %s, want %s", got, first)
	}
}

func TestInvalidSourceRangesAdmitNobody(t *testing.T) {
	w := newWorld(t, ranges)
	s := w.create("shop/web", 80)
	s.Spec.LoadBalancerSourceRanges = []string{" 192.0.2.7/24", "192.0.2.0/24"}
	if l := w.sync().Part.Listeners[0]; fmt.Sprint(l.Allow, l.Deny) != "[192.0.2.0/24] []" {
		t.Errorf("allow %v, deny %v", l.Allow, l.Deny)
	}
	s.Spec.LoadBalancerSourceRanges = []string{"192.0.2.0/24", "office"}
	if l := w.sync().Part.Listeners[0]; len(l.Allow) > 0 || len(l.Deny) != 2 {
		t.Errorf("allow %v, deny %v", l.Allow, l.Deny)
	}
}

func TestARefusedPortLeavesTheOthers(t *testing.T) {
	w := newWorld(t, ranges+", mode: arp, default_class: true")
	w.create("shop/"+strings.Repeat("long", 15), 80, 179).Spec.LoadBalancerClass = nil
	w.refused = map[string]string{w.sync().Part.Listeners[0].Name: "no"}
	if part := w.sync().Part; len(part.Listeners) != 1 || len(part.Pools) != 1 || part.VIPs[0].Mode != config.ModeARP {
		t.Errorf("got\n%s", part.Excerpt())
	}
}

func TestNoAddressIsGivenTwiceChangedOrLeaked(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t, ranges)
		before := map[string]*Result{}
		for range 25 {
			key := rapid.SampledFrom([]string{"a/1", "a/2", "a/3", "b/1", "b/2"}).Draw(t, "key")
			if rapid.IntRange(0, 3).Draw(t, "deletes") == 0 {
				delete(w.services, key)
			} else {
				s := w.create(key, rapid.SliceOfNDistinct(rapid.Int32Range(80, 82), 1, 2, rapid.ID).Draw(t, "ports")...)
				s.Annotations[AddressesAnnotation] = rapid.SampledFrom([]string{"", "", "198.51.100.64", "198.51.100.66"}).Draw(t, "request")
			}
			out, users := w.sync(), map[netip.Addr]string{}
			for _, other := range slices.Sorted(maps.Keys(out.Results)) {
				r, wanted := out.Results[other], w.services[other].Annotations[AddressesAnnotation]
				if was := before[other]; other != key && was != nil && len(was.Addresses) > 0 && !slices.Equal(was.Addresses, r.Addresses) && fmt.Sprint(r.Addresses) != "["+wanted+"]" {
					t.Fatalf("a change of %s has moved %s from %v to %v", key, other, was, r)
				}
				for _, a := range r.Addresses {
					if user, shared := users[a]; shared && namespaceOf(user) != namespaceOf(other) {
						t.Fatalf("%s and %s have %s", user, other, a)
					}
					users[a] = other
				}
			}
			if before = out.Results; len(users) != len(out.Part.VIPs) {
				t.Fatalf("the Services have %v, and the VIPs are %v", users, out.Part.VIPs)
			}
		}
	})
}

func TestATakeoverNeverChangesAnAddress(t *testing.T) {
	w := newWorld(t, ranges)
	for key, address := range map[string]string{"a/first": "198.51.100.66", "a/same-port": "198.51.100.66", "b/shared": "198.51.100.66", "c/outside": "192.0.2.1"} {
		w.create(key, 80).Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: address}}
	}
	for key, r := range w.sync().Results {
		if waits := key != "a/first"; r.Foreign != waits || waits != (len(r.Addresses) == 0) || waits != (len(r.Problems) == 1) {
			t.Errorf("%s gets %v, and Foreign is %v", key, r, r.Foreign)
		}
	}
}
