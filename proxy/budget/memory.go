package budget

import (
	"runtime/metrics"
	"sync/atomic"
)

// Memory is the budget of the process's memory.
var Memory = new(MemoryBudget)

// Level says how short memory is. It follows what the garbage collector has found in use, so it covers all buffers,
// including those of libraries.
type Level int32

// The levels. Each includes the measures of those before it.
const (
	Normal   Level = iota
	Tight          // Nothing is begun that only makes the service faster or cheaper.
	Full           // No connection or request is taken, and idle connections are closed.
	Critical       // The connections with the largest buffers are reset.
)

// From returns at how many of the usable bytes the level begins.
func (l Level) From(usable int64) int64 { return usable / 100 * [...]int64{0, 70, 85, 95}[l] }

// LevelOf returns the level for some used bytes. clients returns how many of them clients have caused. If these are few, it
// would not help to refuse clients, and a node with a large configuration would never serve.
func LevelOf(used, usable int64, clients func() int64) Level {
	switch {
	case used < Tight.From(usable):
		return Normal
	case used < Full.From(usable) || clients() < usable/8:
		return Tight
	case used < Critical.From(usable):
		return Full
	}
	return Critical
}

// Use is a purpose for which single requests take much memory. Each has a share of the budget, so that it can neither
// starve the others nor overrun the limit between two measurements.
type Use struct {
	part    int64 // It gets 1/part of the usable memory,
	most    int64 // but at most these bytes.
	stopsAt Level
	refusal *Reason
}

// The uses.
var (
	Compression = Use{4, 512 << 20, Tight, NotCompressed}
	Windows     = Use{16, 1 << 40, Tight, WindowKept} // beyond the configured size, in HTTP/2 and HTTP/3
	Mirrors     = Use{16, 1 << 40, Tight, NotMirrored}
	Inspected   = Use{4, 256 << 20, Full, BodyNotHeld}  // bodies that wait for a WAF
	Watched     = Use{8, 128 << 20, Full, NotInspected} // copies for a WAF in detect mode
	Measured    = Use{8, 128 << 20, Full, BodyNotHeld}  // bodies that wait for their length
	// These make room instead of refusing, so they only ask for their Share.
	Cache     = Use{part: 4, most: 1 << 50}
	Lingering = Use{part: 2, most: 1 << 50} // data of closed connections that their peers have not taken yet
)

// assumedUsable stands in for an unknown limit when shares are computed.
const assumedUsable = 4 << 30

// Bounds describes the memory of a process.
type Bounds struct {
	Limit  int64 // Above these bytes, the kernel kills the process; 0: unknown.
	Usable int64 // The rest is for garbage, and for what is not measured.
	// Kernel returns the bytes of the kernel's socket buffers that count toward Limit. It may be nil.
	Kernel func() int64
	// Others returns the bytes of other processes that count toward Limit. It may be nil.
	Others func() int64
}

// MemoryBudget is safe for concurrent use. The zero value has no limit.
type MemoryBudget struct {
	bounds atomic.Pointer[Bounds]
	level  atomic.Int32
}

// Bound sets the limit.
func (b *MemoryBudget) Bound(to Bounds) { b.bounds.Store(&to) }

// Bounds returns what Bound has set.
func (b *MemoryBudget) Bounds() Bounds {
	if to := b.bounds.Load(); to != nil {
		return *to
	}
	return Bounds{}
}

// Limit returns the limit in bytes; 0: unknown.
func (b *MemoryBudget) Limit() int64 { return b.Bounds().Limit }

// Level returns the level that was measured last.
func (b *MemoryBudget) Level() Level { return Level(b.level.Load()) }

// SetLevel records a measurement.
func (b *MemoryBudget) SetLevel(l Level) { b.level.Store(int32(l)) }

// Share returns the most bytes that a use may hold.
func (b *MemoryBudget) Share(u Use) int64 {
	usable := int64(assumedUsable)
	if to := b.Bounds(); to.Limit > 0 {
		usable = to.Usable
	}
	return min(usable/u.part, u.most)
}

// Allows reports whether a use may hold so many bytes in total. If not, it counts a refusal.
func (b *MemoryBudget) Allows(u Use, total int64) bool {
	if b.Level() < u.stopsAt && total <= b.Share(u) {
		return true
	}
	u.refusal.Note()
	return false
}

// CacheSize returns how large a cache of this size may be. It gives way before any other use is refused.
func CacheSize(size, used, usable int64) int64 {
	return max(size+Tight.From(usable)-usable/16-used, 0)
}

// Gauge reads the memory of Go's runtime. It is for one goroutine.
type Gauge struct{ samples []metrics.Sample }

// Read returns the bytes in use without garbage, as of the last collection, and the number of collections.
func (g *Gauge) Read() (used int64, collections uint64) {
	if g.samples == nil {
		for _, name := range []string{
			"/gc/cycles/total:gc-cycles", "/gc/heap/live:bytes", "/memory/classes/heap/stacks:bytes",
			"/memory/classes/metadata/mspan/inuse:bytes", "/memory/classes/metadata/other:bytes", "/memory/classes/other:bytes",
		} {
			g.samples = append(g.samples, metrics.Sample{Name: name})
		}
	}
	metrics.Read(g.samples)
	for _, s := range g.samples[1:] {
		used += int64(s.Value.Uint64())
	}
	return used, g.samples[0].Value.Uint64()
}
