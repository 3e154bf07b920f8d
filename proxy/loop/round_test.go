package loop

import (
	"bytes"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

// In any order of posts and sleeps, a loop that waits is woken and runs each
// function once.
func TestInboxWakesWhoSleeps(t *testing.T) {
	const posters, each = 4, 2000
	var b Inbox
	wakes := make(chan struct{}, 1)
	b.Wake = func() {
		select {
		case wakes <- struct{}{}:
		default:
		}
	}
	ran := 0
	var group sync.WaitGroup
	for range posters {
		group.Go(func() {
			for range each {
				if !b.Post(func() { ran++ }) {
					t.Error("refused before the end")
				}
			}
		})
	}
	for ran < posters*each {
		if !b.Sleep() {
			<-wakes
		}
		b.Awake()
		b.Run()
	}
	group.Wait()
	if ran != posters*each {
		t.Errorf("ran %d, want %d", ran, posters*each)
	}
}

func TestInboxKeepsTheOrderAndItsLists(t *testing.T) {
	var b Inbox
	ran := make([]byte, 0, 3)
	first, second := func() { ran = append(ran, 'a') }, func() { ran = append(ran, 'b') }
	again := func() { b.Post(second); b.Post(first) } // These must not overwrite what the present call of Run still has to do.
	allocations := testing.AllocsPerRun(100, func() {
		ran = ran[:0]
		b.Post(again)
		b.Post(first)
		b.Run()
		b.Run()
	})
	if string(ran) != "aba" || allocations != 0 {
		t.Errorf("the order is %q with %v allocations, want aba without any", ran, allocations)
	}
}

func TestInboxEnd(t *testing.T) {
	woken := 0
	b := Inbox{Wake: func() { woken++ }}
	ran := 0
	b.Post(func() {
		ran++
		b.Post(func() { ran += 100 }) // runs in the next call of Run
	})
	b.Run()
	if ran != 1 {
		t.Errorf("ran %d, want 1: the second one is for the next round", ran)
	}
	b.End()
	if ran != 101 {
		t.Errorf("ran %d, want 101: what was posted before the end runs", ran)
	}
	b.Sleep()
	if b.Post(func() {}) || woken != 0 {
		t.Errorf("after the end a post is taken, or %d wake", woken)
	}
}

type noting struct {
	Handler
	closed func(error)
}

func (n noting) Closed(err error) { n.closed(err) }

func TestFailuresAreToldOnce(t *testing.T) {
	var f Failures
	var told []string
	one, two := errors.New("one"), errors.New("two")
	f.Add(noting{closed: func(err error) {
		told = append(told, err.Error())
		f.Add(noting{closed: func(err error) { told = append(told, err.Error()) }}, two)
	}}, one)
	if f.Empty() {
		t.Error("it is empty with one in it")
	}
	f.Tell()
	f.Tell()
	if !slices.Equal(told, []string{"one", "two"}) || !f.Empty() {
		t.Errorf("told %v", told)
	}
}

func TestSparesAreBounded(t *testing.T) {
	var s Spares
	s.Give(nil)
	s.Give(make([]byte, 0, spareLimit+1))
	if len(s.list) != 0 {
		t.Errorf("%d kept, want none: nil, or too large", len(s.list))
	}
	for range spareMost + 10 {
		s.Give(make([]byte, 1, spareSize))
	}
	if len(s.list) != spareMost {
		t.Errorf("%d kept, want %d", len(s.list), spareMost)
	}
	if b := s.Take(); len(b) != 0 || cap(b) != spareSize {
		t.Errorf("took one of %d of %d bytes", len(b), cap(b))
	}
}

//test:allocs
func TestPendingDataNeedsFewAllocations(t *testing.T) {
	var s Spares
	for _, c := range []struct{ size, pieces, most int }{{ReadSize, 1, 1}, {spareSize, 16, 4}} {
		piece := bytes.Repeat([]byte("x"), c.size)
		var pending []byte
		n := testing.AllocsPerRun(10, func() {
			pending = nil
			for range c.pieces {
				pending = s.Append(pending, piece)
			}
		})
		if int(n) > c.most || !bytes.Equal(pending, bytes.Repeat(piece, c.pieces)) {
			t.Errorf("%+v: %v allocations give %d bytes", c, n, len(pending))
		}
	}
}

// The kernel often runs the woken loop in place of the thread that wakes it. The loop then found the inbox locked, and slept again.
func TestAWokenLoopDoesNotWaitForItsWakerUntilItEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		resume := make(chan struct{})
		b := Inbox{Wake: func() { <-resume }}
		b.Sleep()
		go b.Post(func() {})
		synctest.Wait()
		if !b.mu.TryLock() {
			close(resume)
			t.Fatal("the inbox is locked during Wake")
		}
		b.mu.Unlock()
		var ended atomic.Bool
		go func() { b.End(); ended.Store(true) }()
		if synctest.Wait(); ended.Load() {
			t.Error("End has returned during Wake, whose descriptor may be closed now")
		}
		close(resume)
	})
}
