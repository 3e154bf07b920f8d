// Package balance chooses the server of a pool for a new request. It is pure: it
// uses weights, health and counts, but no sockets, clocks or names.
//
// A choice has two steps. Whenever the servers' health or weights change,
// [Choose] selects the tier of servers that get new requests: primaries, else a
// backup, else all servers. A [Picker], made by [New], then distributes the
// requests over that tier, on the hot path. Each server has a [Load], which
// counts its requests and is kept when a picker is replaced.
//
// # Which algorithm for what
//
//   - [RoundRobinName]: for requests of similar cost, and servers whose weights
//     describe their capacity. The shares are exact. Load is not considered, so
//     a server that has become slow gets as many requests as before.
//   - [LeastConn]: for requests of different cost or duration (downloads, web
//     sockets, any tcp pool). A slow server has its requests in flight for
//     longer, and therefore gets fewer.
//   - [SourceHash]: for clients that should always get the same server and can
//     be identified only by their address. Note the warning about NAT in its
//     documentation.
//   - [URIHash]: for servers that cache. Each object is cached on one server
//     instead of all.
//   - [HeaderHash], [CookieHash]: for users, tenants or sessions that should
//     always get the same server and are identified by a header field or a
//     cookie.
//   - [RandomTwo]: like LeastConn, but for many nodes with the same servers.
//     With LeastConn, all nodes might choose the same least loaded server at the
//     same time; the random choice avoids this. It is also the cheapest
//     algorithm on many cores.
//   - [Latency]: for servers of unknown, different speed, because of other
//     zones, other hardware or noisy neighbours. Faster servers get more
//     requests, within the limits of their weights. Do not use it if quick
//     answers are often errors: see [Load.Fail].
//   - [First]: for servers that cost money while they work, or of which one is
//     preferred. Each is filled up to its limit before the next one gets a request.
//   - [ActivePassive]: for servers of which only one may have clients, such as the writer of a database.
//
// With the hash algorithms, every node sends a key to the same server, as long
// as that server is usable and within its bound (see Config.HashBound). When a
// server is added or removed, few keys other than its own move.
package balance

import "time"

// Picker distributes requests over the members that it was made for. It is safe
// for concurrent use, and does not lock. It allocates only to fill a part of a hash table.
type Picker interface {
	// Pick returns the position of the next member: 0 <= position < number of
	// members. A Picker without members returns -1. key is from the pool's
	// [Keyer], or from [AddrKey]. now is the time on the same monotonic clock as
	// for [Load.Observe]. Only hash algorithms use key, and only Latency uses
	// now.
	Pick(key uint64, now time.Duration) int
}

// Candidate has the properties of a server that matter for the choice of a tier.
type Candidate struct {
	Weight int  // 0: the server gets no new requests, whatever its health
	Backup bool // gets requests only if no primary server is usable
	Usable bool // healthy, or not checked at all
	// Pending means that the server's first check has not ended. Only ChooseActive uses it.
	Pending bool
	// Shunned keeps the server out while the pool fails open.
	Shunned bool
}

// Tier is the group of servers that gets new requests.
type Tier string

// The tiers, in their order of preference.
const (
	Primary  Tier = "primary"   // usable servers that are not backups
	Backup   Tier = "backup"    // the first usable backup, in order of configuration, unless the pool uses all
	FailOpen Tier = "fail-open" // no server is usable, so all are tried instead of refusing requests
	None     Tier = "none"      // no server may get requests
)

// Choice is the outcome of [Choose]. Its slices hold indexes of candidates.
type Choice struct {
	Tier   Tier
	Active []int // servers over which new requests are distributed
	Remote []int // servers of the tier in other zones, which get only what Active does not take; see Localize
	Spare  []int // tried in order when all others refuse a connection
}

// Choose selects the servers for new requests. These are the usable primaries
// with a weight above 0. If there are none, it selects the first usable backup;
// the others stay in reserve, as in HAProxy without "allbackups". If there is no
// usable backup either, it selects all servers with a weight above 0 that are not shunned if failOpen
// is set, and otherwise none. A server with weight 0 is never selected, since
// the operator has set this weight.
func Choose(candidates []Candidate, failOpen bool) Choice {
	var primaries, backups, all []int
	for i, c := range candidates {
		if c.Weight <= 0 {
			continue
		}
		if !c.Shunned {
			all = append(all, i)
		}
		switch {
		case !c.Usable:
		case c.Backup:
			backups = append(backups, i)
		default:
			primaries = append(primaries, i)
		}
	}
	switch {
	case len(primaries) > 0:
		return Choice{Tier: Primary, Active: primaries, Spare: backups}
	case len(backups) > 0:
		return Choice{Tier: Backup, Active: backups[:1], Spare: backups[1:]}
	case failOpen && len(all) > 0:
		return Choice{Tier: FailOpen, Active: all}
	}
	return Choice{Tier: None}
}

// draws is how often Chances asks an algorithm that chooses at random.
const draws = 4096

// Chances returns, for each member of a picker, the probability that it gets the next request with this key. It asks
// the picker itself, and uses up no turn.
func Chances(p Picker, key uint64, now time.Duration, members int) []float64 {
	n := draws
	switch own := p.(type) {
	case *RoundRobin:
		p, n = &RoundRobin{order: own.order}, len(own.order) // A copy of the picker runs through one whole cycle.
	case *hashed:
		n = 1
	}
	out := make([]float64, members)
	for range n {
		if at := p.Pick(key, now); at >= 0 && at < members {
			out[at] += 1 / float64(n)
		}
	}
	return out
}

// first always picks the first member. Its value is the number of members. A request that finds that member full gets the next
// one from [Another].
type first int

// Pick implements [Picker].
func (members first) Pick(uint64, time.Duration) int {
	if members == 0 {
		return -1
	}
	return 0
}
