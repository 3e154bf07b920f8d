package diff

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/internal/configtest"
	"github.com/pharos-lb/pharos/cluster/config/internal/objects"
	"github.com/pharos-lb/pharos/cluster/config/large"
)

// checkComposed compares the composition of the patches between versions with the last version.
func checkComposed(rt *rapid.T, versions []config.Config) {
	var patches []Patch
	for i := range versions[1:] {
		newPatch := rapid.SampledFrom([]func(from, to config.Config) Patch{NewFinePatch, NewFinePatch, NewPatch}).Draw(rt, "kind")
		patches = append(patches, newPatch(versions[i], versions[i+1]))
	}
	before := configtest.Must(json.Marshal(patches))
	got, err := configtest.Must(Compose(patches)).Apply(versions[0])
	if want := versions[len(versions)-1]; err != nil || !reflect.DeepEqual(got, want) && !Equal(got, want) {
		rt.Fatalf("the result differs by %v: %v", Changes(want, got), err)
	}
	if after := configtest.Must(json.Marshal(patches)); !slices.Equal(before, after) {
		rt.Fatal("a patch was changed")
	}
}

func TestComposedPatchesDoTheSameAsOneByOne(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		versions := []config.Config{configtest.Generator().Draw(rt, "first")}
		for i := range rapid.IntRange(1, 5).Draw(rt, "changes") {
			versions = append(versions, configtest.Exchanged(rt, versions[i], configtest.Generator().Draw(rt, "another")))
		}
		checkComposed(rt, versions)
	})
}

func TestComposedPatchesOfLargeObjects(t *testing.T) {
	first := configtest.Must(config.Parse("f", large.Dense(20)))
	rapid.Check(t, func(rt *rapid.T) {
		versions := []config.Config{first}
		for i := range rapid.IntRange(2, 8).Draw(rt, "changes") {
			next, name := versions[i], fmt.Sprint("new", i)
			next.Pools, next.Listeners = slices.Clone(next.Pools), slices.Clone(next.Listeners)
			servers, routes := &objects.Find(next.Pools, "pool0").Servers, &next.Listeners[0].Routes
			changeChildren(rt, servers, func(s *config.Server) { s.Weight = new(i + 2) }, func(s *config.Server) { s.Name = name })
			changeChildren(rt, routes, func(r *config.Route) { r.Path = "/" + name }, func(r *config.Route) { r.Name = name })
			if rapid.Bool().Draw(rt, "another pool") {
				next.Pools = slices.Insert(next.Pools, 0, config.Pool{Name: name})
			}
			versions = append(versions, next)
		}
		checkComposed(rt, versions)
	})
}
