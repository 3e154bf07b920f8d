package shed

import "sync/atomic"

// ledger has a number for each of a few thousand keys. It is for news of the clients that are near
// a limit, not for all of them: a key that finds no place is left out. All methods are safe for
// concurrent use, and none locks. If two callers enter a new key at the same time, it may have two
// places, or a place may get a number that belongs to its previous key. Both cost a few tokens of
// one client.
type ledger struct {
	places [ledgerSize]place
	lost   atomic.Bool // a key has found no place
}

type place struct {
	key    atomic.Uint64 // 0: free
	number atomic.Int64
}

const (
	ledgerSize = 4096
	ledgerNear = 8 // places in which a key may be
)

// at returns the place of key. If it has none, at returns a new one, or nil if enter is
// false or all are taken.
func (l *ledger) at(key uint64, enter bool) *place {
	key = max(key, 1)
	for range 2 {
		var free *place
		for i := range uint64(ledgerNear) {
			p := &l.places[(key+i)%ledgerSize]
			switch p.key.Load() {
			case key:
				return p
			case 0:
				if free == nil {
					free = p
				}
			}
		}
		if !enter || free == nil {
			break
		}
		if free.key.CompareAndSwap(0, key) {
			return free
		}
	}
	if enter {
		l.lost.Store(true)
	}
	return nil
}

func (l *ledger) add(key uint64, n int64) {
	if p := l.at(key, true); p != nil {
		p.number.Add(n)
	}
}

func (l *ledger) set(key uint64, n int64) {
	if p := l.at(key, n != 0); p != nil {
		p.number.Store(n)
		if n == 0 {
			p.key.Store(0)
		}
	}
}

func (l *ledger) get(key uint64) int64 {
	if p := l.at(key, false); p != nil {
		return p.number.Load()
	}
	return 0
}

// empty passes all numbers to f and sets them to 0. A place becomes free when it is found to
// be 0 already.
func (l *ledger) empty(f func(key uint64, n int64)) {
	for i := range l.places {
		p := &l.places[i]
		key := p.key.Load()
		if key == 0 {
			continue
		}
		if n := p.number.Swap(0); n != 0 {
			f(key, n)
		} else {
			p.key.Store(0)
		}
	}
}
