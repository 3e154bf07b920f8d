package admission

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/calls"
	"github.com/pharos-lb/pharos/cluster/security"
)

func token(owner string, role security.Role) security.Caller {
	return security.Caller{Operator: true, Token: true, Owner: owner, Role: role}
}

// flood starts calls that work until the test ends, and returns how many work and how many are refused by now.
func flood(t *testing.T, q *Queue, from security.Caller, load calls.Load, n int, work func(context.Context)) (started, refused int) {
	var in, out atomic.Int32
	for range n {
		go func() {
			ctx, leave, err := q.Enter(t.Context(), from, load)
			if err != nil {
				out.Add(1)
				return
			}
			defer leave()
			in.Add(1)
			work(ctx)
			<-ctx.Done()
		}()
	}
	synctest.Wait()
	return int(in.Load()), int(out.Load())
}

func busy(context.Context) {}

func TestOneTenantIsBoundedAndKeepsNobodyWaiting(t *testing.T) {
	for load, most := range working {
		synctest.Test(t, func(t *testing.T) {
			var q Queue
			for _, from := range []security.Caller{token("shop", security.Admin), token("", security.View), token("blog", security.View)} {
				if started, refused := flood(t, &q, from, calls.Load(load), maxOpen+10, busy); started != most || refused < 10 {
					t.Errorf("load %d of %+v: %d calls work, and %d are refused", load, from, started, refused)
				}
			}
			if started, _ := flood(t, &q, token("", security.Admin), calls.Load(load), 2, busy); started != 2 {
				t.Errorf("load %d: %d calls of an admin work", load, started)
			}
		})
	}
}

func TestTheSearchesOfAllOwnersAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q Queue
		all := 0
		for i := range 20 {
			started, _ := flood(t, &q, token(fmt.Sprint("o", i), security.View), calls.Search, 3, busy)
			all += started
		}
		if platform, _ := flood(t, &q, token("", security.View), calls.Search, 1, busy); all != ownersSearches || platform != 1 {
			t.Errorf("%d searches of owners work, and %d of the platform", all, platform)
		}
		if _, _, err := q.Enter(t.Context(), token("late", security.View), calls.Search); status.Code(err) != codes.ResourceExhausted {
			t.Errorf("a search that never gets its turn: %v", err)
		}
	})
}

func TestACallThatWaitsForNewsLetsOthersWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q Queue
		shop := token("shop", security.View)
		follower, leave, _ := q.Enter(t.Context(), shop, calls.Search)
		Pause(follower)
		if started, _ := flood(t, &q, shop, calls.Search, 50, Pause); started != 50 {
			t.Errorf("%d of 50 followers have started", started)
		}
		flood(t, &q, shop, calls.Search, working[calls.Search], busy)
		if err := Resume(follower); status.Code(err) != codes.ResourceExhausted {
			t.Errorf("a follower works beyond the limit: %v", err)
		}
		leave()
	})
}
