package waf

import (
	"cmp"
	"container/list"
	"slices"
)

// recency keeps the latest values of all owners. The owner who has the most makes room, so that an attack on one owner
// does not evict the values of another.
type recency[T any] struct {
	limit, count int
	clock        uint64
	byOwner      map[string]*list.List // Each holds *stamped[T] values, the latest first.
}

type stamped[T any] struct {
	value T
	at    uint64 // by recency.clock
}

func newRecency[T any](limit int) recency[T] {
	return recency[T]{limit: limit, byOwner: map[string]*list.List{}}
}

// add adds a value, and returns its place, and the value that it has evicted, if any.
func (r *recency[T]) add(owner string, value T) (place *list.Element, evicted *T) {
	if r.count == r.limit {
		evicted = r.evict(owner)
	}
	if r.byOwner[owner] == nil {
		r.byOwner[owner] = list.New()
	}
	r.count++
	r.clock++
	return r.byOwner[owner].PushFront(&stamped[T]{value, r.clock}), evicted
}

// evict removes the oldest value of the owner who has the most. Usually that is the likely one.
func (r *recency[T]) evict(likely string) *T {
	owner, most := likely, r.byOwner[likely]
	if most == nil || most.Len() <= r.limit/2 {
		for name, values := range r.byOwner {
			if most == nil || values.Len() > most.Len() {
				owner, most = name, values
			}
		}
	}
	oldest := most.Remove(most.Back()).(*stamped[T])
	if most.Len() == 0 {
		delete(r.byOwner, owner)
	}
	r.count--
	return &oldest.value
}

// touch makes the value at a place the latest, and returns it.
func (r *recency[T]) touch(owner string, place *list.Element) *T {
	r.byOwner[owner].MoveToFront(place)
	r.clock++
	one := place.Value.(*stamped[T])
	one.at = r.clock
	return &one.value
}

// all returns the values, the latest first.
func (r *recency[T]) all() []T {
	found := make([]*stamped[T], 0, r.count)
	for _, values := range r.byOwner {
		for at := values.Front(); at != nil; at = at.Next() {
			found = append(found, at.Value.(*stamped[T]))
		}
	}
	slices.SortFunc(found, func(a, b *stamped[T]) int { return cmp.Compare(b.at, a.at) })
	values := make([]T, len(found))
	for i, one := range found {
		values[i] = one.value
	}
	return values
}
