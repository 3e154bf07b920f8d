package reconcile

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-lb/pharos/node/announce"
	"github.com/pharos-lb/pharos/node/nodetest"
)

// slowSteering never learns of the other nodes.
type slowSteering struct{}

func (slowSteering) Ready() bool              { return false }
func (slowSteering) Whole() bool              { return false }
func (slowSteering) Changes() <-chan struct{} { return nil }

func TestANewProcessWaitsForSteeringOnlyBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := reconcilerFor(t, newFakes(), false)
		if err := r.do(t.Context(), func(context.Context) { r.steering = slowSteering{} }); err != nil {
			t.Fatal(err)
		}
		r.Offer(nodetest.OneVIP(1, "a"))
		synctest.Wait()
		if got := announce.Codes(r.View().Gates["a"].Reasons); !slices.Equal(got, []announce.ReasonCode{announce.ReasonSteering}) {
			t.Errorf("the gate is closed for %v, want only steering", got)
		}
		time.Sleep(4 * time.Second)
		synctest.Wait()
		if g := r.View().Gates["a"]; !g.Open {
			t.Errorf("the gate is still closed: %v", g.Reasons)
		}
	})
}
