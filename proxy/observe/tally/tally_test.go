package tally

import (
	"testing"
	"time"
)

func TestATallyCountsBetweenBeginAndEnd(t *testing.T) {
	var tally Tally
	tally.Note(true, time.Second)
	tally.Begin()
	tally.Note(false, 10*time.Millisecond)
	tally.Note(true, 0)
	if got := tally.Counts(); got.Requests != 2 || got.Errors != 1 || len(got.Latency) != 1 || got.Latency[0].Count != 1 {
		t.Errorf("got %+v", got)
	}
	tally.Begin()
	if got := tally.Counts(); got.Requests != 2 || !tally.On() {
		t.Errorf("the start of another owner's trial has left %+v", got)
	}
	tally.End()
	tally.Note(true, time.Second)
	if got := tally.Counts(); got.Requests != 0 || tally.On() {
		t.Errorf("after the end there is %+v", got)
	}
}

func BenchmarkNote(b *testing.B) {
	for _, on := range []bool{false, true} {
		b.Run(map[bool]string{false: "off", true: "on"}[on], func(b *testing.B) {
			var tally Tally
			if on {
				tally.Begin()
			}
			b.ReportAllocs()
			for b.Loop() {
				tally.Note(false, time.Millisecond)
			}
		})
	}
}
