package runner

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/pharos-lb/pharos/lab/drill/mix/judge"
	"github.com/pharos-lb/pharos/lab/wait"
)

const (
	heldPerListener = 16 // for each site: so many that each of three nodes and servers almost always has one
	// veterans is the number of a listener's oldest connections that their clients never close.
	veterans = 6
	// freshPerStep is the least number of connections that a listener gets after each step.
	freshPerStep = 3
	// arrivalsKept is the number of connections of a step that stay open. Later ones are short.
	arrivalsKept = 32
	arriveEvery  = 15 * time.Millisecond
)

// clientPool is all clients of a lab.
type clientPool struct {
	listeners []judge.Listener
	held      int // connections of each listener
	dial      func(context.Context, judge.Listener) *client
	talking   sync.WaitGroup

	mu       sync.Mutex
	clients  []*client // the oldest first
	finished []*client // those that forget has dropped lately
	opened   map[judge.Listener]int
}

// open adds a connection. Every second one keeps sending until ctx ends, so that packets meet
// each intermediate state. The others are idle during a step, and so unknown to a node that
// takes over.
func (w *clientPool) open(ctx context.Context, l judge.Listener) *client {
	c := w.dial(ctx, l)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.clients = append(w.clients, c)
	if w.opened[l]++; w.opened[l]%2 == 0 {
		w.talking.Go(func() { c.talk(ctx) })
	}
	return c
}

// where returns the clients whose connections match.
func (w *clientPool) where(match func(judge.Conn) bool) []*client {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(w.clients), func(c *client) bool { return !match(c.view()) })
}

func (w *clientPool) all() []*client { return w.where(func(judge.Conn) bool { return true }) }

// arrive opens one connection after the other until stop is called. stop waits for the last
// one, since a handshake that is given up would leave a half-open flow in the nodes' counts.
func (w *clientPool) arrive(ctx context.Context) (stop func()) {
	return wait.Go(ctx, func(running context.Context) {
		for i := 0; wait.Pause(running, arriveEvery) == nil; i++ {
			if c := w.open(ctx, w.listeners[i%len(w.listeners)]); i >= arrivalsKept {
				c.finish()
			}
		}
	})
}

// replenish opens new connections to each listener, and returns their clients.
func (w *clientPool) replenish(ctx context.Context) []*client {
	before := len(w.all())
	var wg sync.WaitGroup
	for _, l := range w.listeners {
		wg.Go(func() {
			for range max(freshPerStep, w.held-len(w.openTo(l))) {
				if w.open(ctx, l).view().Fate == judge.Refused {
					return
				}
			}
		})
	}
	wg.Wait()
	return w.all()[before:]
}

func (w *clientPool) openTo(l judge.Listener) []*client {
	return w.where(func(c judge.Conn) bool { return c.Listener == l && c.Fate == judge.Open })
}

// surplus returns the clients that should leave. They are the oldest after the veterans, from
// the pairs of node and server that have the most, so that rare paths stay covered.
func (w *clientPool) surplus() []*client {
	var leaving []*client
	for _, l := range w.listeners {
		open := w.openTo(l)
		path := func(c *client) string { return c.view().Node + c.view().Server }
		sharing := map[string]int{}
		for _, c := range open {
			sharing[path(c)]++
		}
		for len(open) > w.held {
			c := slices.MaxFunc(open[veterans:], func(a, b *client) int { return sharing[path(a)] - sharing[path(b)] })
			sharing[path(c)]--
			leaving, open = append(leaving, c), slices.DeleteFunc(open, func(d *client) bool { return d == c })
		}
	}
	return leaving
}

// forget drops the clients whose connections had ended when they were judged, and returns the
// broken ones among them. One that has broken since stays for the next judgement.
func (w *clientPool) forget(clients []*client, judged []judge.Conn) (broken []*client) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.clients = nil
	for i, c := range clients {
		switch judged[i].Fate {
		case judge.Open:
			c.age()
			w.clients = append(w.clients, c)
		case judge.Finished:
			w.finished = append(w.finished, c)
		case judge.Broken:
			broken = append(broken, c)
		}
	}
	return broken
}

// justFinished returns the connections that their clients have closed within judge.EndLag.
func (w *clientPool) justFinished() []judge.Conn {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.finished = slices.DeleteFunc(w.finished, func(c *client) bool { return time.Since(c.ended) > judge.EndLag })
	return views(w.finished)
}

// each calls do for all clients at once, and waits for them.
func each(clients []*client, do func(*client)) {
	var wg sync.WaitGroup
	for _, c := range clients {
		wg.Go(func() { do(c) })
	}
	wg.Wait()
}

func views(clients []*client) []judge.Conn {
	conns := make([]judge.Conn, len(clients))
	for i, c := range clients {
		conns[i] = c.view()
	}
	return conns
}
