package loop

import (
	"sync"
	"sync/atomic"
)

// Inbox has the functions that other goroutines post to a loop. All methods
// except Post may be called only by the loop.
type Inbox struct {
	// Wake wakes a loop that is waiting. Post calls it on the posting
	// goroutine, but never after End. Set it before the first Post.
	Wake func()

	asleep  atomic.Bool // Post must call Wake
	waiting atomic.Bool // there are posted functions

	mu     sync.Mutex
	posted []func()
	ended  bool
	waking sync.WaitGroup // calls of Wake, whose descriptor may be closed after End

	spare []func() // Run keeps its emptied list here, so that Post need not allocate.
}

// Post makes the loop call f soon. It returns false if the loop has ended.
func (b *Inbox) Post(f func()) bool {
	b.mu.Lock()
	if b.ended {
		b.mu.Unlock()
		return false
	}
	b.posted = append(b.posted, f)
	b.waiting.Store(true)
	if !b.asleep.Swap(false) {
		b.mu.Unlock()
		return true
	}
	// The kernel may run the loop at once, in place of this thread. It must not find the lock held.
	b.waking.Add(1)
	b.mu.Unlock()
	b.Wake()
	b.waking.Done()
	return true
}

// Sleep must be called before the loop waits. It returns true if the loop must
// not wait because there are posted functions. From then until Awake, Post
// wakes the loop.
func (b *Inbox) Sleep() (stay bool) {
	b.asleep.Store(true)
	return b.waiting.Load()
}

// Awake must be called after the wait.
func (b *Inbox) Awake() { b.asleep.Store(false) }

// Run calls the posted functions. Functions that are posted meanwhile are
// called by the next Run.
func (b *Inbox) Run() {
	if !b.waiting.Load() {
		return
	}
	b.mu.Lock()
	posted := b.posted
	b.posted, b.spare = b.spare, nil
	b.waiting.Store(false)
	b.mu.Unlock()
	for _, f := range posted {
		f()
	}
	clear(posted)
	b.spare = posted[:0]
}

// End makes further calls of Post return false, and calls the functions that
// were posted before, since other goroutines may wait for them.
func (b *Inbox) End() {
	b.mu.Lock()
	b.ended = true
	b.mu.Unlock()
	b.waking.Wait()
	b.Run()
}
