// Package timeseries remembers what a node has done in the last hour: how many requests there were, how many
// failed, and how long they took, for each listener, route, pool and server. It reads no clock and no counters
// itself. The caller brings both: see [Recorder.Note].
package timeseries

import (
	"cmp"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/pharos-lb/pharos/proxy/observe/meter"
)

// These constants set how long activity is remembered, and at which resolution.
const (
	// Step is how often the caller has to bring the counters.
	Step = 10 * time.Second
	// Fine is how far back each step is known. Before that, there is one frame for each Coarse.
	Fine   = 5 * time.Minute
	Coarse = time.Minute
	// Most is how far back anything is known.
	Most = time.Hour
	// budget is the most memory that the frames take, in bytes. Where it is used up, the history is shorter.
	// A node with 10,000 servers and 10,000 routes, all with traffic, needs less: see BenchmarkLargest.
	budget = 64 << 20
)

// Kind says what a thing is.
type Kind uint8

// The kinds.
const (
	Node Kind = iota
	Listener
	Route
	Pool
	Server
)

// Key names a thing.
type Key struct {
	Kind Kind
	Of   string // the listener of a route, or the pool of a server
	Name string
}

// The fields of Counts.
const (
	Requests     = iota // HTTP requests, connections and flows that have ended
	Out                 // bytes to clients
	In                  // bytes from clients
	Connections         // connections of clients that have begun
	Errors              // This counts those Requests that failed by a fault of the node or a server.
	Refusals            // requests and connections that the node has refused
	ClientErrors        // responses with a status of 4xx
	fields
)

// Counts has the counters of one object. It has an element for each of the fields.
type Counts [fields]uint64

// Sample has all that is counted for one object.
type Sample struct {
	Counts
	Latency meter.Packed // times until a response began
}

// since returns what was counted after an earlier look. Counters that restart lose what they had counted
// in that step.
func (s Sample) since(before Sample) Sample {
	for i, n := range before.Counts {
		s.Counts[i] -= min(n, s.Counts[i])
	}
	switch before.Latency {
	case "":
	case s.Latency:
		s.Latency = ""
	default:
		var latency meter.Latencies
		latency.Add(s.Latency)
		latency.Subtract(before.Latency)
		s.Latency = latency.Pack()
	}
	return s
}

func (s Sample) plus(more Sample) Sample {
	if s == (Sample{}) {
		return more
	}
	var sum Sum
	sum.Add(s)
	sum.Add(more)
	return sum.Sample()
}

// Sum adds samples up. The zero value is ready.
type Sum struct {
	counts  Counts
	latency meter.Latencies
}

// Add adds a sample.
func (s *Sum) Add(more Sample) {
	for i, n := range more.Counts {
		s.counts[i] += n
	}
	s.latency.Add(more.Latency)
}

// Sample returns the sum.
func (s *Sum) Sample() Sample { return Sample{s.counts, s.latency.Pack()} }

// Reading has the present counters of one object, since the node's process started.
type Reading struct {
	Key
	Owner string // empty: the platform, or the object is no longer configured
	Sample
	Now
}

// Now has current values. The Recorder keeps no history of them.
type Now struct {
	Open             int    // connections of clients, or requests and connections at pools and servers
	State            string // Only a server has a state.
	Healthy, Servers int    // A pool has Servers servers, and Healthy of them take new work.
}

// Readings yields a Reading for each object that exists. The Reading may change after each call of yield.
type Readings = iter.Seq[*Reading]

// Recorder keeps the recent activity of all objects. All methods are safe for concurrent use.
type Recorder struct {
	mu      sync.Mutex
	from    time.Time // when the present step has begun
	series  map[Key]*series
	byID    map[uint32]*series
	last    uint32  // the newest id
	steps   []frame // the last ones, the oldest first
	minutes []frame // This has every minute but the current one.
	pending int     // This many of the last steps belong to the current minute.
}

// series is a thing that has had traffic.
type series struct {
	Key
	owner string
	id    uint32
	last  Sample    // at the end of the last step
	seen  time.Time // when it last existed
}

// New returns a Recorder for a process whose counters begin at 0 now.
func New(now time.Time) *Recorder {
	return &Recorder{from: now, series: map[Key]*series{}, byID: map[uint32]*series{}}
}

// Note ends a step. Steps should end when the clock shows a multiple of Step, so that those of all nodes can be
// compared.
func (r *Recorder) Note(now time.Time, all Readings) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f := frame{from: r.from, to: now}
	f.data = encode(func(yield func(uint32, Sample)) {
		for one := range all {
			s := r.series[one.Key]
			if s == nil && one.Sample == (Sample{}) {
				continue
			}
			if s == nil || one.Owner != "" && one.Owner != s.owner { // An owner that takes a name does not get its past.
				s = cmp.Or(s, &series{Key: one.Key})
				delete(r.byID, s.id)
				r.last++
				s.id = r.last
				r.series[one.Key], r.byID[s.id] = s, s
			}
			s.owner, s.seen = one.Owner, now
			if one.Sample != s.last {
				yield(s.id, one.since(s.last))
				s.last = one.Sample
			}
		}
	})
	r.steps = append(r.steps, f)
	r.pending++
	r.from = now
	if minuteOf(now) != minuteOf(f.from) {
		r.minutes = append(r.minutes, join(r.steps[len(r.steps)-r.pending:]))
		r.pending = 0
		r.forget(now)
	}
	r.steps = trim(r.steps, now.Add(-Fine))
	r.pending = min(r.pending, len(r.steps))
}

// minuteOf returns the minute in which a step ends that should have ended at a multiple of Step.
func minuteOf(t time.Time) int64 { return t.Round(Step).Unix() / int64(Coarse/time.Second) }

// forget removes what is too old, or too much.
func (r *Recorder) forget(now time.Time) {
	r.minutes = trim(r.minutes, now.Add(-Most))
	for size(r.steps)+size(r.minutes) > budget && len(r.minutes) > 0 {
		r.minutes = slices.Delete(r.minutes, 0, 1)
	}
	for key, s := range r.series {
		if now.Sub(s.seen) > Most {
			delete(r.series, key)
			delete(r.byID, s.id)
		}
	}
}

// trim removes the frames that have ended by a time.
func trim(all []frame, by time.Time) []frame { return slices.Delete(all, 0, endedBy(all, by)) }

// endedBy returns how many of the first frames have ended by a time.
func endedBy(all []frame, by time.Time) (n int) {
	for n < len(all) && !all[n].to.After(by) {
		n++
	}
	return n
}

// Query says what is wanted.
type Query struct {
	// Wants selects things.
	Wants func(Key) bool
	// Owner, if it is not empty, leaves out the things of others.
	Owner string
	// As, if it is not nil, returns the key under which a thing counts. Wants gets this key. Things with the same one are added up.
	As func(Key) Key
	// Last is how far back the counts go, at least. They go up to a frame further.
	Last time.Duration
	// History asks for the counts of each frame, too.
	History bool
}

// selects returns the key under which a thing is in the answer, if it is.
func (q *Query) selects(k Key, owner string) (Key, bool) {
	if q.Owner != "" && q.Owner != owner {
		return k, false
	}
	if q.As != nil {
		k = q.As(k)
	}
	return k, q.Wants(k)
}

// Answer has the activity of the objects that a query selects.
type Answer struct {
	Lasted     time.Duration // the time that Total is for
	Spans      []Span        // with History: those that have ended, the oldest first
	Activities []Activity
}

// Span is a time for which something was counted.
type Span struct {
	From   time.Time
	Lasted time.Duration
}

// Activity is the activity of one object.
type Activity struct {
	Key
	Now
	Total   Sample   // until now
	History []Sample // for each of the Spans
}

// Ask answers a query. The readings are those of now, so that the answer is up to date. Things that are gone come last.
func (r *Recorder) Ask(now time.Time, all Readings, q Query) Answer {
	r.mu.Lock()
	defer r.mu.Unlock()
	frames := r.frames(now.Add(-q.Last))
	a := Answer{Lasted: now.Sub(r.from)}
	at := map[Key]int{}
	of := func(k Key) *Activity {
		i, known := at[k]
		if !known {
			i = len(a.Activities)
			at[k] = i
			a.Activities = append(a.Activities, Activity{Key: k})
			if q.History {
				a.Activities[i].History = make([]Sample, len(frames))
			}
		}
		return &a.Activities[i]
	}
	for one := range all {
		key, wanted := q.selects(one.Key, one.Owner)
		if !wanted {
			continue
		}
		to, sample := of(key), one.Sample
		if s := r.series[one.Key]; s != nil {
			sample = one.since(s.last)
		}
		open := to.Open + one.Open
		to.Now, to.Total = one.Now, to.Total.plus(sample)
		to.Open = open
	}
	for _, f := range frames {
		lasted := f.to.Sub(f.from)
		a.Lasted += lasted
		if q.History {
			// The clock may have been set since: what counts is how long ago it was.
			a.Spans = append(a.Spans, Span{now.Add(f.from.Sub(now)), lasted})
		}
	}
	for id, entries := range byObject(frames) {
		s := r.byID[id]
		if s == nil {
			continue
		}
		key, wanted := q.selects(s.Key, s.owner)
		if !wanted {
			continue
		}
		to := of(key)
		var sum Sum
		sum.Add(to.Total)
		for _, entry := range entries {
			sum.Add(entry.sample)
			if q.History {
				to.History[entry.frame] = to.History[entry.frame].plus(entry.sample)
			}
		}
		to.Total = sum.Sample()
	}
	return a
}

// frames returns those that have ended after a time: the steps if they reach back so far, or else the minutes,
// with what there is of the last one.
func (r *Recorder) frames(after time.Time) []frame {
	all := r.steps
	if r.from.Sub(after) > Fine {
		all = slices.Clone(r.minutes)
		if r.pending > 0 {
			all = append(all, join(r.steps[len(r.steps)-r.pending:]))
		}
	}
	return all[endedBy(all, after):]
}
