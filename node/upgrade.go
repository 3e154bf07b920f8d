package node

import (
	"cmp"
	"context"
	"encoding/json"
	"net/netip"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/bgp/bfd"
	"github.com/pharos-lb/pharos/node/handover"
	"github.com/pharos-lb/pharos/node/memory"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/loop/socket"
	"github.com/pharos-lb/pharos/proxy/xdp/loader"
)

// This file has the old process's side of an upgrade. The new process's side is in
// takeover.go. These are the steps and messages, in order:
//
//	old process                             new process
//	starts the new process
//	                                        reads its files, runs the first health checks
//	                                  ready
//	stops changing configuration and addresses
//	take (listening sockets)
//	                                        accepts beside the old process, opens its gates
//	                              accepting
//	stops Raft, API and heartbeats
//	released
//	                                        starts Raft, API and heartbeats
//	                                leading
//	stops answering ARP and NDP, keeps its leases
//	for the new process; stops BGP, but goes on
//	sending BFD packets
//	sessions (BGP connections, granted leases)
//	                                        continues the BGP sessions, asks for the leases
//	                                   done
//	stops accepting; serves its connections
//	to their end
//
// Until "done" the old process can take everything back, whatever happens to the new one:
// until then, it continues accepting connections and checking servers.

// These are the timeouts for each step of the new process. The request sets the limit for the first
// step.
const (
	acceptLimit = 20 * time.Second // to apply the configuration and open its gates
	leadLimit   = 20 * time.Second // to check and open Raft's files
	doneLimit   = 10 * time.Second // to continue the BGP sessions
)

// upgradeOrder carries an upgrade request to Run's goroutine, and the answer back.
type upgradeOrder struct {
	request handover.Request
	answer  chan handover.Answer
}

// Upgrade starts a new process and lets it take over from this one. It returns when the new
// process has taken over or the upgrade has failed. After a success, Run returns when the
// last connection of this process has ended. After a failure, this process continues as before.
// If another upgrade is in progress, Upgrade waits for it first.
func (n *Node) Upgrade(request handover.Request) handover.Answer {
	order := upgradeOrder{request, make(chan handover.Answer, 1)}
	select {
	case n.upgrades <- order:
		return <-order.answer
	case <-n.ended:
		return answerOf(handover.Failuref(handover.Busy, "the node is stopping, or another process has taken over"))
	}
}

// takeNoUpgrades makes Upgrade refuse all waiting and later requests. Call it before waiting
// for the goroutines that call Upgrade, since they would otherwise wait forever.
func (n *Node) takeNoUpgrades() { n.endedOnce.Do(func() { close(n.ended) }) }

func answerOf(err error) handover.Answer {
	return handover.Answer{Code: handover.CodeOf(err), Error: err.Error()}
}

// serveRequests tells the service manager or parent process that the node serves traffic, and
// starts to listen for `pharos upgrade` if this process does not do so yet.
func (r *run) serveRequests() {
	if r.opts.Process == nil {
		return
	}
	if err := r.opts.Process.Serving(); err != nil {
		r.logger.Warn("could not notify the service manager that the node is ready", "error", err)
	}
	if !r.heard {
		r.hearRequests()
	}
}

// hearRequests starts to listen for `pharos upgrade` in place of the old process. If that
// fails, an operator can still start an upgrade by SIGUSR2.
func (r *run) hearRequests() {
	if r.opts.Process == nil {
		return
	}
	requests, err := handover.Listen(r.opts.Dir)
	if err != nil {
		r.logger.Warn("`pharos upgrade` will not work, send SIGUSR2 instead", "error", err)
		return
	}
	requests.RefuseProxy(os.Getpid())
	r.heard = true
	r.requestGroup.Go("requests for upgrades", func() {
		if err := requests.Run(r.requestGroup.Context(), r.Upgrade); err != nil {
			r.logger.Error("`pharos upgrade` does not work any more, send SIGUSR2 instead", "error", err)
		}
	})
}

// upgrade does the old process's part of an upgrade, up to the message "done".
func (r *run) upgrade(ctx context.Context, request handover.Request) handover.Answer {
	start := time.Now()
	if r.opts.Process == nil {
		return answerOf(handover.Failuref(handover.Internal, "this process does not support upgrades: start the node with `pharos serve`"))
	}
	if request.StartTimeout <= 0 {
		request.StartTimeout = handover.DefaultStartTimeout
	}
	r.end(r.remember()) // the new process reads these files first
	memory.Share()
	child, err := r.opts.Process.Start(request.Binary)
	if err == nil {
		r.logger.Info("upgrade: the new process was started", "pid", child.Pid)
		var version string
		if version, err = r.succeed(ctx, child, request.StartTimeout); err == nil {
			_ = child.Close()
			if err := r.opts.Process.HandedOver(child); err != nil {
				r.logger.Error("could not notify the service manager of the new process", "error", err)
			}
			answer := handover.Answer{Version: version, Pid: child.Pid, Took: time.Since(start)}
			r.logger.Info("upgrade: the new process has taken over", "pid", child.Pid, "version", version, "took", answer.Took)
			return answer
		}
		child.End()
		r.forwarding.Reclaim()
		r.steering.Reclaim()
		r.denylist.Reclaim()
	}
	memory.Keep()
	r.logger.Error("the upgrade failed, and the old process keeps running", "reason", string(handover.CodeOf(err)), "error", err)
	return answerOf(err)
}

// succeed takes the new process through the steps of the upgrade. If it returns an error,
// this process has everything back, or gets it back as soon as the new process has ended.
func (r *run) succeed(ctx context.Context, child *handover.Child, startTimeout time.Duration) (version string, err error) {
	ready, err := child.Await(ctx, handover.Ready, startTimeout)
	if err != nil {
		return "", err
	}
	if loader.InUse() && !ready.UsesLoader && (r.forwarding.Summary().On || r.steering.Status().On) {
		const older = "it needs root to load eBPF programs: stop the service, install that version's package, and start it again"
		return "", handover.Failuref(handover.Refused, "version %s could not keep steering and kernel forwarding: %s",
			ready.Version, cmp.Or(ready.LoaderError, older))
	}
	defer func() {
		if err != nil {
			r.reconciler.Retired().Add(ready.Processes...) // It keeps the connections that it has accepted.
		}
	}()
	if err := r.reconciler.Freeze(ctx); err != nil {
		return "", handover.Failuref(handover.Busy, "%w", err)
	}
	defer func() {
		if err != nil {
			r.reconciler.Thaw(r.base)
		}
	}()
	if err := r.giveSockets(child); err != nil {
		return "", err
	}
	if _, err := child.Await(ctx, handover.Accepting, acceptLimit); err != nil {
		return "", err
	}

	// This process will not see any more which VIPs the node has.
	r.end(r.hookGroup)
	defer func() {
		if err != nil {
			r.startHooks()
		}
	}()
	stopped := r.end(r.controlGroup)
	defer func() {
		if err != nil {
			child.End() // the new process may have the control plane's files open
			r.restartControl()
		}
	}()
	if !stopped {
		return "", handover.Failuref(handover.Internal, "the control plane did not stop within %v: the log names the part that hangs; check the disk as well", groupLimit)
	}
	if err := child.Send(handover.Message{Kind: handover.Released}); err != nil {
		return "", handover.Failuref(handover.Ended, "%w", err)
	}
	if _, err := child.Await(ctx, handover.Leading, leadLimit); err != nil {
		return "", err
	}

	if err := r.reconciler.Silence(r.base); err != nil {
		return "", handover.Failuref(handover.Internal, "%w", err)
	}
	r.handOverLeases()
	sessions := r.speaker.Detach()
	defer func() {
		if err != nil {
			child.End() // otherwise two processes would write to the BGP sessions
		}
		r.end(r.bgpGroup) // until now, this group has sent the BFD packets
		if err != nil {
			r.restartBGP(sessions)
			r.hearRequests() // the new process may already listen for them
			return
		}
		for _, s := range sessions {
			_ = s.Close()
		}
	}()
	if err := giveSessions(child, sessions, r.handed, r.hooks.States()); err != nil {
		return "", handover.Failuref(handover.Ended, "%w", err)
	}
	if _, err := child.Await(ctx, handover.Done, doneLimit); err != nil {
		return "", err
	}
	if !ready.FiltersPorts {
		r.ports.Retire() // Under the previous release, the filter would block the listeners that are added later.
	}
	r.ports.Pause()
	return ready.Version, nil
}

// giveSockets sends the new process the sockets of the listeners and of the control port.
func (r *run) giveSockets(child *handover.Child) error {
	r.reconciler.RetiredWork() // This forgets the processes that have ended.
	m := handover.Message{Kind: handover.Take, Processes: append(r.reconciler.Retired().Processes(), r.self())}
	if v := r.reconciler.View(); v.Applied {
		m.Revision, m.Announced = v.Revision, v.Announced()
	}
	m.Flows = r.proxy.Flows()
	m.Flows = m.Flows[:min(len(m.Flows), handover.MaxFlows)]
	for pool, supply := range r.proxy.Supplies() {
		if supply == backend.Empty {
			m.EmptyPools = append(m.EmptyPools, pool)
		}
	}
	for _, s := range r.addrs.HandOver() {
		m.Settings = append(m.Settings, handover.Setting{Key: s.Key, Before: s.Before})
	}
	sockets, err := r.proxy.Sockets()
	if err != nil {
		return handover.Failuref(handover.Internal, "%w", err)
	}
	var fds []int
	for _, s := range sockets {
		defer func() { _ = s.Close() }()
		m.Sockets = append(m.Sockets, handover.Socket{Use: handover.Traffic, Transport: string(s.Transport), Address: s.Address})
		fds = append(fds, s.FD)
	}
	port, err := socket.Descriptor(r.port)
	if err != nil {
		return handover.Failuref(handover.Internal, "hand over the control port: %w", err)
	}
	defer func() { _ = syscall.Close(port) }()
	address, _ := netip.ParseAddrPort(r.config.Address) // nodefile.Load has validated it
	m.Sockets = append(m.Sockets, handover.Socket{Use: handover.Control, Transport: string(proxy.TransportTCP), Address: address})
	fds = append(fds, port)
	if err := child.Send(m, fds...); err != nil {
		return handover.Failuref(handover.Ended, "%w", err)
	}
	return nil
}

// handOverLeases keeps the leases of this node's VIPs for the process that comes next. When
// it returns, this process no longer answers ARP or NDP for these VIPs.
func (r *run) handOverLeases() {
	if r.handed == nil {
		r.handed = r.leases.HandOver()
		r.holder.UseLeases(nil)
	}
}

func giveSessions(child *handover.Child, sessions []bgp.Established, leases json.RawMessage, told map[string]string) error {
	m := handover.Message{Kind: handover.Sessions, Leases: leases, Told: told}
	var fds []int
	for _, s := range sessions {
		m.Sessions = append(m.Sessions, handover.Session{
			Neighbor: s.Neighbor, Ours: s.Ours, Theirs: s.Theirs, Begun: s.Begun, Told: s.Told, Since: s.Since, Flaps: s.Flaps,
			BFD: watchOf(s.BFD),
		})
		fds = append(fds, s.FD)
	}
	return child.Send(m, fds...)
}

// watchOf encodes the state of a BFD session for the new process.
func watchOf(h *bfd.Handover) json.RawMessage {
	if h == nil {
		return nil
	}
	b, _ := json.Marshal(h) // numbers and text
	return b
}

// watchFrom decodes the result of watchOf. If that is not possible, it returns nil, and the
// BFD session starts from the beginning.
func watchFrom(b json.RawMessage) *bfd.Handover {
	var h bfd.Handover
	if len(b) == 0 || json.Unmarshal(b, &h) != nil {
		return nil
	}
	return &h
}

// retire runs in the old process after the new one has taken over. It continues serving the
// connections that this process has accepted, until they end. The VIP addresses, the
// announcements and the files on disk now belong to the new process.
func (r *run) retire(ctx context.Context) {
	r.takeNoUpgrades()
	r.end(r.requestGroup)
	r.end(r.leaseGroup)
	r.end(r.reconcilerGroup)
	_ = r.port.Close()
	limit, cancel := context.WithTimeout(r.untilCut(), r.config.UpgradeTimeout)
	defer cancel()
	// If the node is told to stop in the meantime, the connections have the drain timeout
	// left.
	hurry := context.AfterFunc(ctx, func() { time.AfterFunc(r.config.DrainTimeout, cancel) })
	defer hurry()
	report := r.proxy.Retire(limit)
	r.endAll()
	r.hooks.Close(r.within(hooksLast))
	if report.Cut > 0 {
		r.logger.Warn("upgrade: the old process is exiting, and closes its remaining connections", "cut", report.Cut, "finished", report.Finished)
		return
	}
	r.logger.Info("upgrade: the old process is exiting, all its connections have finished", "finished", report.Finished)
}

// sessionsOf decodes the BGP sessions that giveSessions has sent.
func sessionsOf(m handover.Message, fds []int) []bgp.Established {
	var out []bgp.Established
	for i, s := range m.Sessions {
		out = append(out, bgp.Established{
			Neighbor: s.Neighbor, FD: fds[i], Ours: s.Ours, Theirs: s.Theirs, Begun: s.Begun, Told: s.Told, Since: s.Since, Flaps: s.Flaps,
			BFD: watchFrom(s.BFD),
		})
	}
	return out
}

// socketsOf decodes the sockets that giveSockets has sent: those of the listeners, and the
// file descriptor of the control port, which is -1 if there is none.
func socketsOf(m handover.Message, fds []int) (traffic []proxy.ListeningSocket, control int) {
	control = -1
	for i, s := range m.Sockets {
		switch {
		case s.Use == handover.Traffic:
			traffic = append(traffic, proxy.ListeningSocket{Transport: proxy.Transport(s.Transport), Address: s.Address, FD: fds[i]})
		case s.Use == handover.Control && control < 0:
			control = fds[i]
		default:
			_ = unix.Close(fds[i]) // a later version sent it, and can do without it
		}
	}
	return traffic, control
}
