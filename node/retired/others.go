package retired

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/pharos-lb/pharos/node/tasks"
	"github.com/pharos-lb/pharos/proxy"
)

// Others are the node's other processes that may have connections. The zero value has none. It is safe for concurrent use.
type Others struct {
	mu  sync.Mutex
	all []*other
	// tapered counts the connections that the processes have reset before an announced cut.
	tapered atomic.Int64
}

type other struct {
	Process
	handle *os.Process // A pidfd never refers to a later process with the same ID.
	// tapered is the part of Others.tapered that this process has reported.
	tapered int
}

// errEnded means that a process no longer has a proxy.
var errEnded = errors.New("the process has ended")

// Add adds processes.
func (o *Others) Add(processes ...Process) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, p := range processes {
		if handle, err := os.FindProcess(p.Pid); err == nil {
			o.all = append(o.all, &other{Process: p, handle: handle})
		}
	}
}

// Processes returns those that have not been found to have ended.
func (o *Others) Processes() []Process {
	o.mu.Lock()
	defer o.mu.Unlock()
	var list []Process
	for _, p := range o.all {
		list = append(list, p.Process)
	}
	return list
}

// Any reports whether one of those processes still runs. It asks none of them.
func (o *Others) Any() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.ContainsFunc(o.all, func(p *other) bool { return !errors.Is(p.handle.Signal(syscall.Signal(0)), os.ErrProcessDone) })
}

// Pids returns the IDs of those processes.
func (o *Others) Pids() (pids []int) {
	for _, p := range o.Processes() {
		pids = append(pids, p.Pid)
	}
	return pids
}

// Work returns what the processes have in flight. It takes at most two seconds. vip tells the addresses to which clients connect.
func (o *Others) Work(vip func(netip.Addr) bool) Work { return o.ask(question{}, vip) }

// Settle returns when the processes that answer have closed their idle HTTP connections.
func (o *Others) Settle() { o.ask(question{Settle: true}, func(netip.Addr) bool { return false }) }

// Supersede tells the processes that this one has continued some of their UDP flows, so that each counts once.
func (o *Others) Supersede(flows []proxy.Flow) {
	if len(flows) > 0 {
		o.ask(question{Continued: flows}, func(netip.Addr) bool { return false })
	}
}

// poll is how often Finish asks whether the processes have ended.
const poll = 20 * time.Millisecond

// Finish waits until the processes have ended, which they do when their clients have received everything. When ctx ends, it
// makes them close their connections, and returns how many requests and connections that has cut.
func (o *Others) Finish(ctx context.Context, vip func(netip.Addr) bool) (cut int) {
	if deadline, ok := ctx.Deadline(); ok {
		o.ask(question{CutIn: time.Until(deadline)}, vip)
	}
	if o.await(ctx, vip) {
		return int(o.tapered.Swap(0))
	}
	cut = o.ask(question{Cut: true}, vip).InFlight
	early := int(o.tapered.Swap(0))
	// Clients learn of the close only while the node has the VIPs.
	closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), askLimit/4+time.Duration(cut)*closeTakes)
	defer cancel()
	o.await(closing, vip)
	return cut + early
}

// closeTakes is a generous estimate of the time to close one connection.
const closeTakes = 500 * time.Microsecond

// await reports whether the processes have ended before ctx.
func (o *Others) await(ctx context.Context, vip func(netip.Addr) bool) bool {
	for ctx.Err() == nil {
		began := time.Now()
		if o.Work(vip).Processes == 0 {
			return true
		}
		tasks.Sleep(ctx, max(poll, 4*time.Since(began))) // Counting many sockets must not take a whole CPU.
	}
	return len(o.Processes()) == 0
}

func (o *Others) ask(q question, vip func(netip.Addr) bool) (sum Work) {
	o.askEach(q, vip, sum.add)
	return sum
}

// askEach passes the work of each process to take, one after the other.
func (o *Others) askEach(q question, vip func(netip.Addr) bool, take func(Work)) {
	o.mu.Lock()
	all := slices.Clone(o.all)
	o.mu.Unlock()
	var asked sync.WaitGroup
	for _, p := range all {
		asked.Go(func() {
			work, err := p.ask(q)
			answered := err == nil
			if !answered && !errors.Is(err, errEnded) {
				work, err = countSockets(p.Pid, vip, q.Cut)
			}
			o.mu.Lock()
			defer o.mu.Unlock()
			switch {
			case errors.Is(err, errEnded):
				o.all = slices.DeleteFunc(o.all, func(known *other) bool { return known == p })
				_ = p.handle.Release()
			case answered || work.Connections > 0:
				if more := work.Tapered - p.tapered; more > 0 {
					o.tapered.Add(int64(more))
					p.tapered = work.Tapered
				}
				take(work)
			}
		})
	}
	asked.Wait()
}

func (p *other) ask(q question) (work Work, err error) {
	if errors.Is(p.handle.Signal(syscall.Signal(0)), os.ErrProcessDone) {
		return work, errEnded
	}
	if p.Socket == "" {
		return work, errors.ErrUnsupported
	}
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: p.Socket, Net: "unix"})
	if errors.Is(err, syscall.ECONNREFUSED) {
		return work, errEnded // It may still be there, as the parent of all.
	} else if err != nil {
		return work, err
	}
	defer func() { _ = conn.Close() }()
	if peer, err := PeerOf(conn); err == nil && int(peer.Pid) != p.Pid {
		return work, errEnded // Anybody can take the name of a closed socket.
	}
	_ = conn.SetDeadline(time.Now().Add(askLimit))
	if err := json.NewEncoder(conn).Encode(q); err != nil {
		return work, err
	}
	err = json.NewDecoder(conn).Decode(&work)
	return work, err
}
