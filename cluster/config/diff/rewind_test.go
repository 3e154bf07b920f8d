package diff

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/internal/configtest"
	"github.com/pharos-lb/pharos/cluster/config/internal/objects"
	"github.com/pharos-lb/pharos/cluster/config/large"
	"pgregory.net/rapid"
)

// Step by step, Rewind finds the same changes as Changes does between the whole configurations.
func TestRewind(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		versions := []config.Config{configtest.Generator().Draw(rt, "first")}
		for range rapid.IntRange(1, 5).Draw(rt, "changes") {
			next := configtest.Generator().Draw(rt, "another")
			if rapid.Bool().Draw(rt, "a few objects") {
				next = configtest.Exchanged(rt, versions[len(versions)-1], next)
			}
			versions = append(versions, next)
		}
		newest := versions[len(versions)-1]
		whole := newest
		rewind := NewRewind(newest)
		for i := len(versions) - 1; i > 0; i-- {
			patch := NewPatch(versions[i], versions[i-1])
			before, after, err := rewind.Back(patch)
			if err != nil {
				rt.Fatal(err)
			}
			earlier, err := patch.Apply(whole)
			if err != nil {
				rt.Fatal(err)
			}
			if diff := cmp.Diff(Changes(earlier, whole), Changes(before, after)); diff != "" {
				rt.Fatalf("the changes of version %d (-whole +rewound):\n%s", i, diff)
			}
			if !reflect.DeepEqual(rewind.now, earlier) && !Equal(rewind.now, earlier) {
				rt.Fatalf("version %d is another one", i-1)
			}
			whole = earlier
		}
		if !Equal(newest, versions[len(versions)-1]) {
			rt.Fatal("the newest configuration was changed")
		}
	})
}

// The children of large objects are changed in place. Neither the configurations, nor the patches, nor the results of
// earlier steps may show that.
func TestRewindOfLargeObjects(t *testing.T) {
	first := configtest.Must(config.Parse("f", large.Dense(20)))
	rapid.Check(t, func(rt *rapid.T) {
		versions := []config.Config{first}
		for i := range rapid.IntRange(1, 8).Draw(rt, "changes") {
			next, name := versions[i], fmt.Sprint("new", i)
			next.Pools, next.Listeners = slices.Clone(next.Pools), slices.Clone(next.Listeners)
			pool := objects.Find(next.Pools, "pool0")
			changeChildren(rt, &pool.Servers, func(s *config.Server) { s.Weight = new(i + 2) }, func(s *config.Server) { s.Name = name })
			changeChildren(rt, &next.Listeners[0].Routes, func(r *config.Route) { r.Path = "/" + name }, func(r *config.Route) { r.Name = name })
			switch rapid.IntRange(0, 3).Draw(rt, "besides") {
			case 0:
				pool.MaxRequestsPerServer = i + 1
			case 1:
				next.Pools = slices.Insert(next.Pools, 0, config.Pool{Name: name})
			}
			versions = append(versions, next)
		}
		var patches []Patch
		var copies []config.Config
		for i, c := range versions {
			patches, copies = append(patches, NewFinePatch(c, versions[max(i-1, 0)])), append(copies, c.Clone())
		}
		for range 2 {
			rewind := NewRewind(versions[len(versions)-1])
			steps, taken := map[int][2]config.Config{}, map[int]config.Config{}
			for i := len(versions) - 1; i > 0; i-- {
				before, after, err := rewind.Back(patches[i])
				if err != nil {
					rt.Fatal(err)
				}
				if steps[i] = [2]config.Config{before, after}; i == 1 || rapid.IntRange(0, 3).Draw(rt, "take") == 0 {
					taken[i-1] = rewind.Config()
				}
			}
			for i, step := range steps {
				if diff := cmp.Diff(Changes(copies[i-1], copies[i]), Changes(step[0], step[1])); diff != "" {
					rt.Fatalf("the changes of version %d (-whole +rewound):\n%s", i, diff)
				}
			}
			for i, c := range taken {
				if !reflect.DeepEqual(c, copies[i]) {
					rt.Fatalf("version %d differs: %v", i, Changes(copies[i], c))
				}
			}
		}
		if !reflect.DeepEqual(versions, copies) {
			rt.Fatal("a configuration was changed")
		}
	})
}

// changeChildren replaces a list by a copy with one or no change.
func changeChildren[C any](rt *rapid.T, list *[]C, edit, rename func(*C)) {
	*list = slices.Clone(*list)
	i := rapid.IntRange(0, len(*list)-1).Draw(rt, "child")
	switch rapid.SampledFrom([]string{"edit", "edit", "edit", "rename", "swap", "remove", "none"}).Draw(rt, "change") {
	case "edit":
		edit(&(*list)[i])
	case "rename":
		rename(&(*list)[i])
	case "swap":
		(*list)[0], (*list)[i] = (*list)[i], (*list)[0]
		edit(&(*list)[0])
		edit(&(*list)[i])
	case "remove":
		*list = slices.Delete(*list, i, i+1)
	}
}
