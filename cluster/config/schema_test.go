package config_test

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/formats"
	"github.com/pharos-lb/pharos/cluster/config/internal/configtest"
	"github.com/pharos-lb/pharos/cluster/config/schema"
)

func TestEveryTagMeansSomething(t *testing.T) {
	known := strings.Fields("json alias required default filled for range off named truth whole words format keys max ref least empty null always statuses single lists described role unit")
	known = append(known, "notation", "switch")
	protocols := schema.Of(reflect.TypeFor[config.Listener]()).ByKey["protocol"].Words
	count := 0
	configtest.EveryRecord(func(typ reflect.Type) {
		for i := range typ.NumField() {
			s := typ.Field(i)
			at := typ.Name() + "." + s.Name
			for tag := range strings.FieldsSeq(string(s.Tag)) {
				// Values may contain spaces: only a text with a colon and a quote begins a tag.
				if name, _, ok := strings.Cut(tag, `:"`); ok && !slices.Contains(known, name) {
					t.Errorf("%s: the tag %s is not known", at, name)
				}
			}
			f := schema.Of(typ).Fields[i] // panics on a tag that it cannot read
			count++
			if f.Switch == schema.SwitchEnabled && schema.Of(f.Typ.Elem()).ByKey["enabled"] == nil {
				t.Errorf("%s: false stands for the key enabled, which is missing", at)
			}
			if f.Key == "" || formats.CheckName(f.Key) != nil {
				t.Errorf("%s: the key is %q", at, f.Key)
			}
			for _, format := range []string{f.Format, f.Keys} {
				if format != "regexp" {
					formats.Check(format, "x") // panics on one that it does not know
				}
			}
			for _, p := range f.Protocols {
				if !slices.Contains(protocols, p) {
					t.Errorf("%s: %s is no protocol", at, p)
				}
			}
			if f.Default.IsValid() {
				v := reflect.Indirect(f.Default)
				c := &schema.Checker{}
				if c.Value("default", v, &f); len(c.Errors) > 0 {
					t.Errorf("%s: %v", at, c.Errors)
				}
				if !f.Filled && v.IsZero() {
					t.Errorf("%s: the default is the zero value, and needs no tag", at)
				}
			}
			if f.Bounds != nil && f.Bounds.Low >= f.Bounds.High {
				t.Errorf("%s: the range is %s", at, f.Bounds)
			}
			// If 0 is not a valid value of a number, 0 means that the number is absent. If 0 is
			// valid and is not the default, the field must be a pointer.
			if f.Default.IsValid() && s.Type.Kind() != reflect.Pointer && f.Bounds != nil && f.Bounds.Holds(0) {
				t.Errorf("%s: 0 cannot be told from the default", at)
			}
			if f.Default.IsValid() && s.Type.Kind() == reflect.Bool {
				t.Errorf("%s: false cannot be told from the default", at)
			}
		}
	})
	if count < 150 {
		t.Errorf("only %d fields were seen", count)
	}
}

func TestTheGeneratorSetsEveryField(t *testing.T) {
	unset := map[string]bool{}
	configtest.EveryRecord(func(typ reflect.Type) {
		for _, f := range schema.Of(typ).Fields {
			unset[typ.Name()+"."+f.Key] = true
			for _, word := range f.Words {
				unset[fmt.Sprintf("%s.%s=%s", typ.Name(), f.Key, word)] = true
			}
		}
	})
	gen := configtest.Generator()
	for seed := 0; seed < 6000 && len(unset) > 0; seed++ {
		everyValue(reflect.ValueOf(gen.Example(seed)), func(v reflect.Value, f schema.Field) {
			delete(unset, v.Type().Name()+"."+f.Key)
			values := strings.FieldsSeq(strings.Trim(fmt.Sprint(v.Field(f.Index)), "[]")) // of a list, each counts
			for one := range values {
				delete(unset, fmt.Sprintf("%s.%s=%s", v.Type().Name(), f.Key, one))
			}
		})
	}
	if len(unset) > 0 {
		t.Errorf("no configuration has a value for %v", slices.Sorted(maps.Keys(unset)))
	}
}
