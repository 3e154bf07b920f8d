package walk

import (
	"context"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/loop/inmem"
)

type element struct{ index, visits int }

func listOf(n int) (list []*element) {
	for i := range n {
		list = append(list, &element{index: i})
	}
	return list
}

func remove(list *[]*element, e *element) {
	last := (*list)[len(*list)-1]
	(*list)[e.index], last.index = last, e.index
	*list = (*list)[:len(*list)-1]
}

func TestALongListIsVisitedInSeveralRoundsWhileItChanges(t *testing.T) {
	l, list := inmem.New(), listOf(10*batch)
	visits, done := 0, false
	Each(l, &list, func(e *element) {
		e.visits++
		if visits++; visits%3 == 0 {
			remove(&list, list[visits*7%len(list)])
		}
	}, func() { done = true })
	if visits != batch || done {
		t.Fatalf("the first round has visited %d elements, want %d", visits, batch)
	}
	l.Run()
	for _, e := range list {
		if e.visits == 0 || !done {
			t.Fatalf("element %d was not visited; done: %v", e.index, done)
		}
	}
}

func TestClosesAreSpreadWithinTheDeadline(t *testing.T) {
	for name, c := range map[string]struct {
		connections int
		left, want  time.Duration
	}{
		"few are closed at once":    {atOnce, time.Hour, 0},
		"a distant deadline":        {21000, time.Hour, 10 * time.Second},
		"no deadline":               {21000, 0, 10 * time.Second},
		"a near deadline":           {300000, 9 * time.Second, 2900 * time.Millisecond},
		"a deadline that is passed": {300000, -time.Second, 0},
	} {
		t.Run(name, func(t *testing.T) {
			l, list := inmem.New(), listOf(c.connections)
			var p Pace
			p.Plan(len(list), 1, c.left)
			for {
				Paced(l, &p, &list, func(e *element) bool { remove(&list, e); return true })
				if l.Run(); len(list) == 0 || l.Now() > time.Minute {
					break
				}
				l.Advance(loop.Tick)
			}
			if got := l.Now(); got < c.want || got > c.want+2*loop.Tick || p.Walking() {
				t.Errorf("closing took %v, want %v; still walking: %v", got, c.want, p.Walking())
			}
		})
	}
}

func TestATaperClosesAsLateAsItsRateAllows(t *testing.T) {
	for name, c := range map[string]struct {
		connections, leave int // leave end by themselves
		left, first        time.Duration
	}{
		"few stay until the deadline": {atOnce, 0, time.Minute, time.Minute},
		"a distant deadline":          {21000, 0, time.Minute, 50 * time.Second},
		"a near deadline":             {301000, 0, 9 * time.Second, 6 * time.Second},
		"some end by themselves":      {21000, 10000, time.Minute, 55 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			l, list, first := inmem.New(), listOf(c.connections), c.left
			Taper(t.Context(), l, &list, 1, c.left, func(e *element) { first = min(first, l.Now()); remove(&list, e) })
			list = list[:len(list)-c.leave]
			for l.Run(); l.Now() < c.left; l.Run() {
				l.Advance(loop.Tick)
			}
			if first < c.first || first > c.first+2*loop.Tick || len(list) != atOnce {
				t.Errorf("the first has closed after %v, want %v; %d are left, want %d", first, c.first, len(list), atOnce)
			}
		})
	}
}

// After a drain, the list gets new connections.
func TestATaperStopsWithItsContext(t *testing.T) {
	l, list := inmem.New(), listOf(5*atOnce)
	ctx, cancel := context.WithCancel(t.Context())
	Taper(ctx, l, &list, 1, time.Minute, func(*element) { t.Fatal("an element was visited") })
	cancel()
	l.Advance(2 * time.Minute)
	l.Run()
}
