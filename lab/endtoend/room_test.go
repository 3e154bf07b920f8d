package endtoend

import (
	"testing"
	"time"
)

// fullAt is the share of the processors that labs may take on average. The rest is for their busy moments.
const fullAt = 0.8

// room decides how many labs run side by side. Other work on the machine counts as work of the labs, so a busy machine
// runs them one at a time.
type room struct {
	processors int
	most       int // the most labs at a time; 0: no limit

	running, patients int
	busy, labTime     time.Duration // the processors' work while labs ran, and the sum of the times for which each ran
	lately            float64       // share of the processors that was busy at the last reading
}

// note records that the processors have worked for so long within a period.
func (r *room) note(busy, period time.Duration) {
	if r.running > 0 {
		r.busy += busy
		r.labTime += period * time.Duration(r.running)
	}
	r.lately = float64(busy) / float64(period) / float64(r.processors)
}

// fit returns how many labs fit if each takes what a lab has taken so far.
func (r *room) fit() int {
	if r.busy == 0 {
		return 1
	}
	// Labs also meet at locks of the kernel, so idle processors alone do not make room for any number of them.
	return max(1, min(int(fullAt*float64(r.processors)*float64(r.labTime)/float64(r.busy)), 2*r.processors))
}

// enter counts another lab as running, unless it has to wait.
func (r *room) enter(patient bool) bool {
	switch {
	case r.most > 0 && r.running >= r.most:
		return false
	case r.running == 0, patient && r.running == 1 && r.patients == 1:
	case r.running >= r.fit(), r.lately > fullAt:
		return false
	}
	r.running++
	if patient {
		r.patients++
	}
	return true
}

// leave counts a lab as ended.
func (r *room) leave(patient bool) {
	r.running--
	if patient {
		r.patients--
	}
}

func TestLabsRunSideBySideWhileThereIsRoom(t *testing.T) {
	for _, tt := range []struct {
		name        string
		room        room
		each, other float64 // processors that a lab takes, and that other work takes
		patient     bool
		want        int
	}{
		{name: "fast processors", room: room{processors: 2}, each: 0.5, want: 3},
		{name: "slow processors", room: room{processors: 2}, each: 0.9, want: 1},
		{name: "patient labs on slow processors", room: room{processors: 2}, each: 0.9, patient: true, want: 2},
		{name: "a busy machine", room: room{processors: 2}, each: 0.4, other: 1, want: 1},
		{name: "labs that take next to nothing", room: room{processors: 2}, each: 0.01, want: 4},
		{name: "many processors", room: room{processors: 8}, each: 0.5, want: 12},
		{name: "a limit", room: room{processors: 8, most: 2}, each: 0.5, want: 2},
		{name: "a limit for patient labs", room: room{processors: 8, most: 1}, each: 0.5, patient: true, want: 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := tt.room
			for range 50 {
				r.enter(tt.patient)
				r.note(time.Duration((float64(r.running)*tt.each+tt.other)*float64(time.Second)), time.Second)
			}
			if r.running != tt.want {
				t.Errorf("%d labs run, want %d", r.running, tt.want)
			}
		})
	}
	t.Run("no lab begins in a busy moment", func(t *testing.T) {
		r := room{processors: 2}
		r.enter(false)
		r.note(10*time.Second, 100*time.Second)
		r.note(2*time.Second, time.Second)
		if r.enter(false) {
			t.Error("a lab has begun while both processors were busy")
		}
		if r.note(0, time.Second); !r.enter(false) {
			t.Error("no lab has begun when the processors were idle again")
		}
	})
}
