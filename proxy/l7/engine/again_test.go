package engine

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

type turn struct {
	a    *Again[*turn]
	ran  int
	more int
}

func (t *turn) Again() {
	t.ran++
	if t.more > 0 {
		t.more--
		t.a.Add(t, false)
	}
}

func TestAgainIsForTheNextRound(t *testing.T) {
	var a Again[*turn]
	one, two := &turn{a: &a, more: 2}, &turn{a: &a}
	a.Add(one, false)
	a.Add(two, false)
	for round, want := range [][2]int{{1, 1}, {2, 1}, {3, 1}, {3, 1}} {
		a.Run()
		if got := [2]int{one.ran, two.ran}; got != want {
			t.Errorf("after round %d: %v, want %v", round+1, got, want)
		}
	}
	if !a.Empty() {
		t.Error("somebody is left")
	}
}

type turnFunc func()

func (f turnFunc) Again() { f() }

func TestBulkTransfersShareTheLoopWithOtherWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var a Again[turnFunc]
		var order strings.Builder
		for _, name := range "abcdef" {
			var endless turnFunc
			endless = func() {
				order.WriteRune(name)
				time.Sleep(leastForBulk) // This is virtual time.
				a.Add(endless, true)
			}
			a.Add(endless, true)
		}
		for _, round := range []struct {
			name  string
			other time.Duration
			want  string
		}{
			{"the first round", time.Hour, ".a"},
			{"a round without other work", 0, ".b"},
			{"a round with other work", 3 * leastForBulk, ".cde"},
			{"a long round", time.Second, ".fabcde"},
		} {
			order.Reset()
			time.Sleep(round.other)
			a.Add(func() { order.WriteByte('.') }, false)
			if a.Run(); order.String() != round.want || a.Empty() {
				t.Errorf("%s served %q, want %q", round.name, order.String(), round.want)
			}
		}
	})
}
