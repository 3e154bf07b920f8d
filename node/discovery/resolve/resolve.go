// Package resolve follows the addresses of host names. [Resolver] asks for each name when the
// TTL of the last answer has passed, and keeps the last addresses while there is no answer.
// [System] looks names up as other programs of the machine do.
package resolve

import (
	"cmp"
	"context"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/pharos-lb/pharos/node/tasks"
)

// Type is the type of the records that are asked for.
type Type string

// The types.
const (
	Host Type = "host" // the addresses of a host name
	SRV  Type = "SRV"  // with the addresses of the hosts that the records name
	File Type = "file" // the servers in a file
	Rows Type = "rows" // the rows of a database, which the cluster knows: a Resolver is never asked for them

	Service Type = "Service" // the endpoints of a Kubernetes Service, which the cluster knows too
)

// The record types of addresses. A Question asks for them as Host, and Known has them apart.
const (
	IPv4 Type = "A"
	IPv6 Type = "AAAA"
)

// family returns the family of IPv4 or IPv6 records.
func (t Type) family() Family {
	if t == IPv4 {
		return OnlyIPv4
	}
	return OnlyIPv6
}

// Question is a name to look up, with the settings for the lookup.
type Question struct {
	Name string // a host name in lower case; a dot at the end means that no search domain is tried. With File: its path
	Type Type
	// Servers are the addresses or host names of name servers with their ports, separated by spaces. If it is
	// empty, the question is answered as other programs of the machine would.
	Servers string
	Timeout time.Duration // for an answer of one of Servers
	Family  Family        // For Host and SRV, this selects the address families to look up.
	Options Options
}

// Family is a family of IP addresses.
type Family string

// The families. Other values mean both.
const (
	OnlyIPv4 Family = "ipv4"
	OnlyIPv6 Family = "ipv6"
)

// types returns the record types of a family, IPv4 first.
func (f Family) types() []Type {
	switch f {
	case OnlyIPv4:
		return []Type{IPv4}
	case OnlyIPv6:
		return []Type{IPv6}
	}
	return []Type{IPv4, IPv6}
}

func (f Family) has(a netip.Addr) bool {
	return f != OnlyIPv4 && a.Is6() || f != OnlyIPv6 && a.Is4()
}

// Record is an address, with the other known properties of its server.
type Record struct {
	Address  netip.Addr `json:"address"`
	Port     uint16     `json:"port,omitempty"`     // 0: not known
	Weight   uint16     `json:"weight,omitempty"`   // 0: not known
	Priority uint16     `json:"priority,omitempty"` // servers with a higher number wait until none with a lower one works
	Host     string     `json:"host,omitempty"`     // An SRV record names this host. It has no dot at the end.
	State    State      `json:"state,omitempty"`    // This comes from the server's row in the database.
}

// at returns the record with another address.
func (r Record) at(a netip.Addr) Record {
	r.Address = a
	return r
}

// State says that a server is there, but not for all work.
type State string

// The states.
const (
	Draining State = "draining" // no new clients
	Resting  State = "resting"  // no requests, and no checks
)

// Answer is the answer to a Question.
type Answer struct {
	Records []Record      // sorted, each once
	TTL     time.Duration // The answer is valid for this long.
	Err     error         // This says why there are no records, or why there are gaps. It may be nil if the name has none of the type.
	Missing bool          // Err says that the name does not exist, or has no address
	// OtherFamily is set with Missing if the name has addresses, but none of the wanted family.
	OtherFamily bool
	// Gaps are the parts of the lookup that have failed or not ended yet. If the whole lookup has failed, there may be none.
	Gaps []Gap
}

// failed reports whether a lookup, or a part of it, got no usable response.
func (a Answer) failed() bool { return a.Err != nil && !a.Missing }

// Gap stands for the unknown addresses of one host in one family.
type Gap struct {
	Target Record // the SRV record that names the host; zero for a question of type Host
	Type   Type   // IPv4 or IPv6
}

// Lookup answers a question. If some of its queries are slow, it passes the records of the others to early before it
// returns. It is called by several goroutines.
type Lookup func(ctx context.Context, q Question, early func(Answer)) Answer

// Result is the latest answer to a question.
type Result struct {
	Records   []Record  // in use
	Confirmed time.Time // when an answer last had all of them; zero: never
	Asked     bool      // there was an answer, or an attempt has failed, since the start
	// Failure says why the last attempt gave no records, or not all of them. It may be empty if the name has none of the type.
	Failure string
}

// Known reports whether there are records, or whether an attempt to find some has ended.
func (r Result) Known() bool { return r.Asked || len(r.Records) > 0 }

// Known is a Result that outlives the process.
type Known struct {
	Name      string    `json:"name"`
	Type      Type      `json:"type"`
	Records   []Record  `json:"records"`
	Confirmed time.Time `json:"confirmed"`
}

// most is how many questions are asked at one time. Many names do not need more, since answers
// take milliseconds, and names without an answer must not keep the others waiting.
const most = 32

// pause is the shortest time between two rounds of questions. It bounds what thousands of names
// cost.
const pause = 20 * time.Millisecond

// gather is the time in which changes are gathered before they are saved together.
const gather = time.Second

// Config has what a Resolver needs.
type Config struct {
	Lookup Lookup
	Known  []Known       // from the last run
	Save   func([]Known) // keeps what is known for the next run; called by one goroutine; may be slow
	Logger *slog.Logger
}

// Resolver follows the answers to questions. Its methods can be called at any time, by any
// goroutine.
type Resolver struct {
	config  Config
	wake    chan struct{} // a question may be due
	changes chan struct{}
	unsaved chan struct{}

	mu      sync.Mutex
	book    cache
	settled chan struct{} // closed when each question has been asked; nil: nobody waits
}

// New returns a Resolver that follows nothing yet. Run makes it ask.
func New(c Config) *Resolver {
	r := &Resolver{
		config: c, wake: make(chan struct{}, 1), changes: make(chan struct{}, 1), unsaved: make(chan struct{}, 1),
		book: cache{entries: map[Question]*entry{}},
	}
	r.book.recall(c.Known)
	return r
}

// Changes receives a value when other records are in use than before.
func (r *Resolver) Changes() <-chan struct{} { return r.changes }

// Follow replaces the questions that are followed. It forgets what it knows of others.
func (r *Resolver) Follow(questions []Question) {
	r.mu.Lock()
	r.book.follow(questions, time.Now())
	r.mu.Unlock()
	tasks.Notify(r.wake)
	tasks.Notify(r.unsaved)
}

// Result returns the latest answer to a question.
func (r *Resolver) Result(q Question) Result {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.result(q)
}

// Await returns when each question has records or has been asked, or when ctx ends.
func (r *Resolver) Await(ctx context.Context) {
	r.mu.Lock()
	if r.book.unknown == 0 {
		r.mu.Unlock()
		return
	}
	if r.settled == nil {
		r.settled = make(chan struct{})
	}
	settled := r.settled
	r.mu.Unlock()
	select {
	case <-settled:
	case <-ctx.Done():
	}
}

// Run asks questions until ctx ends.
func (r *Resolver) Run(ctx context.Context) error {
	var group sync.WaitGroup
	defer group.Wait()
	group.Go(func() { r.keep(ctx) })
	free := make(chan struct{}, most)
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-r.wake:
		case <-timer.C:
		}
		now := time.Now()
		r.mu.Lock()
		ask, next := r.book.due(now, most-len(free))
		r.mu.Unlock()
		for _, q := range ask {
			free <- struct{}{}
			group.Go(func() {
				answer := r.config.Lookup(ctx, q, func(early Answer) {
					r.update(q, func() bool { return r.book.preview(q, early, time.Now()) })
				})
				<-free
				if ctx.Err() == nil {
					r.update(q, func() bool { return r.book.learn(q, answer, time.Now(), rand.Float64()) })
				}
				tasks.Notify(r.wake)
			})
		}
		if !next.IsZero() && len(free) < most {
			timer.Reset(max(next.Sub(now), pause))
		}
		if !tasks.Sleep(ctx, pause) {
			return nil
		}
	}
}

// update changes the entry of a question under the lock, and reports what has changed.
func (r *Resolver) update(q Question, change func() (changed bool)) {
	r.mu.Lock()
	before := r.result(q)
	changed := change()
	after := r.result(q)
	if r.settled != nil && r.book.unknown == 0 {
		close(r.settled)
		r.settled = nil
	}
	r.mu.Unlock()
	switch {
	case after.Failure != "" && before.Failure == "":
		r.config.Logger.Warn("the addresses of servers could not be found", "name", q.Name, "type", q.Type, "reason", after.Failure, "kept", len(after.Records))
	case !slices.Equal(before.Records, after.Records):
		r.config.Logger.Info("the addresses of servers have changed", "name", q.Name, "type", q.Type, "before", texts(before.Records), "now", texts(after.Records))
	}
	if changed {
		tasks.Notify(r.changes)
		tasks.Notify(r.unsaved)
	}
}

// result is Result for callers that hold mu.
func (r *Resolver) result(q Question) Result {
	if e := r.book.entries[q]; e != nil {
		return e.Result
	}
	return Result{}
}

// keep saves what is known after each change, and once more at the end, since the times of the
// last answers are newer then. It has a goroutine of its own, so that a slow disk delays no
// answer.
func (r *Resolver) keep(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case <-r.unsaved:
		case <-ctx.Done():
		}
		tasks.Sleep(ctx, gather)
		r.config.Save(r.known())
	}
}

func (r *Resolver) known() []Known {
	r.mu.Lock()
	defer r.mu.Unlock()
	var all []Known
	for about, result := range r.book.known() {
		all = append(all, Known{Name: about.name, Type: about.kind, Records: result.Records, Confirmed: result.Confirmed})
	}
	slices.SortFunc(all, func(a, b Known) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Type, b.Type))
	})
	return all
}

func texts(records []Record) []string {
	out := make([]string, 0, len(records))
	for _, r := range records {
		out = append(out, r.Address.String())
	}
	return out
}
