package cache

import (
	"fmt"
	"testing"
)

// Asking what the cache would do changes neither what it has nor what it counts.
func TestARehearsalLeavesNoTrace(t *testing.T) {
	s := newStep()
	respond(t, s.Request(asks(t, "GET /a")), "200 OK", "Cache-Control: max-age=60")
	state := func() string { return fmt.Sprintf("%+v %d %d", s.Store.Usage(), len(s.Store.pages), s.Store.size) }
	before := state()
	for range 3 {
		if result, note := s.Rehearse(asks(t, "GET /a")); result.Content == nil || note != "it has the response" {
			t.Errorf("a stored response: %q", note)
		}
		if result, note := s.Rehearse(asks(t, "GET /b")); result.Content != nil || result.Ender != nil || note != "it does not have the response" {
			t.Errorf("another one: %q", note)
		}
	}
	if after := state(); after != before {
		t.Errorf("the store was %s, and is %s", before, after)
	}
}
