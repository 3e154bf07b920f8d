// Package million measures one node while it holds many idle connections: HTTP, HTTPS, WebSockets and TCP in equal parts.
// It must run in the namespaces that bench.Enter creates. run.sh starts User-mode Linux if this one allows too few descriptors.
package million

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/pharos-lb/pharos/lab/bench"
)

// The defaults of Options.
const (
	DefaultCount = 1_000_000
	// DefaultRest includes a garbage collection, which Go forces every two minutes, and the time after which TCP keepalive
	// gives up on a connection.
	DefaultRest = 6 * time.Minute
)

// baseline is the number of connections with which the figures are compared, unless that is over a tenth of all.
const baseline = 10_000

// Options are the settings of a run.
type Options struct {
	Pharos   string        // the binary under test
	Count    int           // connections; it is rounded down to a multiple of four
	Rest     time.Duration // how long the CPU time at rest is measured, at each of the two sizes
	Progress func(step string)
}

// Validate reports what is wrong with the options.
func (o Options) Validate() (err error) {
	if o.Count < 40 || o.Count > 10_000_000 {
		err = errors.New("the count must be between 40 and 10000000")
	}
	if o.Rest <= 0 {
		err = errors.Join(err, errors.New("the time at rest must be positive"))
	}
	return err
}

// Descriptors is the limit of open files that the run needs. A node gives its clients less than half of the limit, and closes idle
// connections before they have used all of that.
func (o Options) Descriptors() int { return o.Count*5/2 + 1000 }

// Run makes the measurements. Lost connections are no error, but part of the report.
func Run(ctx context.Context, o Options) (*Report, error) {
	if err := bench.Settle(); err != nil {
		return nil, err
	}
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return nil, err
	}
	if have := int(limit.Cur); have < o.Descriptors() {
		return nil, fmt.Errorf("%d connections need %d open files, and the limit is %d: raise it, or run make bench-million", o.Count, o.Descriptors(), have)
	}
	dir, err := os.MkdirTemp("", "pharos-bench-")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	stop, err := serve()
	if err != nil {
		return nil, fmt.Errorf("start the servers: %w", err)
	}
	defer stop()
	n, err := startNode(ctx, o, dir)
	if err != nil {
		return nil, err
	}
	defer n.process.End()
	r := &run{o: o, node: n, clients: newClients(n.roots)}
	defer r.clients.close()
	if err := r.measure(ctx); err != nil {
		return nil, fmt.Errorf("%w; the node's log ends with: %s", err, n.process.Said())
	}
	return &r.report, nil
}

type run struct {
	o       Options
	node    *node
	clients *clients
	report  Report
}

func (r *run) measure(ctx context.Context) error {
	few, all := min(baseline, r.o.Count/10)/len(kinds), r.o.Count/len(kinds)
	for _, k := range kinds {
		r.clients.open(ctx, k, few)
	}
	if err := r.measureHeld(ctx); err != nil {
		return err
	}
	for _, k := range kinds {
		r.o.Progress(fmt.Sprintf("opening %d %s connections", all-few, k.name))
		before, err := r.node.memory()
		if err != nil {
			return err
		}
		r.clients.open(ctx, k, all-few)
		after, err := r.node.memory()
		if err != nil {
			return err
		}
		r.report.Kinds = append(r.report.Kinds, Kind{Name: k.name, Connections: all, Bytes: (after - before) / int64(all-few)})
	}
	if err := r.measureHeld(ctx); err != nil {
		return err
	}
	r.o.Progress("checking each connection")
	for _, k := range kinds {
		r.clients.check(ctx, k)
	}
	r.o.Progress(fmt.Sprintf("upgrading; %d connections have answered", r.clients.count()))
	if err := r.upgrade(ctx); err != nil {
		return err
	}
	r.o.Progress("checking the connections that outlast an upgrade")
	for i, k := range kinds {
		if k.echoes {
			r.clients.check(ctx, k) // These must outlast the upgrade.
		}
		r.report.Kinds[i].Failed, r.report.Kinds[i].Lost = r.clients.failed[k], r.clients.lost[k]
	}
	if err := r.clients.firstError; err != nil {
		r.report.FirstError = err.Error()
	}
	return ctx.Err()
}

// measureHeld adds the figures for the connections that are open now.
func (r *run) measureHeld(ctx context.Context) (err error) {
	h := Held{Connections: r.clients.count()}
	r.o.Progress(fmt.Sprintf("resting for %v with %d connections", r.o.Rest, h.Connections))
	rest, err := r.node.cost(func() error {
		select {
		case <-time.After(r.o.Rest):
		case <-ctx.Done():
		}
		return ctx.Err()
	})
	if err != nil {
		return err
	}
	h.RestCPU = time.Duration(float64(rest.CPU) / rest.Took.Seconds())
	if h.Memory, err = r.node.memory(); err != nil {
		return err
	}
	if h.Median, h.P99, err = r.clients.latency(ctx); err != nil {
		return fmt.Errorf("measure another client's latency: %w", err)
	}
	var errs [3]error
	h.Apply, errs[0] = r.medianCost(func() error { return r.node.apply(ctx) })
	h.Status, errs[1] = r.medianCost(func() error { return r.node.command(ctx, "status") })
	h.Scrape, errs[2] = r.medianCost(func() error { return r.node.scrape(ctx) })
	r.report.Held = append(r.report.Held, h)
	return errors.Join(errs[:]...)
}

func (r *run) medianCost(work func() error) (_ Cost, err error) {
	var costs [3]Cost
	for i := range costs {
		if costs[i], err = r.node.cost(work); err != nil {
			return Cost{}, err
		}
	}
	slices.SortFunc(costs[:], func(a, b Cost) int { return int(a.CPU - b.CPU) })
	return costs[1], nil
}

// upgrade replaces the node's process, and records when the old one closes the HTTP and HTTPS connections.
func (r *run) upgrade(ctx context.Context) error {
	// The old process plans to finish within a third of upgrade_timeout.
	ctx, cancel := context.WithTimeout(ctx, 30*time.Minute)
	defer cancel()
	closes, err := newPoller()
	if err != nil {
		return err
	}
	defer closes.close()
	watched, err := r.clients.watchHTTP(closes)
	if err != nil {
		return err
	}
	start := time.Now()
	upgraded := make(chan error, 1)
	go func() {
		err := r.node.command(ctx, "upgrade")
		if err != nil {
			cancel()
		}
		upgraded <- err
	}()
	for watched > 0 && ctx.Err() == nil {
		closed := len(closes.wait())
		second := int(time.Since(start) / time.Second)
		for len(r.report.Closes) <= second {
			r.report.Closes = append(r.report.Closes, 0)
		}
		r.report.Closes[second] += closed
		watched -= closed
	}
	r.report.NotClosed = watched
	return <-upgraded
}
