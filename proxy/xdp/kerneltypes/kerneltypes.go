// Package kerneltypes shares the kernel's description of its types (BTF) among the programs that a process loads.
//
// To read that description takes about as long as the kernel needs to verify a program.
package kerneltypes

import (
	"sync"
	"time"

	"github.com/cilium/ebpf/btf"
)

// keepFor is how long the types stay in memory after their last use. A node loads its programs one after the other when
// it starts. Soon after that, its clients connect, and the types would double the objects that each garbage collection visits.
const keepFor = time.Second

var shared holder

// Cache returns the cache for ebpf.CollectionOptions.
func Cache() *btf.Cache { return shared.get() }

// holder keeps a cache until nobody has asked for it for keepFor.
type holder struct {
	mu    sync.Mutex
	cache *btf.Cache
	timer *time.Timer
}

func (h *holder) get() *btf.Cache {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.cache == nil {
		h.cache, h.timer = btf.NewCache(), time.AfterFunc(keepFor, h.drop)
	}
	h.timer.Reset(keepFor)
	return h.cache
}

func (h *holder) drop() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.cache = nil
}
