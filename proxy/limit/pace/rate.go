package pace

import (
	"math"
	"time"
)

const (
	// lateShare is the share of late answers at which the rate stays as it is. It is below 5 %, since
	// a flood also makes answers late before it is noticed.
	lateShare = 0.02
	// mostCut bounds the harm of a wrong decision: a client keeps at least 1/mostCut of its rate.
	mostCut = 16
)

// rate is how many requests a second a paced client may send. It falls quickly, so that the queues
// at the servers empty. Then it rises quickly to a ceiling, and only slowly from there, since a rate
// a little above what the servers can do fills the queues again.
type rate struct {
	now, ceiling, least float64
	draining            bool // most answers of the last period were late
}

// newRate returns the first rate for a client that has had all that the servers can do. The
// client always gets as much as all clients together usually do.
func newRate(had, usual float64) rate {
	least := max(had/mostCut, usual)
	return rate{now: max(had/4, least), ceiling: max(had*0.6, least), least: least, draining: true}
}

// adjust changes the rate after a period in which a share of the other clients' answers was late.
func (r *rate) adjust(late float64) {
	room := lateShare - late
	// While a queue empties, late answers are the result of an earlier rate.
	if !r.draining && (room < 0 || r.now == r.ceiling) {
		r.ceiling = max(r.ceiling*(1+room/4), r.least)
	}
	r.draining = late >= 0.5
	r.now = min(max(r.now*max(1+2.5*room, 0.5), r.least), r.ceiling)
}

// memory is the age at which a period counts for about a third of what it did.
const memory = time.Minute

// usual describes a listener's requests in the last minutes, while no client was paced.
type usual struct {
	requests, seconds float64
	answers           times
}

func (u *usual) learn(p *period, length time.Duration) {
	kept := math.Exp(-length.Seconds() / memory.Seconds())
	u.requests = u.requests*kept + float64(p.requests)
	u.seconds = u.seconds*kept + length.Seconds()
	for i, n := range p.others {
		// Old counts become 0, since CPUs are slow with numbers that are nearly 0.
		if u.answers[i] = u.answers[i]*float32(kept) + n; u.answers[i] < 0.001 {
			u.answers[i] = 0
		}
	}
}

// known reports whether there were enough answers to tell what is usual.
func (u *usual) known() bool { return u.seconds >= 1 && u.answers.count() >= 100 }

// rate is in requests a second, of all clients.
func (u *usual) rate() float64 { return u.requests / u.seconds }

// late returns the bucket above which an answer is late. That is between 1.6 and 2 times the
// time within which 95 % of the answers come.
func (u *usual) late() int {
	slowest := u.answers.count() / 20
	i := len(u.answers) - 1
	for ; i > 0 && u.answers[i] <= slowest; i-- {
		slowest -= u.answers[i]
	}
	return i + perDoubling - 1
}
