package config_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diff"
	"github.com/pharos-lb/pharos/cluster/config/editor"
	"github.com/pharos-lb/pharos/cluster/config/everykey"
	"github.com/pharos-lb/pharos/cluster/config/internal/configtest"
	"github.com/pharos-lb/pharos/cluster/config/schema"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
)

// storedAlike fails unless a document gives the configuration want, down to the bytes that other nodes get.
func storedAlike(t *testing.T, document []byte, want config.Config) {
	t.Helper()
	got, err := config.Parse("f", document)
	if err != nil {
		t.Fatal(err)
	}
	if changes := diff.Changes(want, got); len(changes) > 0 {
		t.Errorf("the spelling is a change: %v", changes)
	}
	if a, b := configtest.Must(got.MarshalJSON()), configtest.Must(want.MarshalJSON()); string(a) != string(b) {
		t.Errorf("stored as %s, want %s", a, b)
	}
}

func TestEveryNumberAndBooleanMayBeQuoted(t *testing.T) {
	want := configtest.Must(config.Parse("f", everykey.Document()))
	var quote func(n *yamldoc.Node)
	quote = func(n *yamldoc.Node) {
		if n.Kind == yamldoc.Integer || n.Kind == yamldoc.Float || n.Kind == yamldoc.Bool {
			n.Kind = yamldoc.Text
		}
		for i := range n.Items {
			quote(&n.Items[i])
		}
		for i := range n.Pairs {
			quote(&n.Pairs[i].Value)
		}
	}
	root := schema.Encode(reflect.ValueOf(want))
	quote(&root)
	if !strings.Contains(string(root.Document()), `port: "443"`) {
		t.Fatal("nothing is quoted")
	}
	storedAlike(t, root.Document(), want)
	storedAlike(t, configtest.Must(yamldoc.AppendJSON(nil, root)), want)
}

const spelled = `vips: [{name: web, addresses: [192.0.2.1]}]
neighbors: [{name: tor, address: 10.0.0.1, asn: 65000, local_asn: 65010, nodes: [n1], ttl_security: %s}]
listeners: [{name: http, vip: web, port: 80, protocol: http, pool: app, limits: {body: %s}}]
pools: [{name: app, fail_open: %s, servers: [{name: a, address: "10.0.0.2:80"}]}]
history: {age: %s}
`

func TestSpellingsInDocumentsAndEdits(t *testing.T) {
	want := configtest.Must(config.Parse("f", fmt.Appendf(nil, spelled, "1", "10485760", "false", "36h")))
	storedAlike(t, fmt.Appendf(nil, spelled, `"true"`, "10MiB", "'False'", "1d12h"), want)
	for _, e := range []editor.Edit{
		{Path: "listeners.http.limits.body", Value: "10m"},
		{Path: "listeners.http.limits", Value: "{body: 10 MiB}"},
		{Path: "listeners.http.port", Value: `"80"`},
		{Path: "history.age", Value: "1.5d"},
	} {
		storedAlike(t, configtest.Must(editor.Apply(want, e)), want)
	}
}

// Nodes keep the text of stored objects and pass it on, so it must never have what the previous release cannot read.
func TestStoredDataHasOneSpelling(t *testing.T) {
	for _, stored := range []string{
		`{"history":{"age":"1d"}}`, `{"history":{"versions":"5"}}`, `{"steering":{"enabled":"true"}}`, `{"listeners":[{"limits":{"body":"1k"}}]}`,
	} {
		if err := new(config.Config).UnmarshalJSON([]byte(stored)); err == nil {
			t.Errorf("%s was read", stored)
		}
	}
}
