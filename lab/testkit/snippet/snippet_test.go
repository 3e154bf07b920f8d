package snippet

import (
	"slices"
	"testing"

	"github.com/pharos-lb/pharos/lab/yamlnode"
)

func TestMerge(t *testing.T) {
	routers := []string{"tor-n1", "tor-n2", "tor-n3"}
	for _, tt := range []struct {
		name, example          string
		vips, neighbors, pools []string
	}{
		{"a part", "pools: [{name: mine}]", []string{"web"}, routers, []string{"mine"}},
		{"another VIP", "vips: [{name: office}]", []string{"office", "web"}, routers, nil},
		{"the same VIP", "vips: [{name: web}]", []string{"web"}, routers, nil},
		{"a pool of install.md", "listeners: [{routes: [{pool: app}]}]", []string{"web"}, routers, []string{"app"}},
		{"a whole document", "vips: [{name: a}]\nneighbors: []", []string{"a"}, nil, nil},
	} {
		merged := parse(t, Merge(t, tt.example))
		for key, want := range map[string][]string{"vips": tt.vips, "neighbors": tt.neighbors, "pools": tt.pools} {
			var got []string
			for _, item := range yamlnode.Items(merged, key) {
				got = append(got, yamlnode.Text(item, "name"))
			}
			if !slices.Equal(got, want) {
				t.Errorf("%s: the %s are %v, want %v", tt.name, key, got, want)
			}
		}
	}
}
