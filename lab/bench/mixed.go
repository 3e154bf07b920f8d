package bench

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"
)

// mixed is a load of large transfers, beside which a few clients send small requests. Its units are the transfers, and its
// latency is that of the small requests.
type mixed struct{ large, small load }

func (m mixed) run(ctx context.Context, b *box, cores string, d time.Duration) (Sample, error) {
	var small Sample
	var smallErr error
	var group sync.WaitGroup
	group.Go(func() { small, smallErr = m.small.run(ctx, b, cores, d) })
	s, err := m.large.run(ctx, b, cores, d)
	group.Wait()
	s.P50, s.P99, s.Failed, s.Why = small.P50, small.P99, s.Failed+small.Failed, cmp.Or(s.Why, small.Why)
	return s, errors.Join(err, smallErr)
}
