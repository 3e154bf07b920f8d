package steer

import (
	"errors"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/proxy/xdp/attach"
)

// runner has the state of Run's goroutine.
type runner struct {
	*Steering
	echoes chan struct{} // the prober has answers

	place   attach.Filter // with its own socket
	changes *attach.Changes
	routes  *attach.Changes
	load    func() (*program, error)
	loaded  time.Time // when load was last called
	unfit   error     // the error of that call
	program *program
	prober  *prober
	on      []string // the interfaces that the program is on
	table   *Table
	reach   map[netip.Addr]reach // by the node's address
	told    steerTable           // the table that the program uses
	reason  error
	tried   time.Time     // when the kernel last refused a table
	cleaned bool          // programs of an earlier process were removed
	unrest  time.Duration // as in asked
	ways    map[netip.Addr]way
	looked  time.Time // when ways was last cleared
	placed  time.Time // when the interfaces were last checked
	cutOff  time.Time // when the table last said that this node is cut off
}

// adopt applies another table, or turns steering off if t is nil.
func (r *runner) adopt(t *Table) {
	if t == nil {
		r.end()
		if !r.cleaned {
			if err := CleanUp(); err != nil {
				r.logger.Warn("steering: could not remove the program of an earlier run from an interface", "error", err)
			}
			r.cleaned = true
		}
		r.publish(state{asked: true})
		return
	}
	if err := r.carryOut(*t); err != nil {
		if r.reason == nil || r.reason.Error() != err.Error() {
			r.logger.Warn("packets are not steered between the nodes: connections are cut when a router moves flows to other nodes", "reason", err)
		}
		r.end()
		r.reason, r.tried = err, time.Now()
		r.publish(state{asked: true, reason: err, table: *t})
		return
	}
	r.reason = nil
	r.tell()
}

// carryOut makes the kernel use a table. It keeps the parts that are already there.
func (r *runner) carryOut(t Table) error {
	if r.program == nil {
		// Loading the program costs as much as thousands of packets. If the kernel has
		// refused the program, it will also refuse it with another table.
		if r.unfit == nil || time.Since(r.loaded) >= retryLoad {
			r.loaded = time.Now()
			r.program, r.unfit = r.load()
		}
		if r.unfit != nil {
			return r.unfit
		}
		if r.program.blind != nil {
			r.logger.Warn("steering cannot read sockets in TIME-WAIT, so a moved connection can hang if its client has used the port a minute before; "+
				"it needs a kernel with BTF", "reason", r.program.blind)
		}
		r.reach = map[netip.Addr]reach{}
	}
	self := t.Nodes[t.slot()].Address
	if r.prober != nil && (r.prober.from != self || r.prober.port != t.Port) {
		r.prober.close()
		r.prober = nil
	}
	if r.prober == nil {
		p, err := newProber(self, t.Port, rand.Uint32(), r.echoes)
		if err != nil {
			return describe("open the socket of the probes", err)
		}
		r.prober = p
	}
	if err := r.program.setSets(t); err != nil {
		return err
	}
	fresh := r.table == nil
	r.disturb(r.table, t)
	r.table = &t
	maps.DeleteFunc(r.reach, func(a netip.Addr, _ reach) bool {
		return !slices.ContainsFunc(t.Nodes, func(n Node) bool { return n.Address == a })
	})
	// Write the table before the program sees the first packet.
	if err := r.write(); err != nil {
		return err
	}
	if err := r.attach(t.Interfaces); err != nil {
		return err
	}
	if fresh {
		r.logger.Info("steering is on", "interfaces", r.on)
	}
	r.probeNew()
	return nil
}

// attach attaches the program to exactly these interfaces. One that does not exist is no reason to stop
// steering on the others, and tick tries it again.
func (r *runner) attach(want []string) (err error) {
	r.on, err = r.place.Keep(r.on, want, r.program.fd(), r.program.id)
	if attach.Missing(err) {
		return nil
	}
	return err
}

// returnGrace is how long a node that was cut off still awaits the answers of the other nodes. In a fabric, the routes
// to and from them return one by one, and some later than the node's first session. Meanwhile, it resets no connection.
const returnGrace = 2 * time.Second

// whomToAsk returns the nodes that work. Nodes that have not answered the last probe, or
// whose heartbeats are missing, are asked last.
func (r *runner) whomToAsk(now time.Time) asked {
	if r.table.CutOff {
		r.cutOff = now
	}
	a := asked{ways: map[int]way{}, unrest: r.unrest}
	var doubtful []int
	for _, slot := range r.table.others() {
		n := r.table.Nodes[slot]
		seen := r.reach[n.Address]
		switch {
		case !seen.works && now.Sub(r.cutOff) < returnGrace:
			// When the link returns, packets of other nodes' connections arrive before the first answer to a probe.
			a.awaited = append(a.awaited, slot)
			continue
		case !seen.decided:
			if n.Alive {
				a.awaited = append(a.awaited, slot)
			}
			continue
		case !seen.works:
			continue
		case !n.Alive || seen.doubtful():
			doubtful = append(doubtful, slot)
		default:
			a.order = append(a.order, slot)
		}
		if w, err := r.wayTo(n.Address); err == nil {
			a.ways[slot] = w
		}
	}
	a.order = append(a.order, doubtful...)
	return a
}

// write updates the program's table.
func (r *runner) write() error {
	t := encode(*r.table, r.whomToAsk(time.Now()))
	if t == r.told {
		return nil
	}
	if err := r.program.setTable(t); err != nil {
		return err
	}
	r.told = t
	return nil
}

// wayTo returns the route to a node. It looks up each route once a second, and after a change.
func (r *runner) wayTo(to netip.Addr) (way, error) {
	if time.Since(r.looked) >= routeInterval {
		r.ways, r.looked = map[netip.Addr]way{}, time.Now()
	}
	if w, ok := r.ways[to]; ok {
		return w, nil
	}
	w, err := wayTo(r.place.Kernel, r.prober.from, to)
	if err == nil {
		r.ways[to] = w
	}
	return w, err
}

const (
	// routeInterval is the maximum age of a route.
	routeInterval = time.Second
	// placeInterval is how often the runner checks whether all interfaces still have the program.
	// An interface that was created again has none.
	placeInterval = 500 * time.Millisecond
)

// disturb starts the time in which routers may have moved flows, if the table says that
// something has changed.
func (r *runner) disturb(before *Table, t Table) {
	if before != nil && before.Unrest == t.Unrest && before.FlowIdle == t.FlowIdle {
		return
	}
	r.unrest = attach.Monotonic() + t.FlowIdle
}

// tick sends the next probes, and checks whether routes or interfaces have changed.
func (r *runner) tick(want *Table) {
	if want == nil {
		return
	}
	if r.program == nil || r.table == nil {
		if time.Since(r.tried) >= retryLoad {
			r.adopt(want)
		}
		return
	}
	if r.routes.Any() {
		// The program sends by one interface, which may be an uplink that has just failed.
		r.looked = time.Time{}
	}
	for _, slot := range r.table.others() {
		r.probe(r.table.Nodes[slot])
	}
	err := r.write()
	if time.Since(r.placed) >= placeInterval {
		r.placed = time.Now()
		// If the lengths differ, an interface is missing, or the program could not be removed from one.
		if r.changes.Any() || len(r.on) != len(r.table.Interfaces) {
			err = errors.Join(err, r.attach(r.table.Interfaces))
		}
	}
	if err != nil {
		r.adopt(want)
		return
	}
	r.tell()
}

// probeNew sends the first probes to nodes that have not been probed yet.
func (r *runner) probeNew() {
	for _, slot := range r.table.others() {
		if n := r.table.Nodes[slot]; r.reach[n.Address].number == 0 {
			r.probe(n)
		}
	}
}

func (r *runner) probe(n Node) {
	next, number, big := r.reach[n.Address].next()
	size := 0
	w, err := r.wayTo(n.Address)
	if err == nil {
		if big {
			size = w.mtu - overhead(n.Address)
		}
		err = r.prober.send(n.Address, number, size)
	}
	if err != nil {
		next = next.failed(err)
	}
	r.reach[n.Address] = next
}

// calm reports whether all other nodes have answered their probes so far. Then further answers
// change nothing.
func (r *runner) calm() bool {
	for _, one := range r.reach {
		if !one.calm() {
			return false
		}
	}
	return true
}

// listen processes all answers that have come.
func (r *runner) listen() {
	if r.table == nil {
		return
	}
	changed := false
	for _, a := range r.prober.take() {
		before, known := r.reach[a.from]
		if !known {
			continue
		}
		after := before.heard(a.echo)
		r.reach[a.from] = after
		changed = changed || after.works != before.works || after.decided != before.decided || after.doubtful() != before.doubtful()
	}
	if !changed {
		return
	}
	if err := r.write(); err != nil {
		r.logger.Error("steering: the kernel keeps its old table, the new one was refused", "error", err)
	}
	r.tell()
}

// tell publishes the present state, if it has changed.
func (r *runner) tell() {
	next := state{on: true, asked: true, table: *r.table, program: r.program, reach: make([]reach, len(r.table.Nodes))}
	for slot, n := range r.table.Nodes {
		next.reach[slot] = r.reach[n.Address]
	}
	r.mu.Lock()
	before := r.state
	r.mu.Unlock()
	if before.on && slices.EqualFunc(before.reach, next.reach, func(a, b reach) bool {
		return a.works == b.works && a.decided == b.decided && a.why == b.why &&
			a.fellSilent() == b.fellSilent() && a.missed() == b.missed()
	}) && slices.Equal(before.table.Nodes, next.table.Nodes) && slices.Equal(before.table.Interfaces, next.table.Interfaces) {
		return
	}
	for slot, n := range next.table.Nodes {
		if slot < len(before.reach) && slot < len(before.table.Nodes) && before.table.Nodes[slot].Name == n.Name && before.reach[slot].works != next.reach[slot].works {
			r.logger.Info("steering: peer reachability changed", "peer", n.Name, "works", next.reach[slot].works, "why", next.reach[slot].why)
		}
	}
	r.publish(next)
}

// end removes the program from the interfaces.
func (r *runner) end() {
	for _, device := range r.on {
		if err := r.place.Detach(device, r.program.id); err != nil {
			r.logger.Warn("steering: could not remove the program from an interface", "error", err)
		}
	}
	r.on, r.table, r.told, r.reason = nil, nil, steerTable{}, nil
	if r.prober != nil {
		r.prober.close()
		r.prober = nil
	}
	if r.program != nil {
		r.publish(state{}) // after this, no other goroutine reads the program's counts
		r.program.close()
		r.program = nil
	}
}
