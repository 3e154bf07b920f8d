package dfa

import (
	"runtime"
	"sync/atomic"
)

// budget limits the memory of many matchers together. Clients choose the texts, and so the states that are made.
// A nil budget has no limit.
type budget struct {
	most int64
	used atomic.Int64
}

// spent reports whether no further states may be made.
func (b *budget) spent() bool { return b != nil && b.used.Load() >= b.most }

// account counts the bytes that one set of states has taken from a budget.
type account struct {
	of    *budget
	bytes atomic.Int64
}

// open returns the account for some states. The budget gets their bytes back when the garbage collector frees them,
// since nothing else knows when the last request has left an old configuration.
func (b *budget) open(s *states) *account {
	if b == nil {
		return nil
	}
	a := &account{of: b}
	runtime.AddCleanup(s, func(a *account) { a.of.used.Add(-a.bytes.Load()) }, a)
	return a
}

func (a *account) add(bytes int) {
	if a != nil {
		a.bytes.Add(int64(bytes))
		a.of.used.Add(int64(bytes))
	}
}
