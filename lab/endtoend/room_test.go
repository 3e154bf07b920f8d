package endtoend

import (
	"slices"
	"testing"
	"time"
)

// fullAt is the share of the processors that labs may take on average. The rest is for their busy moments. With 0.9, the
// drill "cascade" failed under "make test-under-load".
const fullAt = 0.8

// kind is what the room knows about a lab.
type kind struct {
	patient bool
	light   bool // The lab takes at most half as much processor time as a usual one.
	heavy   bool // The work keeps the processors busy.
}

// usualShares is how many shares of the room a lab takes, unless it is light. Then it takes one.
const usualShares = 2

func (k kind) shares() int {
	if k.light {
		return 1
	}
	return usualShares
}

// room decides how many labs run side by side. Other work on the machine counts as work of the labs, so a busy machine
// runs them one at a time.
type room struct {
	processors int
	most       int // the most labs at a time; 0: no limit

	running, patients, lights int           // These do not count heavy work.
	heavy, wasHeavy           bool          // Heavy work runs, or has ended since the last reading.
	busy, shareTime           time.Duration // the processors' work while labs ran, and the sum of the times for which each share was taken
	lately                    float64       // part of the processors that was busy at the last reading
}

// empty reports whether nothing runs.
func (r *room) empty() bool { return r.running == 0 && !r.heavy }

// note records that the processors have worked for so long within a period.
func (r *room) note(busy, period time.Duration) {
	if r.running > 0 && !r.heavy && !r.wasHeavy {
		r.busy += busy
		r.shareTime += period * time.Duration(r.shares())
	}
	r.wasHeavy = false
	r.lately = float64(busy) / float64(period) / float64(r.processors)
}

// fit returns how many shares fit if each takes what a share has taken so far.
func (r *room) fit() int {
	if r.busy == 0 {
		return 0
	}
	return int(fullAt * float64(r.processors) * float64(r.shareTime) / float64(r.busy))
}

// shares returns how many shares the running labs take.
func (r *room) shares() int { return (r.running-r.lights)*usualShares + r.lights }

// fullOfUsual reports whether no further usual lab would fit, even if all light ones ended.
func (r *room) fullOfUsual() bool {
	usual := r.running - r.lights
	return usual > 0 && (usual+1)*usualShares > r.fit()
}

// enter counts another lab as running, unless it has to wait.
func (r *room) enter(k kind) bool {
	switch {
	case r.empty():
	case r.most > 0 && r.running >= r.most, r.most > 0 && r.heavy && r.running+1 >= r.most:
		return false
	case k.heavy:
		if r.heavy || r.running > r.patients || r.shares() > usualShares {
			return false
		}
	case r.heavy:
		if !k.patient || r.shares()+k.shares() > usualShares {
			return false
		}
	case k.patient && r.running == 1 && r.patients == 1:
	case r.shares()+k.shares() > r.fit(), r.lately > fullAt:
		return false
	case r.shares()+k.shares() > 2*usualShares*r.processors:
		// Labs also meet at locks of the kernel, so idle processors alone do not make room for any number of them.
		return false
	}
	if k.heavy {
		r.heavy = true
		return true
	}
	r.running++
	if k.light {
		r.lights++
	}
	if k.patient {
		r.patients++
	}
	return true
}

// leave counts a lab as ended.
func (r *room) leave(k kind) {
	if k.heavy {
		r.heavy, r.wasHeavy = false, true
		return
	}
	r.running--
	if k.light {
		r.lights--
	}
	if k.patient {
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
				r.enter(kind{patient: tt.patient})
				r.note(time.Duration((float64(r.running)*tt.each+tt.other)*float64(time.Second)), time.Second)
			}
			if r.running != tt.want {
				t.Errorf("%d labs run, want %d", r.running, tt.want)
			}
		})
	}
	t.Run("light labs fill the rest", func(t *testing.T) {
		r := room{processors: 2}
		r.enter(kind{})
		r.note(600*time.Millisecond, time.Second)
		// Two usual labs and a light one take 1.5 of the 1.6 processors that labs may have.
		got := []bool{r.enter(kind{}), r.enter(kind{}), r.enter(kind{light: true}), r.enter(kind{light: true})}
		if want := []bool{true, false, true, false}; !slices.Equal(got, want) {
			t.Errorf("a usual lab, another one, a light one and another one have begun: %v, want %v", got, want)
		}
		if r.leave(kind{light: true}); r.enter(kind{}) {
			t.Error("a usual lab has taken the place of a light one")
		}
		if !r.fullOfUsual() {
			t.Error("the room waits for a third usual lab")
		}
		r.leave(kind{})
		r.enter(kind{light: true})
		r.enter(kind{light: true})
		if r.lights != 2 || r.fullOfUsual() {
			t.Errorf("%d light labs run, and more may take the room of the second usual lab: %v", r.lights, r.fullOfUsual())
		}
	})
	t.Run("only patient labs run beside heavy work", func(t *testing.T) {
		r := room{processors: 8}
		heavy, waits := kind{heavy: true}, kind{patient: true, light: true}
		got := []bool{r.enter(heavy), r.enter(heavy), r.enter(kind{light: true}), r.enter(waits), r.enter(waits), r.enter(waits)}
		if want := []bool{true, false, false, true, true, false}; !slices.Equal(got, want) {
			t.Errorf("heavy work, more of it, a tight lab and three patient ones have begun: %v, want %v", got, want)
		}
		r.note(time.Second, time.Second)
		r.leave(heavy)
		if r.note(time.Second, time.Second); r.busy != 0 {
			t.Error("heavy work counts as the work of labs")
		}
		if !r.enter(heavy) {
			t.Error("the next heavy work has not begun beside the patient labs")
		}
		r = room{processors: 8}
		if r.enter(kind{}); r.enter(heavy) {
			t.Error("heavy work has begun beside a tight lab")
		}
		r = room{processors: 8, most: 1}
		if r.enter(heavy); r.enter(waits) {
			t.Error("a lab has begun beside heavy work, although the limit is one")
		}
	})
	t.Run("no lab begins in a busy moment", func(t *testing.T) {
		r := room{processors: 2}
		r.enter(kind{})
		r.note(10*time.Second, 100*time.Second)
		r.note(2*time.Second, time.Second)
		if r.enter(kind{}) {
			t.Error("a lab has begun while both processors were busy")
		}
		if r.note(0, time.Second); !r.enter(kind{}) {
			t.Error("no lab has begun when the processors were idle again")
		}
	})
}
