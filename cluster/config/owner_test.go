package config

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// drawPart draws a part whose names no other owner has.
func drawPart(t *rapid.T, owner string) (part Config) {
	names := func(kind string) (all []string) {
		for _, n := range rapid.SliceOfNDistinct(rapid.IntRange(0, 4), 0, 3, rapid.ID).Draw(t, kind) {
			all = append(all, fmt.Sprint("of-", owner, n))
		}
		return all
	}
	shared := Listener{Name: "https"}
	if owner == Platform {
		shared.VIP, part.Owners = "web", []Owner{{Name: "a"}, {Name: "b"}, {Name: "c"}}
	}
	for _, name := range names("pools") {
		part.Pools = append(part.Pools, Pool{Name: name})
	}
	for _, name := range names("routes") {
		shared.Routes = append(shared.Routes, Route{Name: name})
	}
	certificates := names("certificates")
	if owner == Platform {
		certificates = append(certificates, "default")
	}
	for _, name := range certificates {
		part.Certificates = append(part.Certificates, Certificate{Name: name})
	}
	if shared.setCertificates(certificates); shared.TLS != nil || shared.Routes != nil {
		part.Listeners = append(part.Listeners, shared)
	}
	for _, name := range names("listeners") {
		part.Listeners = append(part.Listeners, Listener{Name: name, VIP: "web", Routes: []Route{{Name: "all"}}})
	}
	return part
}

func TestPartsAreIndependentOfEachOtherAndOfTheOrderOfChanges(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		parts := map[string]Config{Platform: drawPart(t, Platform)}
		whole := parts[Platform]
		for _, owner := range rapid.SliceOfN(rapid.SampledFrom([]string{Platform, "a", "b", "c"}), 1, 8).Draw(t, "changes") {
			before, clone := whole, whole.Clone()
			parts[owner] = drawPart(t, owner)
			if whole = whole.With(owner, parts[owner]); !reflect.DeepEqual(before, clone) {
				t.Fatal("With has changed its receiver")
			}
		}
		again := parts[Platform]
		for _, owner := range []string{"c", "b", "a", Platform} {
			if got := whole.Part(owner); !reflect.DeepEqual(got, parts[owner]) {
				t.Fatalf("the part of %q is\n%s\nwant\n%s", owner, got.Excerpt(), parts[owner].Excerpt())
			}
			again = again.With(owner, parts[owner])
		}
		if !reflect.DeepEqual(again, whole) {
			t.Fatalf("another order gives\n%s\nwant\n%s", again.Excerpt(), whole.Excerpt())
		}
	})
}

func TestEntriesForOneSharedListenerAreJoined(t *testing.T) {
	const text = `listeners:
  - {name: https, routes: [{name: a, host: a.example.com, respond: {status: 200}}]}
  - {name: https, routes: [{name: b, host: b.example.com, respond: {status: 200}}]}
`
	part, err := ParsePart(nil, "shop.yaml", []byte(text), Config{})
	if err != nil || len(part.Listeners) != 1 || !slices.EqualFunc(part.Listeners[0].Routes, []string{"a", "b"}, func(r Route, name string) bool { return r.Name == name }) {
		t.Fatalf("got %s, %v", part.Excerpt(), err)
	}
	for _, wrong := range []string{strings.Replace(text, "name: b", "name: a", 1), text[:strings.LastIndex(text, "[{")] + "{name: b}}\n"} {
		if _, err := ParsePart(nil, "shop.yaml", []byte(wrong), Config{}); err == nil || !strings.HasPrefix(err.Error(), "shop.yaml:3:") {
			t.Errorf("the error of\n%s is %v", wrong, err)
		}
	}
}
