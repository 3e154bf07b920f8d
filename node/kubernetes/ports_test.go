package kubernetes

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-lb/pharos/node/kubernetes/translate"
)

func TestAPortThatNodesCannotBindIsAProblemOfItsService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		unbound := func(context.Context) map[string]string { return map[string]string{"ssh": "on n2: port taken"} }
		a, passes := newAddresses(&follower{Controller: &Controller{Unbound: unbound}}), 0
		a.watchPorts(ctx, func() { passes++ })
		results := map[string]*translate.Result{"shop/git": {Listeners: []string{"https", "ssh"}}, "shop/web": {Listeners: []string{"http"}}}
		a.addUnbound(results)
		want := []translate.Problem{{Reason: "PortUnavailable", Message: "a port is not served on n2: port taken"}}
		if passes != 1 || !slices.Equal(results["shop/git"].Problems, want) || len(results["shop/web"].Problems) > 0 {
			t.Errorf("after %d passes, the problems are %v and %v", passes, results["shop/git"].Problems, results["shop/web"].Problems)
		}
	})
}
