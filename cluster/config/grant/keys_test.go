package grant_test

import (
	"reflect"
	"slices"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/grant"
	"github.com/pharos-lb/pharos/cluster/config/schema"
)

func TestEveryKeyOfAnOwnersObjectsHasOneDecision(t *testing.T) {
	decisions := map[string]int{}
	for _, name := range grant.Decided() {
		decisions[name]++
	}
	seen := map[reflect.Type]bool{}
	var walk func(reflect.Type)
	walk = func(typ reflect.Type) {
		for typ.Kind() == reflect.Pointer || typ.Kind() == reflect.Slice || typ.Kind() == reflect.Map {
			typ = typ.Elem()
		}
		if schema.IsScalar(typ) || seen[typ] {
			return
		}
		seen[typ] = true
		for _, f := range schema.Of(typ).Fields {
			name := typ.Name() + "." + f.Key
			if decisions[name] != 1 {
				t.Errorf("%s has %d decisions: say once in keys.go whether an owner may use it", name, decisions[name])
			}
			if delete(decisions, name); grant.IsClosed(name) {
				continue
			}
			if f.Format == "file" {
				t.Errorf("%s lets an owner read files on the nodes", name)
			}
			walk(f.Typ)
		}
	}
	walk(reflect.TypeFor[config.Certificate]())
	walk(reflect.TypeFor[config.Listener]())
	walk(reflect.TypeFor[config.Pool]())
	for name := range decisions {
		t.Errorf("%s has a decision, but is no key that an owner can reach", name)
	}
}

func TestAKeyWithoutADecisionIsClosed(t *testing.T) {
	type Pool struct {
		Name   string `json:"name"`
		Plugin string `json:"plugin"`
	}
	var w grant.Walker
	var refused []string
	w.Visit = func(k *grant.Key, _ string) {
		if k.Rule == grant.Closed {
			refused = append(refused, w.Path())
		}
	}
	if w.Object("pools", 3, &Pool{Name: "a", Plugin: "b"}); !slices.Equal(refused, []string{"pools[3].plugin"}) {
		t.Errorf("refused are %v", refused)
	}
}
