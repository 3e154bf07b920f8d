package config

import (
	"net/netip"
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/pharos-lb/pharos/cluster/config/formats"
)

const withKubernetes = `vips: [{name: web, addresses: [198.51.100.1]}]
kubernetes:
  - {name: prod, kubeconfig: /etc/pharos/prod, addresses: [198.51.100.64/26, "2001:db8:1::/112"]}
  - {name: next, kubeconfig: /etc/pharos/next}
listeners: [{name: http, vip: web, port: 80, protocol: http, pool: shop}]
pools:
  - name: shop
    services:
      - {cluster: prod, service: default/shop, port: 80}
      - {cluster: next, service: default/shop, port: 80, weight: 0}
`

// kubernetesWith parses withKubernetes, after replacing pairs of texts.
func kubernetesWith(pairs ...string) (Config, error) {
	return Parse("", []byte(strings.NewReplacer(pairs...).Replace(withKubernetes)))
}

// servicePart returns the objects of one Service of the cluster prod.
func servicePart(address string) Config {
	return Config{
		VIPs:      []VIP{{Name: "prod." + address, Addresses: []netip.Addr{netip.MustParseAddr(address)}}},
		Listeners: []Listener{{Name: "prod.default.db", VIP: "prod." + address, Port: 5432, Protocol: ProtocolTCP, Pool: "prod.default.db"}},
		Pools:     []Pool{{Name: "prod.default.db", Services: []ServiceServers{{Cluster: "prod", Service: "default/db", Port: 5432}}}},
	}.WithDefaults()
}

func TestTheRulesOfKubernetes(t *testing.T) {
	for name, c := range map[string]struct{ old, new, want string }{
		"ranges of two clusters":    {"pharos/next}", "pharos/next, addresses: [198.51.100.96/27]}", "kubernetes[1].addresses[0]: 198.51.100.96/27 overlaps 198.51.100.64/26 of cluster prod"},
		"ranges of one cluster":     {`"2001:db8:1::/112"`, "198.51.100.0/24", "kubernetes[0].addresses[1]: 198.51.100.0/24 overlaps"},
		"a multicast range":         {"198.51.100.64/26", "224.0.0.0/24", "kubernetes[0].addresses[0]: starts with 224.0.0.0"},
		"a class without range":     {"pharos/next}", "pharos/next, default_class: true}", "kubernetes[1].default_class: "},
		"a mode without range":      {"pharos/next}", "pharos/next, mode: arp}", "kubernetes[1].mode: "},
		"a relative path":           {"/etc/pharos/next", "next", "kubernetes[1].kubeconfig: "},
		"a name too long":           {"next", strings.Repeat("n", 41), "kubernetes[1].name: "},
		"an unknown cluster":        {"cluster: next", "cluster: nxt", `pools[0].services[1].cluster: there is no Kubernetes cluster "nxt"`},
		"no namespace":              {"next, service: default/shop", "next, service: shop", "must be NAMESPACE/NAME"},
		"a Service twice":           {"cluster: next", "cluster: prod", `pools[0].services[0]: has the name "prod.default.shop"`},
		"a server of the same name": {"    services:", "    servers: [{name: next.default.shop, address: 10.0.0.1:80}]\n    services:", `pools[0].services[1]: has the name "next.default.shop"`},
		"an owner's pool":           {"pools:\n", "owners: [{name: a}]\npools:\n  - {name: a, owner: a, services: [{cluster: prod, service: a/b, port: 1}]}\n", "reaches the Services of all namespaces"},
	} {
		t.Run(name, func(t *testing.T) {
			if _, err := kubernetesWith(c.old, c.new); err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(strings.TrimSpace(err.Error()), "\n") {
				t.Errorf("got %v, want only %s", err, c.want)
			}
		})
	}
}

func TestServicesAreAPartOfTheirOwn(t *testing.T) {
	platform, err := kubernetesWith()
	if err != nil {
		t.Fatal(err)
	}
	part := servicePart("198.51.100.65")
	whole := Config{}.With(Platform, platform).With("kubernetes-prod", part)
	if errs := whole.Validate(); len(errs) > 0 {
		t.Fatal(errs)
	}
	if whole.Grant("kubernetes-next") == nil || whole.Index().OwnerOf("vip", "prod.198.51.100.65") != "kubernetes-prod" {
		t.Errorf("a grant or the owner of the VIP is missing:\n%s", whole.Excerpt())
	}
	for owner, want := range map[string]Config{Platform: platform, "kubernetes-prod": part, "kubernetes-next": {}} {
		if got := whole.Part(owner); !reflect.DeepEqual(got, want) {
			t.Errorf("the part of %q is\n%s\nwant\n%s", owner, got.Excerpt(), want.Excerpt())
		}
		if again := whole.With(owner, want); !reflect.DeepEqual(again, whole) {
			t.Errorf("the same part of %q gives\n%s", owner, again.Excerpt())
		}
	}
	without := Config{VIPs: platform.VIPs}
	if got := whole.With("kubernetes-prod", Config{}).With(Platform, without); !reflect.DeepEqual(got, without) {
		t.Errorf("the clusters have left\n%s", got.Excerpt())
	}

	for name, c := range map[string]struct {
		pairs []string
		want  string
	}{
		"removing the cluster":    {[]string{"prod", "other"}, "lacks prod, whose Services still have addresses"},
		"removing a used range":   {[]string{"198.51.100.64/26", "198.51.100.96/27"}, "lacks 198.51.100.65, which a Service has"},
		"a Service's address":     {[]string{"[198.51.100.1]", "[198.51.100.65]"}, "198.51.100.65"},
		"the name of its VIP":     {[]string{"web", "prod.198.51.100.65"}, "belongs to owner kubernetes-prod"},
		"a cluster's owner":       {[]string{"pools:", "owners: [{name: kubernetes-prod}]\npools:"}, "is reserved"},
		"a later cluster's owner": {[]string{"pools:", "owners: [{name: kubernetes-later}]\npools:"}, "is reserved"},
	} {
		next, err := kubernetesWith(c.pairs...)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		errs := Conflicts(whole, Platform, next)
		if len(errs) == 0 {
			errs = whole.With(Platform, next).Validate()
		}
		if len(errs) != 1 || !strings.Contains(errs.Error(), c.want) {
			t.Errorf("%s: got %v, want only %s", name, errs, c.want)
		}
	}
}

func TestDerivedNamesAreValidAndDistinct(t *testing.T) {
	if got := DerivedName("prod", "2001:db8::1"); got != "prod.2001-db8--1" {
		t.Errorf("the name of an address is %s", got)
	}
	label := rapid.StringMatching(`[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?`)
	rapid.Check(t, func(t *rapid.T) {
		service := label.Draw(t, "namespace") + "/" + label.Draw(t, "name")
		a, b := DerivedName("prod", service, "80-tcp"), DerivedName("prod", service, "80-udp")
		if err := formats.CheckName(a); err != nil || a == b {
			t.Fatalf("the names are %s and %s: %v", a, b, err)
		}
	})
}
