package timeseries

import (
	"encoding/json"
	"time"

	"github.com/pharos-lb/pharos/proxy/observe/meter"
)

// layout is the format of the frames in what Save returns, including the buckets of latencies. It rises if that changes.
// Load converts the previous layout. An earlier release starts with an empty history.
const layout = 2

type saved struct {
	Layout  int           `json:"layout"`
	At      time.Time     `json:"at"`
	Things  []savedObject `json:"things"`
	Steps   []savedFrame  `json:"steps"`
	Minutes []savedFrame  `json:"minutes"`
}

type savedObject struct {
	ID    uint32 `json:"id"`
	Kind  Kind   `json:"kind"`
	Of    string `json:"of,omitempty"`
	Name  string `json:"name"`
	Owner string `json:"owner,omitempty"`
}

type savedFrame struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
	Data []byte    `json:"data"`
}

// Save ends a step, and returns all that is remembered, for the next process of the node.
func (r *Recorder) Save(now time.Time, all Readings) []byte {
	r.Note(now, all)
	r.mu.Lock()
	defer r.mu.Unlock()
	out := saved{Layout: layout, At: now, Steps: savedFrames(r.steps), Minutes: savedFrames(r.minutes)}
	if r.pending > 0 {
		out.Minutes = append(out.Minutes, savedFrames([]frame{join(r.steps[len(r.steps)-r.pending:])})...)
	}
	for _, s := range r.series {
		out.Things = append(out.Things, savedObject{s.id, s.Kind, s.Of, s.Name, s.owner})
	}
	data, _ := json.Marshal(out) // text, numbers and times
	return data
}

func savedFrames(frames []frame) []savedFrame {
	out := make([]savedFrame, 0, len(frames))
	for _, f := range frames {
		out = append(out, savedFrame{f.from, f.to, []byte(f.data)})
	}
	return out
}

// Load returns a Recorder that continues with what Save has returned, for a process whose counters begin at 0 now. If
// that is damaged, of an unknown layout, or not of the last hour, it begins with nothing.
func Load(data []byte, now time.Time) *Recorder {
	r := New(now)
	var in saved
	if json.Unmarshal(data, &in) != nil || in.Layout != layout && in.Layout != 1 || in.At.After(now) {
		return r
	}
	// A time from a file changes its distance to now when the clock is set. One that is made of now does not.
	ago := func(t time.Time) time.Time { return now.Add(t.Sub(now)) }
	for _, t := range in.Things {
		s := &series{Key: Key{t.Kind, t.Of, t.Name}, owner: t.Owner, id: t.ID, seen: ago(in.At)}
		r.series[s.Key], r.byID[s.id] = s, s
		r.last = max(r.last, s.id)
	}
	frames := func(list []savedFrame, least time.Time) (out []frame) {
		for _, f := range list {
			if f.To.After(least) && !f.To.Before(f.From) && !f.To.After(in.At) {
				data := string(f.Data)
				if in.Layout == 1 {
					data = fromLayout1(data)
				}
				out = append(out, frame{ago(f.From), ago(f.To), data})
			}
		}
		return out
	}
	r.steps, r.minutes = frames(in.Steps, now.Add(-Fine)), frames(in.Minutes, now.Add(-Most))
	return r
}

// fromLayout1 converts the data of a frame. Layout 1 has the fields before ClientErrors, and then a field for each bucket
// of the metrics.
func fromLayout1(data string) string {
	return encode(func(yield func(uint32, Sample)) {
		for c := (cursor{rest: data}); len(c.rest) > 0; {
			var old [ClientErrors + len(meter.Bounds) + 1]uint64
			c.id += uint32(c.number())
			c.numbers(old[:])
			var sum Sum
			copy(sum.counts[:], old[:ClientErrors])
			sum.latency.Spread([len(meter.Bounds) + 1]uint64(old[ClientErrors:]))
			yield(c.id, sum.Sample())
		}
	})
}
