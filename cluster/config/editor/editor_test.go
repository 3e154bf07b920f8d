//test:norace
package editor_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diff"
	"github.com/pharos-lb/pharos/cluster/config/editor"
	"github.com/pharos-lb/pharos/cluster/config/incremental"
)

const settable = `vips: [{name: web, addresses: [192.0.2.1]}]
listeners: [{name: http, vip: web, port: 80, protocol: http, pool: app}]
pools:
  - name: app
    servers:
      - {name: v1, address: "10.0.0.1:80"}
      - {name: v1.2, address: "10.0.0.2:80", weight: 4}
`

func TestOneValueIsSet(t *testing.T) {
	c, err := config.Parse("test", []byte(settable))
	if err != nil {
		t.Fatal(err)
	}
	for _, x := range []struct{ path, value, want string }{
		{"pools.app.servers.v1.weight", "7", "server app/v1 change weight: 1 -> 7"},
		{"pools.app.servers.v1.2.weight", "7", "server app/v1.2 change weight: 4 -> 7"},
		{"pools.app.health_check.http", "/healthz", "pool app change health_check."},
		{"pools.app.health_check", "{port: 81}", "pool app change health_check."},
		{"pools.app.servers.v3", `{address: "10.0.0.3:80"}`, "server app/v3 add "},
		{"pools.new", "{balance: random}", "pool new add "},
		{"vips.web.addresses", "192.0.2.2, 192.0.2.3", "vip web change addresses: [192.0.2.1] -> [192.0.2.2, 192.0.2.3]"},
		{"listeners.http.timeouts.idle", "1m", "listener http change timeouts"},
		{"listeners.http.via", "012", `listener http change via: none -> "012"`}, // text stays text
		{"listeners.http.access_log", "off", ""},
		{"steering.port", "7480", "steering cluster change port: 7479 -> 7480"},
	} {
		t.Run(x.path, func(t *testing.T) {
			document, err := editor.Apply(c, editor.Edit{Path: x.path, Value: x.value})
			if err != nil {
				t.Fatal(err)
			}
			got, err := config.Parse("test", document)
			if x.want == "" {
				if err == nil {
					t.Errorf("%s was taken:\n%s", x.value, document)
				}
				return
			}
			if err != nil {
				t.Fatalf("%v\n%s", err, document)
			}
			changes := diff.Changes(c, got)
			if len(changes) != 1 {
				t.Fatalf("the changes are %v", changes)
			}
			text := strings.Join([]string{changes[0].Kind, changes[0].Name, changes[0].Action, strings.Join(changes[0].Fields, ", ")}, " ")
			if !strings.HasPrefix(text, x.want) {
				t.Errorf("got %s", text)
			}
		})
	}
}

func TestOneValueIsTakenAway(t *testing.T) {
	c, err := config.Parse("test", []byte(settable))
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		"pools.app.servers.v1":          "server app/v1 remove ",
		"pools.app.servers.v1.2.weight": "server app/v1.2 change weight: 4 -> 1",
		"listeners":                     "listener http remove ",
	} {
		document, err := editor.Apply(c, editor.Edit{Path: path, Remove: true})
		if err != nil {
			t.Fatal(err)
		}
		got, err := config.Parse("test", document)
		if err != nil {
			t.Fatalf("%s: %v\n%s", path, err, document)
		}
		changes := diff.Changes(c, got)
		if len(changes) != 1 || strings.Join([]string{changes[0].Kind, changes[0].Name, changes[0].Action, strings.Join(changes[0].Fields, ", ")}, " ") != want {
			t.Errorf("%s: %v", path, changes)
		}
	}
}

func TestPathsThatLeadNowhere(t *testing.T) {
	c, err := config.Parse("test", []byte(settable))
	if err != nil {
		t.Fatal(err)
	}
	for _, x := range []struct{ path, value, want string }{
		{"", "1", "a path is needed"},
		{"pool.app", "1", `unknown key "pool"; did you mean pools?`},
		{"pools.ap.balance", "random", `no "ap", did you mean app?`},
		{"pools.app.weigth", "1", `unknown key "weigth"`},
		{"pools.app.balance.x", "1", "is a single value"},
		{"pools.app.servers.v3", "10.0.0.3:80", "give all its required keys"},
		{"pools.app.max_fails", "", "use unset"},
		{"pools.app.max_fails", "{", "cannot be read"},
	} {
		if _, err := editor.Apply(c, editor.Edit{Path: x.path, Value: x.value}); err == nil || !strings.Contains(err.Error(), x.want) {
			t.Errorf("%s: %v", x.path, err)
		}
	}
	for path, want := range map[string]string{"": "a path is needed", "pools.app.health_check": "is not set", "pools.web": `no "web"`} {
		if _, err := editor.Apply(c, editor.Edit{Path: path, Remove: true}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("unset %s: %v", path, err)
		}
	}
}

func TestWhatMayFollowAPath(t *testing.T) {
	c, err := config.Parse("test", []byte(settable))
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string][]string{
		"":                        {"vips", "pools"},
		"pools":                   {"app"},
		"pools.app":               {"balance", "servers"},
		"pools.app.servers":       {"v1", "v1.2"},
		"pools.app.health_check":  {"http", "interval"},
		"pools.app.servers.v1.2":  {"weight"},
		"pools.app.balance":       nil,
		"pools.web":               nil,
		"pools.app.balance.x.y.z": nil,
	} {
		got := editor.Next(c, path)
		if want == nil && got != nil || slices.ContainsFunc(want, func(w string) bool { return !slices.Contains(got, w) }) {
			t.Errorf("after %q may come %v", path, got)
		}
	}
}

func TestTheSchemaGivesTheChoicesForAValue(t *testing.T) {
	c, err := config.Parse("test", []byte(settable))
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string][]string{
		"listeners.http.protocol":       {"http", "https", "tcp", "tls", "udp"},
		"listeners.http.pool":           {"app"},
		"pools.app.servers.v1.2.backup": {"false", "true"},
		"pools.app.servers.v1.2.weight": nil,
		"pools.app":                     nil,
		"pools.web.balance":             nil,
		"":                              nil,
	} {
		if got := slices.Sorted(slices.Values(editor.Choices(c, path))); !slices.Equal(got, want) {
			t.Errorf("the choices for %q are %v, want %v", path, got, want)
		}
	}
}

func TestAValueOfTheWrongKindRemovesNothing(t *testing.T) {
	c, err := config.Parse("test", []byte(settable))
	if err != nil {
		t.Fatal(err)
	}
	for _, x := range []struct{ path, value, want string }{
		{"listeners.http", "8443", "listeners.http.KEY"},
		{"listeners.http", "[a]", "listeners.http.KEY"},
		{"listeners.http", "{}", "use unset"},
		{"pools.app.servers.v1", "10.0.0.3:80", "pools.app.servers.v1.KEY"},
		{"listeners", "x", "listeners.NAME.KEY"},
		{"listeners", "[x]", "listeners.NAME.KEY"},
		{"listeners", "[{}]", "listeners.NAME.KEY"},
		{"registry", "postgres://u:secret@db/pharos", "registry.KEY"},
		{"steering", "7480", "steering.KEY, where KEY is one of enabled, port"},
		{"steering", "[]", "steering.KEY"},
		{"history", "50", "history.KEY"},
	} {
		if _, err := editor.Apply(c, editor.Edit{Path: x.path, Value: x.value}); err == nil || !strings.Contains(err.Error(), x.want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("set %s %s: %v", x.path, x.value, err)
		}
	}
	for path, value := range map[string]string{"listeners": "[]", "steering": "{}", "pools.new": "{}", "pools": "[{name: app}]"} {
		document, err := editor.Apply(c, editor.Edit{Path: path, Value: value})
		if err == nil {
			_, err = config.Parse("test", document)
		}
		if err != nil {
			t.Errorf("set %s %s: %v", path, value, err)
		}
	}
}

func TestAReplacedElementKeepsItsNameUnlessItGetsAnother(t *testing.T) {
	c, err := config.Parse("test", []byte(settable))
	if err != nil {
		t.Fatal(err)
	}
	for value, want := range map[string]string{`{address: "10.0.0.3:80"}`: "v1", `{name: v3, address: "10.0.0.3:80"}`: "v3"} {
		document, err := editor.Apply(c, editor.Edit{Path: "pools.app.servers.v1", Value: value})
		if err != nil {
			t.Fatal(err)
		}
		got, err := config.Parse("test", document)
		if err != nil {
			t.Fatalf("%s: %v", value, err)
		}
		if s := got.Pools[0].Servers; len(s) != 2 || s[0].Name != want || s[0].Address != "10.0.0.3:80" {
			t.Errorf("%s: the servers are %+v", value, s)
		}
	}
}

// A script makes such a path if the variable after the dot is empty.
func TestAPathWithAnEmptyLastStepIsRefused(t *testing.T) {
	c, err := config.Parse("test", []byte(settable+`      - {name: host., address: "10.0.0.3:80"}`))
	if err != nil {
		t.Fatal(err)
	}
	const want = "ends with a dot"
	for _, path := range []string{"pools.", "pools.app.", "pools.app.servers.", "pools.app.servers.v1.", "pools.app.servers.host.."} {
		if _, err := editor.Apply(c, editor.Edit{Path: path, Remove: true}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("unset %s: %v", path, err)
		}
		if _, err := editor.Apply(c, editor.Edit{Path: path, Value: "[]"}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("set %s: %v", path, err)
		}
		if _, _, ok := new(incremental.Validator).Edit(c, editor.Edit{Path: path, Remove: true}, 0, nil); ok {
			t.Errorf("%s is removed by an edit of one object", path)
		}
	}
	if document, err := editor.Apply(c, editor.Edit{Path: "pools.app.servers.host.", Remove: true}); err != nil || strings.Contains(string(document), "host.") {
		t.Errorf("a server whose name ends with a dot is not removed: %v", err)
	}
}

// The name of a limit is that of a header field, and a limit by address must not have one.
func TestAReplacedElementLosesAnOptionalName(t *testing.T) {
	c, err := config.Parse("test", []byte(strings.Replace(settable, "pool: app", "routes: [{name: r, pool: app, limits: [{key: header, name: key, rate: 1}]}]", 1)))
	if err != nil {
		t.Fatal(err)
	}
	document, err := editor.Apply(c, editor.Edit{Path: "listeners.http.routes.r.limits.key", Value: "{rate: 5}"})
	if err == nil {
		_, err = config.Parse("test", document)
	}
	if err != nil {
		t.Error(err)
	}
}

func TestANodesEntryComesAndGoesWithItsKeys(t *testing.T) {
	c, err := config.Parse("test", []byte(settable))
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		edit editor.Edit
		want []config.Node
	}{
		{editor.Edit{Path: "nodes.lb1.example.weight", Value: "4"}, []config.Node{{Name: "lb1.example", Weight: 4}}},
		{editor.Edit{Path: "nodes.lb1.weight", Value: "2"}, []config.Node{{Name: "lb1.example", Weight: 4}, {Name: "lb1", Weight: 2}}},
		{editor.Edit{Path: "nodes.lb1.example.weight", Remove: true}, []config.Node{{Name: "lb1", Weight: 2}}},
		{editor.Edit{Path: "nodes.lb1.zone", Value: "east"}, []config.Node{{Name: "lb1", Zone: "east", Weight: 2}}},
		{editor.Edit{Path: "nodes.lb1.zone", Remove: true}, []config.Node{{Name: "lb1", Weight: 2}}},
		{editor.Edit{Path: "nodes.lb1.weight", Remove: true}, nil},
	} {
		var document []byte
		if document, err = editor.Apply(c, step.edit); err == nil {
			c, err = config.Parse("test", document)
		}
		if err != nil || !slices.Equal(c.Nodes, step.want) {
			t.Fatalf("after %+v: %v, %v; want %v", step.edit, c.Nodes, err, step.want)
		}
	}
}
