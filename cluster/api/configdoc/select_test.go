package configdoc

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/everykey"
)

const document = `vips:
  - {name: web, addresses: [198.51.100.1]}
listeners:
  - {name: http, vip: web, port: 80, protocol: http, pool: web}
pools:
  - name: web
    servers:
      - {name: b1, address: "10.0.21.2:8080", weight: 1}
`

func TestSelect(t *testing.T) {
	cfg, err := config.Parse("", []byte(strings.Replace(document, "pool: web}", "pool: web, routes: [{name: a, pool: web}, {name: b, path: /b, pool: other}]}", 1)+`  - name: other
    servers: [{name: b1, address: "10.0.22.2:8080"}, {name: b2, address: "10.0.23.2:8080"}]
`))
	if err != nil {
		t.Fatal(err)
	}
	cfg.Certificates = []config.Certificate{{Name: "api"}}
	cfg.Nodes = []config.Node{{Name: "lb1"}}
	if _, part, err := Select(cfg, "node", "LB1"); err != nil || len(part.Nodes) != 1 {
		t.Errorf("the node LB1: got %v, %v", part.Nodes, err)
	}
	for _, c := range []struct {
		kind, name string
		found      string
		names      string // names of the selected objects
		err        string
	}{
		{kind: "vip", found: "vip", names: "web"},
		{kind: "VIPs", name: "web", found: "vip", names: "web"},
		{kind: "listeners", found: "listener", names: "http http/a http/b"},
		{kind: "routes", found: "route", names: "http http/a http/b"},
		{kind: "route", name: "http/b", found: "route", names: "http http/b"},
		{kind: "route", name: "b", err: "http/a, http/b"},
		{kind: "certificates", found: "certificate", names: "api"},
		{kind: "certificate", name: "apo", err: "the configuration has api"},
		{kind: "neighbors", found: "neighbor"},
		{kind: "pools", found: "pool", names: "web web/b1 other other/b1 other/b2"},
		{kind: "pool", name: "other", found: "pool", names: "other other/b1 other/b2"},
		{kind: "server", name: "other/b2", found: "server", names: "other other/b2"},
		{kind: "servers", found: "server", names: "web web/b1 other other/b1 other/b2"},
		{kind: "pool", name: "b1", err: "the configuration has web, other"},
		{kind: "server", name: "b1", err: "other/b2"},
		{kind: "neighbor", name: "tor", err: "the configuration has none"},
		{kind: "gizmo", err: "vip, neighbor"},
	} {
		t.Run(c.kind+" "+c.name, func(t *testing.T) {
			found, part, err := Select(cfg, c.kind, c.name)
			if c.err != "" {
				if err == nil || !strings.Contains(err.Error(), c.err) {
					t.Errorf("error %v, want a word of %q", err, c.err)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			var names []string
			for _, v := range part.VIPs {
				names = append(names, v.Name)
			}
			for _, l := range part.Listeners {
				names = append(names, l.Name)
				for _, r := range l.Routes {
					names = append(names, l.Name+"/"+r.Name)
				}
			}
			for _, c := range part.Certificates {
				names = append(names, c.Name)
			}
			for _, p := range part.Pools {
				names = append(names, p.Name)
				for _, s := range p.Servers {
					names = append(names, p.Name+"/"+s.Name)
				}
			}
			if found != c.found || !slices.Equal(names, strings.Fields(c.names)) {
				t.Errorf("found %s: %v", found, names)
			}
		})
	}
	if len(cfg.Pools[1].Servers) != 2 || len(cfg.Listeners[0].Routes) != 2 {
		t.Error("Select changed the configuration that it was given")
	}
}

func TestSelectFindsTheSameInWhatANodeSends(t *testing.T) {
	cfg, err := config.Parse("", everykey.Document())
	if err != nil {
		t.Fatal(err)
	}
	routed := cfg.Listeners[slices.IndexFunc(cfg.Listeners, func(l config.Listener) bool { return len(l.Routes) > 1 })]
	pool := cfg.Pools[0]
	names := []string{"", "unknown", routed.Name, routed.Name + "/" + routed.Routes[1].Name, pool.Name, pool.Name + "/" + pool.Servers[0].Name}
	for _, whole := range []config.Config{cfg, {}} {
		for _, kind := range Kinds() {
			for _, name := range names {
				var sent config.Config
				if text, err := Containing(whole, kind, name).MarshalJSON(); err != nil || sent.UnmarshalJSON(text) != nil {
					t.Fatalf("%s %q: the answer cannot be read: %v\n%s", kind, name, err, text)
				}
				shown := func(c config.Config) string {
					_, part, err := Select(c, kind, name)
					return fmt.Sprint(string(part.Excerpt()), err)
				}
				if got, want := shown(sent), shown(whole); got != want {
					t.Errorf("%s %q: got\n%s\nwant\n%s", kind, name, got, want)
				}
			}
		}
	}
}
