package registry

import (
	"fmt"
	"testing"

	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/node/discovery"
	"github.com/pharos-lb/pharos/node/discovery/resolve"
	"github.com/pharos-lb/pharos/node/nodetest"
	"github.com/pharos-lb/pharos/node/plan"
)

func serversWith(t *testing.T, d fsm.Desired) (all []string) {
	t.Helper()
	source := discovery.SourcesOf(nodetest.SourceFunc(func(resolve.Question) resolve.Result { t.Error("a resolver is asked"); return resolve.Result{} }), d, nil)
	pc, err := plan.Translate(d, nodetest.PlainSecrets{})
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range discovery.Locate(pc, d.Snapshot.Config, source).Pools[0].Servers {
		all = append(all, fmt.Sprintf("%s %d %v %q", s.Address, s.Weight, s.Backup, s.State))
	}
	return all
}
