package dfa

import (
	"runtime"
	"testing"
	"time"
)

func TestAnExpressionIsSharedWhileItIsInUse(t *testing.T) {
	const expression = "shared|for a while"
	first := MustCompile(expression)
	runtime.GC()
	forget(expression) // The cleanup of an earlier Regexp may come late.
	if MustCompile(expression) != first {
		t.Fatal("the expression was compiled twice")
	}
	for end := time.Now().Add(time.Minute); time.Now().Before(end); runtime.GC() {
		inUse.Lock()
		_, kept := inUse.all[expression]
		inUse.Unlock()
		if !kept {
			return
		}
	}
	t.Error("the expression is kept though nothing uses it")
}
