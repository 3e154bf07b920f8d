package grant

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/schema"
)

// Key is a key of a record that needs a check.
type Key struct {
	Name string // TYPE.KEY, such as Server.address
	Rule Rule
	Ref  string // the list with the object that the value names, or ""

	field *schema.Field
	below []Key
}

// Why returns the cause and the remedy for a closed key.
func (k *Key) Why() string { return cmp.Or(closed[k.Name], "no grant covers it: remove it") }

// rules has the rule of each key that is not closed.
var rules = sync.OnceValue(func() map[string]Rule {
	all := map[string]Rule{}
	for record, keys := range open {
		for key := range strings.FieldsSeq(keys) {
			all[record+"."+key] = Open
		}
	}
	for rule, names := range limited {
		for name := range strings.FieldsSeq(names) {
			all[name] = rule
		}
	}
	return all
})

var plans sync.Map // reflect.Type -> []Key

// planOf returns the keys of a record that need a check, or lead to one. It leaves out children that have an owner of
// their own.
func planOf(t reflect.Type) (keys []Key) {
	if known, ok := plans.Load(t); ok {
		return known.([]Key)
	}
	fields := schema.Of(t).Fields
	for i := range fields {
		f := &fields[i]
		k := Key{Name: t.Name() + "." + f.Key, field: f}
		if k.Rule = rules()[k.Name]; f.Ref != "owners" && f.Ref != "vips" {
			k.Ref = f.Ref
		}
		if f.Nested && k.Rule != Closed && schema.Of(recordIn(f.Typ)).ByKey["owner"] == nil {
			k.below = planOf(recordIn(f.Typ))
		}
		if k.Rule != Open || k.Ref != "" || len(k.below) > 0 {
			keys = append(keys, k)
		}
	}
	plans.Store(t, keys)
	return keys
}

func recordIn(t reflect.Type) reflect.Type {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice || t.Kind() == reflect.Map {
		t = t.Elem()
	}
	return t
}

// Walker visits the values that need a check. It makes a path only on demand, since there may be 10,000 servers.
type Walker struct {
	// Visit gets each text or address of a key: each element of a list, and each name of a mapping. For other values, and
	// for a closed key, it is called once with "".
	Visit func(k *Key, text string)

	trail []step
}

// step is a key, or else the index of an element.
type step struct {
	key   string
	index int
}

// Object walks the object that a pointer points to. It is element i of a list.
func (w *Walker) Object(list string, i int, object any) {
	w.trail = append(w.trail[:0], step{key: list}, step{index: i})
	v := reflect.ValueOf(object).Elem()
	w.record(planOf(v.Type()), v)
}

// Path returns the path of the value that is being visited.
func (w *Walker) Path() string {
	path := w.trail[0].key
	for _, s := range w.trail[1:] {
		if s.key != "" {
			path = diag.Join(path, s.key)
		} else {
			path = diag.Element(path, s.index)
		}
	}
	return path
}

func (w *Walker) record(keys []Key, v reflect.Value) {
	for i := range keys {
		if k, field := &keys[i], v.Field(keys[i].field.Index); !field.IsZero() {
			w.step(k, step{key: k.field.Key}, field)
		}
	}
}

func (w *Walker) step(k *Key, s step, v reflect.Value) {
	w.trail = append(w.trail, s)
	switch v = reflect.Indirect(v); {
	case k.Rule == Closed:
		w.Visit(k, "")
	case v.Kind() == reflect.String:
		w.Visit(k, v.String())
	case v.Kind() == reflect.Slice:
		for i := range v.Len() {
			w.step(k, step{index: i}, v.Index(i))
		}
	case v.Kind() == reflect.Map:
		for _, name := range slices.Sorted(maps.Keys(v.Interface().(map[string]string))) {
			w.step(k, step{key: name}, reflect.ValueOf(name))
		}
	case v.Kind() == reflect.Struct && !k.field.Nested:
		w.Visit(k, fmt.Sprint(v))
	default:
		if k.Rule != Open {
			w.Visit(k, "")
		}
		w.record(k.below, v)
	}
	w.trail = w.trail[:len(w.trail)-1]
}
