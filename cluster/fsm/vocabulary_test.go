package fsm

import (
	"fmt"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/credential"
	"github.com/pharos-lb/pharos/cluster/config/vocab"
)

// releasedConfig has only keys that all releases support.
func releasedConfig(t *testing.T) config.Config {
	t.Helper()
	doc, err := os.ReadFile("testdata/a1350b0.yaml")
	if err != nil {
		t.Fatal(err)
	}
	c, err := config.Parse("a1350b0.yaml", doc)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// releasedCommands returns commands that all releases support, with all its fields.
func releasedCommands(t *testing.T) []Command {
	at := time.Date(2026, 12, 21, 5, 0, 0, 0, time.UTC)
	base, weight, state := uint64(0), 7, ServerDraining
	cfg := releasedConfig(t)
	server := ServerName(cfg.Pools[0].Name, cfg.Pools[0].Servers[0].Name)
	commands := []Command{
		{PutMember: &PutMember{Name: "n1", Address: "10.0.0.1:7443"}},
		{PutMember: &PutMember{Name: "n9", Address: "10.0.0.9:7443"}},
		{RemoveMember: &RemoveMember{Name: "n9"}},
		{CreateToken: &CreateToken{Token: Token{ID: "a", Hash: make([]byte, 32), Expires: at.Add(time.Hour)}}},
		{UseToken: &UseToken{ID: "a", Hash: make([]byte, 32), Node: "n2"}},
		{ApplyConfig: &ApplyConfig{Config: cfg, Base: &base, Seed: []byte("0123456789abcdef")}},
		{OperateServers: &OperateServers{Servers: []string{server}, State: &state, Weight: &weight}},
		{PutKeys: &PutKeys{Kind: CookieKeys, Keys: []Key{{ID: "k", Sealed: credential.SealedPrefix + "x", Makes: true, Created: at, Retired: at}}}},
		{BeginDrill: &BeginDrill{ID: "d", Name: "node-kill", For: time.Minute}},
		{RevokeOperator: &RevokeOperator{Name: "eve"}},
		{BeginDrill: &BeginDrill{ID: "d", For: time.Minute, Renew: true}},
		{EndDrill: &EndDrill{ID: "d"}},
	}
	for i := range commands {
		commands[i].At, commands[i].By = at, "admin"
	}
	return commands
}

// Data that uses nothing new must be stored so that the previous release can read it, even after
// commands, states and the configuration got new fields.
func TestTheReleaseReadsWhatUsesNothingNew(t *testing.T) {
	state, kinds := New(), map[int]bool{}
	for _, c := range releasedCommands(t) {
		lacks, err := Lacks(Previous(), state, c)
		if err != nil || len(lacks) > 0 {
			t.Errorf("%+v: %v, %v", c, lacks, err)
		}
		next, result := state.Apply(c)
		if err := result.Err(); err != nil {
			t.Fatalf("%+v: %v", c, err)
		}
		if lacks, err := LacksState(Previous(), next); err != nil || len(lacks) > 0 {
			t.Errorf("the state after %+v: %v, %v", c, lacks, err)
		}
		state = next
		for i := range reflect.TypeFor[Command]().NumField() {
			if f := reflect.ValueOf(c).Field(i); f.Kind() == reflect.Pointer && !f.IsNil() {
				kinds[i] = true
			}
		}
	}
	if len(kinds) != 10 {
		t.Errorf("%d kinds of commands were tried, the release has 10", len(kinds))
	}
}

// This build must be able to read everything that the previous release may have stored.
func TestNothingOfTheReleaseIsGone(t *testing.T) {
	own := Understood()
	if len(Previous()) < 1000 {
		t.Fatalf("only %d terms are known of the release", len(Previous()))
	}
	for path, then := range Previous() {
		now, ok := own[path]
		switch thenType, _, _ := strings.Cut(string(then), ` `); {
		case !ok:
			t.Errorf("%s is gone", path)
		case !strings.HasPrefix(string(now), thenType):
			t.Errorf("%s was %q, and is %q", path, then, now)
		}
		for word := range strings.FieldsSeq(then.Tag("words")) {
			if !slices.Contains(strings.Fields(now.Tag("words")), word) {
				t.Errorf("%s does not take %s any more", path, word)
			}
		}
	}
}

// TestWhatAnOlderBuildLacks compares this build with builds that lack some of its terms.
func TestWhatAnOlderBuildLacks(t *testing.T) {
	cfg := releasedConfig(t)
	apply := Command{ApplyConfig: &ApplyConfig{Config: cfg}}
	state, result := New().Apply(apply)
	if err := result.Err(); err != nil {
		t.Fatal(err)
	}
	named := cfg.Clone()
	named.Pools[0].Servers[0].Address = "app.internal:8080"
	local := cfg.Clone()
	local.Pools[0].Servers[0].Address = "unix:/run/app.sock"
	merging := cfg.Clone()
	web := slices.IndexFunc(merging.Listeners, func(l config.Listener) bool { return l.Protocol.HTTP() })
	merging.Listeners[web].PathNormalization = config.PathsMergeSlashes
	weight, maintenance := 7, ServerMaintenance
	server := ServerName(cfg.Pools[0].Name, cfg.Pools[0].Servers[0].Name)
	for _, tt := range []struct {
		name    string
		path    string     // path of the term that is different in the older build
		term    vocab.Term // the term in the older build; empty if it has none
		command Command
		want    []string
	}{
		{"a key", "config.pools.slow_start", "", apply, []string{"pools[0].slow_start"}},
		{"another reading of paths", "config.listeners.path_normalization", "", Command{ApplyConfig: &ApplyConfig{Config: merging}}, []string{fmt.Sprintf("listeners[%d].path_normalization", web)}},
		{"the reading of paths that was always there", "config.listeners.path_normalization", "", apply, nil},
		{"a section", "config.steering", "", apply, []string{"steering"}},
		{"a word", "config.pools.balance", `text words:"round_robin"`, apply, []string{"pools[0].balance: header_hash"}},
		{"a word of another place", "config.pools.balance", `text words:"header_hash round_robin"`, apply, nil},
		{"a wider range", "config.pools.max_requests", `whole range:"1..2"`, apply, []string{"pools[0].max_requests: 1000"}},
		{"host names", "config.pools.servers.address", `address and port required:"true"`, Command{ApplyConfig: &ApplyConfig{Config: named}}, []string{"pools[0].servers[0].address: app.internal:8080"}},
		{"unix sockets", "config.pools.servers.address", `address or host and port required:"true" format:"endpoint"`, Command{ApplyConfig: &ApplyConfig{Config: local}}, []string{"pools[0].servers[0].address: unix:/run/app.sock"}},
		{"addresses alone", "config.pools.servers.address", `address and port required:"true"`, apply, nil},
		{"a range that is wide enough", "config.pools.max_requests", `whole range:"1..100000"`, apply, nil},
		{"a type that takes more", "config.pools.max_requests", `number range:"1..100000"`, apply, nil},
		{"another type", "config.pools.max_requests", `duration range:"1s..1h"`, apply, []string{"pools[0].max_requests: 1000"}},
		{"a format that this build does not have", "config.pools.name", `text format:"rune"`, apply, []string{"pools[0].name: app"}},
		{"a tag that cannot be read", "config.pools.max_requests", `whole range:"some"`, apply, []string{"pools[0].max_requests: 1000"}},
		{"a key that must be there", "config.steering.zone", `text required:"true"`, apply, []string{"steering without zone"}},
		{"a longer list", "config.pools", `list of keys max:"1"`, apply, []string{"pools"}},
		{"a kind of command", "command.operate_servers", "", Command{OperateServers: &OperateServers{Servers: []string{server}, Weight: &weight}}, []string{"command.operate_servers"}},
		{"a state of servers", "command.operate_servers.state", `text words:"draining"`, Command{OperateServers: &OperateServers{Servers: []string{server}, State: &maintenance}}, []string{"command.operate_servers.state: maintenance"}},
		{"what a command leaves in the state", "state.revoked", "", Command{RevokeOperator: &RevokeOperator{Name: "eve"}}, []string{"state.revoked"}},
		{"a format of entries", "command", `keys format:"0"`, apply, []string{"entries of format 1"}},
		{
			"a format of snapshots", "state", `keys format:"10"`,
			Command{ApplyConfig: apply.ApplyConfig, Inherit: true},
			[]string{"snapshots of format 11"},
		},
		{"a format of snapshots that is not needed", "state", `keys format:"10"`, apply, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			theirs := maps.Clone(Understood())
			theirs[tt.path] = tt.term
			if tt.term == "" {
				delete(theirs, tt.path)
			}
			read, err := vocab.Parse(theirs.Lines()) // in the form in which another node sends it
			if err != nil {
				t.Fatal(err)
			}
			tt.command.At = time.Now()
			got, err := Lacks(read, state, tt.command)
			if err != nil {
				t.Fatal(err)
			}
			if d := cmp.Diff(tt.want, got); d != "" {
				t.Errorf("(-want +got):\n%s", d)
			}
		})
	}
}

// The tags tell the other nodes which values Apply accepts, so both must agree. For words,
// Apply uses the tags.
func TestTagsHaveTheLimits(t *testing.T) {
	for path, want := range map[string]string{
		"command.operate_servers.weight": fmt.Sprintf(`whole range:"0..%d"`, MaxWeight),
		"config.pools.servers.weight":    fmt.Sprintf(`whole range:"0..%d"`, MaxWeight), // the operator's weight replaces this one
		"command.put_keys.keys":          fmt.Sprintf(`list of keys max:"%d"`, maxKeys),
		"command.begin_drill.for":        `whole range:"1ns..1h"`,
		"command.begin_rotation.grace":   fmt.Sprintf(`whole range:"0s..%dh"`, MaxGrace/time.Hour),
	} {
		if got := string(Understood()[path]); got != want {
			t.Errorf("%s is %s, want %s", path, got, want)
		}
	}
	if MaxDrill != time.Hour {
		t.Errorf("a drill lasts up to %v, and its tag says 1h", MaxDrill)
	}
}

// In stored entries without the flag, another order of servers makes no version. They must replay to the same state.
func TestOnlyAnEntryThatSaysSoMakesAVersionForAnotherOrder(t *testing.T) {
	backups := func(vip, first, second string) Command {
		c := configOf(vip)
		c.Pools = []config.Pool{{Name: "app", Servers: []config.Server{
			{Name: first, Address: "10.0.0.1:80", Backup: true}, {Name: second, Address: "10.0.0.1:80", Backup: true},
		}}}
		return Command{At: noon, ApplyConfig: &ApplyConfig{Config: c.WithDefaults()}}
	}
	state, _ := New().Apply(backups("web", "a", "b"))
	for _, tt := range []struct {
		name    string
		command Command
		version uint64
	}{
		{"an entry without the flag", backups("web", "b", "a"), 1},
		{"the same order", state.WithOrder(backups("web", "a", "b")), 1},
		{"another order", state.WithOrder(backups("web", "b", "a")), 2},
		{"another order beside another change", state.WithOrder(backups("shop", "b", "a")), 2},
	} {
		t.Run(tt.name, func(t *testing.T) {
			entry, err := EncodeCommand(tt.command)
			if err != nil {
				t.Fatal(err)
			}
			read, err := DecodeCommand(entry)
			if err != nil {
				t.Fatal(err)
			}
			once, first := state.Apply(read)
			if _, second := once.Apply(read); first.Version != tt.version || second.Version != tt.version {
				t.Errorf("the entry makes version %d, and then version %d; want %d", first.Version, second.Version, tt.version)
			}
		})
	}
}
