package resolve

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"
)

// together is how many hosts of one service are looked up at one time.
const together = 8

// services returns the addresses of the hosts that the SRV records of a name have (RFC 2782). If
// one of the hosts cannot be looked up, there is no answer, since it would look as if its servers
// were gone.
func (s *System) services(ctx context.Context, q Question) Answer {
	answer := s.records(ctx, q)
	hosts := answer.Records
	answer.Records = nil
	var mu sync.Mutex
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(together)
	for _, host := range hosts {
		if host.Host == "" {
			continue // the service is not offered (RFC 2782, Target)
		}
		for _, kind := range []Type{IPv4, IPv6} {
			if kind == IPv4 && q.Family == OnlyIPv6 || kind == IPv6 && q.Family == OnlyIPv4 {
				continue
			}
			group.Go(func() error {
				found := s.records(ctx, Question{Name: host.Host + ".", Type: kind, Servers: q.Servers, Timeout: q.Timeout})
				if found.Err != nil && !found.Missing {
					return found.Err
				}
				mu.Lock()
				defer mu.Unlock()
				for _, r := range found.Records {
					r.Port, r.Weight, r.Priority, r.Host = host.Port, host.Weight, host.Priority, host.Host
					answer.Records = append(answer.Records, r)
				}
				if len(found.Records) > 0 {
					answer.TTL = min(answer.TTL, found.TTL)
				}
				return nil
			})
		}
	}
	if err := group.Wait(); err != nil {
		return Answer{Err: err}
	}
	answer.Records = sorted(answer.Records)
	// The first backup that works gets all traffic. Within one priority, the highest weight therefore comes first.
	slices.SortStableFunc(answer.Records, func(a, b Record) int {
		return cmp.Or(cmp.Compare(a.Priority, b.Priority), cmp.Compare(b.Weight, a.Weight))
	})
	return answer
}
