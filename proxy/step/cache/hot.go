package cache

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-lb/pharos/proxy/budget"
	"github.com/pharos-lb/pharos/proxy/pagecache"
)

const (
	// A body is hot when it is asked for hotSends times within hotWindow. Its copy costs about as much as three sends.
	hotSends  = 16
	hotWindow = time.Second
	// hotFor is how long a copy is kept. A body that is still hot then gets another.
	hotFor = 5 * time.Second
	// All copies together have at most maxHot descriptors, and 1/hotShare of the store's limit in addition to it.
	maxHot   = 64
	hotShare = 16
)

// hotCopy is a copy of a popular body in a file in memory, which the kernel sends without copying it again. Sockets refer
// to its pages until the client has them, which would not be safe with memory that the garbage collector reuses.
type hotCopy struct {
	store *Store
	file  atomic.Pointer[pagecache.File]

	mu    sync.Mutex
	since time.Time // the start of the window
	sends int       // in the window
	busy  bool      // The copy is being made, exists, or has failed lately.
}

// hotUsage is what the copies of a store take.
type hotUsage struct {
	files int
	bytes int64
}

// of returns the copy of b, or nil. It starts making one if b has become hot.
func (h *hotCopy) of(b *body) *pagecache.File {
	if f := h.file.Load(); f != nil {
		return f
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if now := time.Now(); now.Sub(h.since) > hotWindow {
		h.since, h.sends = now, 0
	}
	if h.sends++; h.sends == hotSends && !h.busy && h.store.addHot(1, b.length) {
		h.busy = true
		go h.create(b)
	}
	return nil
}

// create makes the copy, and has it dropped after hotFor. Responses that still use it continue from the body.
func (h *hotCopy) create(b *body) {
	if f, err := pagecache.InMemory(b.chunks); err == nil {
		if budget.Descriptors.Spares(int(f.Fd())) {
			budget.Descriptors.AddFiles(1)
			h.file.Store(f)
		} else {
			_ = f.Close()
		}
	}
	length := b.length // The timer must not keep an evicted body in memory.
	time.AfterFunc(hotFor, func() {
		if f := h.file.Swap(nil); f != nil {
			_ = f.Close()
			budget.Descriptors.AddFiles(-1)
		}
		h.store.addHot(-1, -length)
		h.mu.Lock()
		defer h.mu.Unlock()
		h.busy = false
	})
}

// addHot counts copies, or reports false if there is no room for more.
func (st *Store) addHot(files int, bytes int64) bool {
	st.mu.Lock()
	defer st.mu.Unlock()
	sum := hotUsage{st.hot.files + files, st.hot.bytes + bytes}
	if files > 0 && (sum.files > maxHot || sum.bytes > st.most/hotShare) {
		return false
	}
	st.hot = sum
	return true
}
