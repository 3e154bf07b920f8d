package backend

import (
	"log/slog"
	"testing"

	"github.com/pharos-lb/pharos/proxy/policy/balance"
	"github.com/pharos-lb/pharos/proxy/policy/health"
	"github.com/pharos-lb/pharos/proxy/policy/policytest"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
	"github.com/pharos-lb/pharos/proxy/pool"
)

// Connections, TLS sessions, health and limits all hang on the pool and its servers.
func TestAPoolStartsAfreshWithAnotherOwner(t *testing.T) {
	_, u := New(Options{Logger: slog.New(slog.DiscardHandler), Changed: func() {}})
	defer u.Wait()
	defer u.Stop()
	apply := func(owner string) *pool.Pool {
		all := []Config{{Name: "app", Owner: owner, Balance: balance.Config{Algorithm: "round_robin"}, Health: policytest.Health(health.Config{}), Limits: policytest.Limits(shed.Config{})}}
		next, err := u.Prepare(all, all, nil)
		if err != nil {
			t.Fatal(err)
		}
		return u.Commit(next)["app"]
	}
	first := apply("shop")
	if apply("shop") != first {
		t.Error("the same owner gets a new pool")
	}
	if next := apply("blog"); next == first || next.ConnOptions() == first.ConnOptions() {
		t.Error("another owner inherits the pool or its connections")
	}
}
