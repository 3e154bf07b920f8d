package reconcile

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/node/nodetest"
)

func TestAFirstConfigurationBeforeTheKeysIsNoFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFakes()
		r := reconcilerFor(t, p, false)
		p.applyErr = errors.New("format signed needs a key")
		first := nodetest.OneVIP(1, "a")
		first.Snapshot.Config.Pools[0].Persistence = &config.Persistence{Cookie: "SERVERID"}
		r.Offer(first)
		if synctest.Wait(); r.View().Failure != nil {
			t.Errorf("the node reports %v", r.View().Failure)
		}
	})
}
