package dfa

import (
	"runtime"
	"sync"
	"weak"
)

// inUse finds the Regexps of the process by their expressions. It does not keep them alive.
var inUse = struct {
	sync.Mutex
	all map[string]weak.Pointer[Regexp]
}{all: map[string]weak.Pointer[Regexp]{}}

// Compile is like [regexp.Compile]. While a Regexp is in use, it returns that one for the same expression. So many
// hosts share one automaton, and a change of the configuration does not discard it.
func Compile(expression string) (*Regexp, error) {
	inUse.Lock()
	r := inUse.all[expression].Value()
	inUse.Unlock()
	if r != nil {
		return r, nil
	}
	r, err := newRegexp(expression)
	if err != nil {
		return nil, err
	}
	runtime.AddCleanup(r, forget, expression)
	inUse.Lock()
	defer inUse.Unlock()
	inUse.all[expression] = weak.Make(r)
	return r, nil
}

// MustCompile is like Compile, for an expression that is known to be valid.
func MustCompile(expression string) *Regexp {
	r, err := Compile(expression)
	if err != nil {
		panic(err)
	}
	return r
}

// forget removes an expression whose Regexp has gone, unless it has got a new one.
func forget(expression string) {
	inUse.Lock()
	defer inUse.Unlock()
	if inUse.all[expression].Value() == nil {
		delete(inUse.all, expression)
	}
}
