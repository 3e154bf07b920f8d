package api

import (
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/api/host"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/compat"
	"github.com/pharos-lb/pharos/cluster/config"
)

// A node of the previous release would leave a plain inner route open, so such a document waits for the upgrade.
func TestInheritanceWaitsForAllMembers(t *testing.T) {
	h := newTestCluster(t, "n2")
	h.members["n1"].server.configureService.Preparer.Routes = host.Routes{
		Migrated:   func(c config.Config) config.Config { return c },
		Unmigrated: func(next, _ config.Config) (config.Config, bool) { return next, false },
	}
	apply := func() error {
		_, err := h.client(t, "n1", "n1").Apply(t.Context(),
			&pharosv1.ApplyRequest{Document: []byte("vips: [{name: web, addresses: [198.51.100.1], without_listener: true}]")})
		return err
	}
	h.runsOlder(t, "n2")
	if err := apply(); err == nil || !strings.Contains(err.Error(), "inherits") || !strings.Contains(err.Error(), "upgrade n2") {
		t.Errorf("got %v", err)
	}
	h.runs("n2", compat.OwnBuild())
	if err := apply(); err != nil || h.members["n1"].server.configureService.Cluster.State().Inheritance == nil {
		t.Errorf("after the upgrade: %v", err)
	}
}
