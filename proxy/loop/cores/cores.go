// Package cores shares the CPUs between the event loops and all other work.
package cores

import (
	"runtime"
	"sync"
	"sync/atomic"
)

// count is read before anything in this process raises GOMAXPROCS.
var count = runtime.GOMAXPROCS(0)

// Count returns how many CPUs the process may keep busy. Unlike GOMAXPROCS, it does not
// include the room that this package or BFD has added.
func Count() int { return count }

// limitedBy is the reason that Limit got.
var limitedBy string

// Limit lowers Count and GOMAXPROCS to n. It must be called before any other function of this package.
func Limit(n int, why string) {
	count, limitedBy = n, why
	runtime.GOMAXPROCS(n)
}

// LimitedBy returns why Count is less than the number of CPUs. It is empty if that is not so.
func LimitedBy() string { return limitedBy }

// BesideLoops returns how many goroutines may compute for a long time at once. It leaves one
// CPU to the event loops, if there are several.
func BesideLoops() int { return max(1, count-1) }

// room is the number of Ps that no event loop of the proxy has. A thread that blocks in a system
// call, such as a write to a file, keeps its P for up to 20 ms. So one is not enough.
const room = 2

// MakeRoom raises GOMAXPROCS, so that other goroutines can run while all event loops are busy.
// Only its first call has an effect.
//
// A goroutine needs one of the runtime's Ps to run, and a busy loop gives up its P only when the
// runtime forces it to, every 20 ms. Without room, health checks, heartbeats and the access log
// wait that long. If one of them then blocks in a system call, the loop waits as long again.
func MakeRoom() { makeRoom() }

var makeRoom = sync.OnceFunc(func() { runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + room) })

// MakeRoomForQUIC raises GOMAXPROCS, so that the goroutines of quic-go can use every CPU. They do most of the work
// of HTTP/3, while the event loops keep their own Ps even when they wait. Only its first call has an effect.
func MakeRoomForQUIC() { makeRoomForQUIC() }

var makeRoomForQUIC = sync.OnceFunc(func() { runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + max(count-room, 0)) })

// udp counts the Ps that were added for the loops of UDP.
var udp struct {
	sync.Mutex
	added int
}

// MakeRoomForUDP raises GOMAXPROCS, so that this many loops of UDP take no P from other work. The Ps stay when the
// loops end, since each change stops all goroutines for a moment.
func MakeRoomForUDP(loops int) {
	udp.Lock()
	defer udp.Unlock()
	if loops > udp.added {
		runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + loops - udp.added)
		udp.added = loops
	}
}

// held is the number of event loops that keep their Ps while they wait.
var held atomic.Int64

// Hold reports whether one more event loop may keep its P while it waits. It refuses the last P,
// which matters in a process with several proxies. After true, the caller must call [Release].
func Hold() bool {
	if held.Add(1) < int64(runtime.GOMAXPROCS(0)) {
		return true
	}
	Release()
	return false
}

// Release ends what [Hold] has allowed.
func Release() { held.Add(-1) }
