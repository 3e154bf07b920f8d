package hint_test

import (
	"errors"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/editor"
	"github.com/pharos-lb/pharos/cluster/config/hint"
	"github.com/pharos-lb/pharos/cluster/config/schema"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
)

// The tests of package nodefile check the targets in the node file.
func TestEveryTargetExistsAndTakesItsExample(t *testing.T) {
	for _, g := range hint.Guesses() {
		if g.Kind == hint.NodeFile {
			continue
		}
		if place, _, _ := strings.Cut(g.Words, " "); strings.HasSuffix(place, "[]") {
			if _, found := fieldAt(place); !found {
				t.Errorf("%s: the model has no such place", place)
			}
		}
		path, example, _ := strings.Cut(g.Target, ": ")
		field, found := fieldAt(path)
		if !found {
			t.Errorf("%s: the model has no such key", path)
			continue
		}
		if example == "" {
			continue
		}
		root, errs := yamldoc.Read([]byte("value: " + example))
		holder := reflect.New(reflect.StructOf([]reflect.StructField{{Name: "Value", Type: field.Type, Tag: `json:"value" ` + field.Tag}}))
		decoded := schema.Decode(root, holder.Interface(), schema.Options{FillIn: true})
		checker := schema.Checker{Source: decoded}
		checker.Record("", holder.Elem())
		if len(errs)+len(decoded.Errors)+len(checker.Errors) > 0 {
			t.Errorf("%s: %v %v %v", g.Target, errs, decoded.Errors, checker.Errors)
		}
	}
}

// fieldAt finds the field at a path that has [] after each list on the way.
func fieldAt(path string) (field reflect.StructField, found bool) {
	at := reflect.TypeFor[config.Config]()
	for step := range strings.SplitSeq(path, ".") {
		key, list := strings.CutSuffix(step, "[]")
		if schema.IsScalar(at) || schema.Of(at).ByKey[key] == nil {
			return field, false
		}
		field = at.Field(schema.Of(at).ByKey[key].Index)
		if at = field.Type; list && at.Kind() != reflect.Slice {
			return field, false
		} else if list || at.Kind() == reflect.Pointer {
			at = at.Elem()
		}
	}
	return field, true
}

// The documents leave out what does not matter, so the errors about missing keys are not recorded.
// UPDATE_GOLDEN=1 writes newcomers.errors again.
func TestDocumentsOfNewcomers(t *testing.T) {
	documents, err := os.ReadFile("testdata/newcomers.txt")
	if err != nil {
		t.Fatal(err)
	}
	var got strings.Builder
	for document := range strings.SplitSeq(string(documents), "---\n") {
		title, _, _ := strings.Cut(document, "\n")
		_, err := config.Parse("", []byte(document))
		errs, ok := errors.AsType[diag.FieldErrors](err)
		if !ok {
			t.Fatalf("%s: got %v", title, err)
		}
		fmt.Fprintln(&got, title)
		for _, e := range errs {
			if !strings.HasPrefix(e.Message, "is required") {
				fmt.Fprintf(&got, "%s: %s\n", e.Path, e.Message)
			}
		}
	}
	const golden = "testdata/newcomers.errors"
	if os.Getenv("UPDATE_GOLDEN") == "1" {
		if err := os.WriteFile(golden, []byte(got.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(golden)
	if diff := cmp.Diff(string(want), got.String()); err != nil || diff != "" {
		t.Error(err, diff)
	}
}

func TestPathsOfSetGetHints(t *testing.T) {
	c := config.Config{Pools: []config.Pool{{Name: "app"}}}
	for path, want := range map[string]string{
		"pools.app.sticky":            "use persistence: {cookie: SERVERID}",
		"pools.app.healthCheck.http":  "did you mean health_check?",
		"pools.app.health_check.path": "use http: /healthz",
		"pools.app.weight":            "did you mean pools.NAME.servers.NAME.weight",
		"pools.app.trusted_proxies":   "use listeners.NAME.trusted_sources",
		"backends.app.balance":        "use pools",
	} {
		if _, err := editor.Apply(c, editor.Edit{Path: path, Value: "1"}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", path, err, want)
		}
	}
}
