package schema

import (
	"reflect"
	"regexp"
	"strings"
	"sync"

	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/hint"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
)

// models caches the results of Hints.
var models sync.Map // reflect.Type -> *hint.Model

// Hints returns the model for hints about documents whose top level is a record type.
func Hints(root reflect.Type) *hint.Model {
	if m, ok := models.Load(root); ok {
		return m.(*hint.Model)
	}
	keys := map[string][]string{}
	var add func(place string, t reflect.Type)
	add = func(place string, t reflect.Type) {
		switch {
		case t.Kind() == reflect.Pointer:
			add(place, t.Elem())
		case t.Kind() == reflect.Slice:
			add(place+"[]", t.Elem())
		case !IsScalar(t):
			keys[place] = KeysOf(t)
			for _, f := range Of(t).Fields {
				add(strings.TrimPrefix(place+"."+f.Key, "."), f.Typ)
			}
		}
	}
	add("", root)
	m := hint.NewModel(keys)
	models.Store(root, m)
	return m
}

var index = regexp.MustCompile(`\[\d+\]`)

// unknown adds the error for a key that the record at a path does not have.
func (r *Decoder) unknown(record, key string, at yamldoc.Position) {
	if len(r.Errors) < diag.MaxErrors { // A hint takes time, and further errors are dropped.
		r.errorf(diag.Join(record, key), at, "unknown key; %s", Hints(r.root).ForKey(index.ReplaceAllString(record, "[]"), key))
	}
}

// recordShape describes a record to somebody who wrote another kind of value.
func recordShape(t reflect.Type) string {
	var required []string
	for _, f := range Of(t).Fields {
		if f.Required {
			required = append(required, f.Key+": ...")
		}
	}
	switch keys := KeysOf(t); {
	case len(required) > 0:
		return "a mapping such as {" + strings.Join(required, ", ") + "}"
	case len(keys) == 0:
		return "a mapping: write {}"
	default:
		return "a mapping with keys such as " + diag.AnyOf(keys[:min(len(keys), 4)])
	}
}

// listShape describes a list of elements of type t to somebody who wrote the value n instead.
func listShape(n yamldoc.Node, t reflect.Type) string {
	switch {
	case !IsScalar(t) && n.Kind == yamldoc.Mapping && HasNames(t):
		return `a list: start each element with "- name: NAME"`
	case !IsScalar(t):
		return `a list, in which each element starts with "- " and is ` + recordShape(t)
	case n.Kind != yamldoc.Mapping:
		return "a list: put it in [brackets]"
	}
	return "a list"
}
