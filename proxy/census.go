package proxy

import (
	"context"

	"github.com/pharos-lb/pharos/proxy/observe/census"
)

// Connections lists the open connections and flows of clients. It answers one query at a time, which limits the share of the
// event loops' time that queries can take. It fails only if ctx ends.
func (p *Proxy) Connections(ctx context.Context, q census.Query) (census.Result, error) {
	f := &p.forwarders
	if !f.running() {
		return census.Result{}, nil
	}
	var mark census.Mark
	select {
	case mark = <-p.censusMark:
	case <-ctx.Done():
		return census.Result{}, ctx.Err()
	}
	done := make(chan census.Result, 1)
	go func() { // The caller must not hang with a loop that does. This ends when the loops have answered or ended.
		defer func() { p.censusMark <- mark.Next() }()
		r := f.http.Connections(q, mark)
		r.Merge(f.tcp.Connections(q, mark), q.Limit)
		r.Merge(f.udp.Connections(q, mark), q.Limit)
		r.Opening += int(f.undecided.Load())
		done <- r
	}()
	select {
	case r := <-done:
		return r, nil
	case <-ctx.Done():
		return census.Result{}, ctx.Err()
	}
}
