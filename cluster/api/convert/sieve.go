package convert

import (
	"slices"
	"strings"
)

// Sieve skips the rules of a long list that cannot apply to a request. A converter follows the requests of each rule
// through all later rules, so without it the work would grow with the square of their number.
type Sieve[T any] struct {
	// KeysOf returns the keys of which a request needs one for a rule to apply. It returns nil if the rule may apply to any request.
	KeysOf func(T) []string

	lists map[*T]*sieved // The key is the last element, which a list shares with its tails.
}

// sieved has the rules of one list by their distance from its end, in rising order. The last rule has the distance 1.
type sieved struct {
	length int
	forAll []int
	byKey  map[string][]int
}

// Skip returns how many rules at the beginning of a list cannot apply to a request with these keys, and how many keys of
// rules it had to read for that. The list must not change between two calls.
func (s *Sieve[T]) Skip(rules []T, keys []string) (skip, read int) {
	if len(rules) == 0 {
		return 0, 0
	}
	last := &rules[len(rules)-1]
	list := s.lists[last]
	if list == nil {
		if s.lists == nil {
			s.lists = map[*T]*sieved{}
		}
		list = &sieved{byKey: map[string][]int{}}
		s.lists[last] = list
	}
	for list.length < len(rules) {
		list.length++
		needed := s.KeysOf(rules[len(rules)-list.length])
		read += max(1, len(needed))
		if needed == nil {
			list.forAll = append(list.forAll, list.length)
		}
		for _, key := range needed {
			list.byKey[key] = append(list.byKey[key], list.length)
		}
	}
	next := greatestUpTo(list.forAll, len(rules))
	for _, key := range keys {
		next = max(next, greatestUpTo(list.byKey[key], len(rules)))
	}
	return len(rules) - next, read
}

// greatestUpTo returns the greatest of some sorted numbers that is not above a limit, or 0.
func greatestUpTo(sorted []int, limit int) int {
	if i, _ := slices.BinarySearch(sorted, limit+1); i > 0 {
		return sorted[i-1]
	}
	return 0
}

// KeysOfPrefix returns the keys of a rule for the texts that begin with a prefix, in any letter case.
func KeysOfPrefix(prefix string) []string {
	prefix = strings.ToLower(prefix)
	return append(beginnings("more after ", prefix), "needs "+prefix)
}

// KeysOfText returns the keys of a text of which the beginning is known. It shares a key with a prefix if one of the two
// begins with the other.
func KeysOfText(beginning string) []string {
	beginning = strings.ToLower(beginning)
	return append(beginnings("needs ", beginning), "needs "+beginning, "more after "+beginning)
}

// beginnings returns each shorter beginning of a text, behind a mark.
func beginnings(mark, text string) []string {
	all, marked := make([]string, len(text), len(text)+2), mark+text
	for n := range all {
		all[n] = marked[:len(mark)+n]
	}
	return all
}
