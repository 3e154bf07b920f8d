package cache

import (
	"math"
	"testing"

	"github.com/pharos-lb/pharos/proxy/budget"
)

func TestTheSharedStoreFollowsTheMemoryLimit(t *testing.T) {
	st := Shared()
	defer st.Fit(math.MaxInt64)
	defer budget.Memory.Bound(budget.Bounds{})
	for _, usable := range []int64{100 << 20, 40 << 30, 1 << 30} {
		budget.Memory.Bound(budget.Bounds{Limit: usable, Usable: usable})
		if st.Fit(math.MaxInt64); st.most != usable/4 {
			t.Errorf("with %d usable bytes, the store may have %d", usable, st.most)
		}
	}
}
