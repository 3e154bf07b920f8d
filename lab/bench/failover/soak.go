package failover

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"text/tabwriter"
	"time"

	"github.com/pharos-lb/pharos/lab/netns"
	"github.com/pharos-lb/pharos/lab/topo"
)

// SoakOptions are the settings of RunSoak.
type SoakOptions struct {
	Contenders []string      // names; all run at the same time
	Duration   time.Duration // how long the load lasts: 1 s to 24 h
	Nice       int           // nice value of wrk: 0 to 19
	Binary     string        // absolute path of pharos
	Lab        string        // The names of the labs begin with it.
	Progress   func(string)  // called with each step
}

// Validate reports every fault at once.
func (o SoakOptions) Validate() error {
	contenders, _, err := Select(o.Contenders, nil)
	errs := []error{err}
	if len(o.Contenders) == 0 || slices.ContainsFunc(contenders, func(c Contender) bool { return c.names }) {
		errs = append(errs, errors.New("contender: name one or more contenders that have a VIP"))
	}
	if o.Duration < time.Second || o.Duration > 24*time.Hour {
		errs = append(errs, fmt.Errorf("duration: %v is not between 1s and 24h", o.Duration))
	}
	if o.Nice < 0 || o.Nice > 19 {
		errs = append(errs, fmt.Errorf("nice: %d is not between 0 and 19", o.Nice))
	}
	return errors.Join(errs...)
}

// RunSoak counts the failovers of healthy nodes under full load. The nodes have priority over other work on the
// machine, as in Run, and as the manual demands for the fast settings.
func RunSoak(ctx context.Context, o SoakOptions) (*SoakReport, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	contenders, _, _ := Select(o.Contenders, nil)
	if err := errors.Join(checkPrograms(contenders), missing(map[string]string{"wrk": "wrk"})); err != nil {
		return nil, err
	}
	r := &SoakReport{Schema: schema, Duration: o.Duration.Truncate(time.Second).String(), Load: loadAverage(), Faults: []string{}}
	if err := o.run(ctx, contenders, nil, r); err != nil {
		return nil, err
	}
	r.Load += " to " + loadAverage()
	for _, row := range r.Rows {
		if contender(row.Contender).Ours && len(row.Failovers)+row.Dropped > 0 {
			r.Faults = append(r.Faults, fmt.Sprintf("%s: false failovers: %d, dropped BGP sessions: %d; the goal is none", row.Contender, len(row.Failovers), row.Dropped))
		}
	}
	return r, nil
}

// run starts each contender that has no lab yet, and then loads all of them.
func (o SoakOptions) run(ctx context.Context, contenders []Contender, labs []*netns.Lab, r *SoakReport) error {
	if i := len(labs); i < len(contenders) {
		c := contenders[i]
		o.Progress("starting " + c.Name)
		return inLab(ctx, fmt.Sprintf("%s-%d", o.Lab, i+1), c.topology(), o.Binary, func(lab *netns.Lab) error {
			lab, err := c.startAhead(ctx, lab)
			if err != nil {
				return fmt.Errorf("bring %s up: %w", c.Name, err)
			}
			return o.run(ctx, contenders, append(labs, lab), r)
		})
	}
	o.Progress("sending requests for " + r.Duration)
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	r.Rows = make([]SoakRow, len(labs))
	var group sync.WaitGroup
	for i, c := range contenders {
		group.Go(func() {
			if err := o.soak(ctx, labs[i], c, &r.Rows[i]); err != nil {
				cancel(fmt.Errorf("%s: %w", c.Name, err))
			}
		})
	}
	group.Wait()
	return context.Cause(ctx)
}

// startAhead starts a contender, gives its nodes priority, and waits until the VIP is where it belongs.
func (c Contender) startAhead(ctx context.Context, lab *netns.Lab) (*netns.Lab, error) {
	lab, _, err := c.start(ctx, lab)
	if err != nil {
		return nil, err
	}
	for _, n := range lab.NodesOf(topo.RoleNode) {
		if err := allAhead(lab, n.Name); err != nil {
			return nil, err
		}
	}
	if c.Segment {
		err = atHome(ctx, lab, atHomeFor)
	}
	return lab, err
}

// soak loads one lab. The kernel of the router or the client reports each change of the path to the VIP, so even the
// shortest failover counts, and all contenders are judged alike.
func (o SoakOptions) soak(ctx context.Context, lab *netns.Lab, c Contender, row *SoakRow) error {
	row.Contender, row.Failovers = c.Name, []float64{}
	client, nodes := lab.NodesOf(topo.RoleClient)[0].Name, lab.NodesOf(topo.RoleNode)
	path := pathWatch{vip: lab.VIPs()[0]}
	observer, table := client, "neigh"
	if c.Segment {
		home, err := lab.HardwareAddress(ctx, nodes[0].Name)
		if err != nil {
			return err
		}
		path.hops = []string{home}
	} else {
		observer, table = lab.NodesOf(topo.RoleRouter)[0].Name, "route"
		for _, n := range nodes {
			path.hops = append(path.hops, n.Addresses[0].String())
		}
	}
	before, err := droppedSessions(ctx, lab)
	if err != nil {
		return err
	}
	watching, stop := context.WithCancel(ctx)
	defer stop()
	monitor := lab.Command(watching, observer, "ip", "-oneline", "monitor", table)
	changes, err := monitor.StdoutPipe()
	if err == nil {
		err = monitor.Start()
	}
	if err != nil {
		return fmt.Errorf("watch the path to the VIP: %w", err)
	}
	began, endedEarly := time.Now(), make(chan bool, 1)
	go func() {
		for lines := bufio.NewScanner(changes); lines.Scan(); {
			if path.failsOver(lines.Text()) {
				at := time.Since(began).Round(time.Millisecond)
				row.Failovers = append(row.Failovers, at.Seconds())
				o.Progress(fmt.Sprintf("%s: a false failover after %v", c.Name, at))
			}
		}
		endedEarly <- watching.Err() == nil
	}()
	out, err := lab.Command(ctx, client, "nice", "-n", strconv.Itoa(o.Nice), "wrk", "--threads", "2", "--connections", "64",
		"--duration", strconv.Itoa(int(o.Duration.Seconds())), "http://"+netip.AddrPortFrom(path.vip, httpPort).String()+"/").CombinedOutput()
	stop()
	early := <-endedEarly
	_ = monitor.Wait() // It was killed.
	switch {
	case err != nil:
		return fmt.Errorf("run wrk: %w: %s", err, out)
	case early:
		return fmt.Errorf("ip monitor on %s ended before the load", observer)
	}
	after, err := droppedSessions(ctx, lab)
	row.Dropped = after - before
	return errors.Join(err, row.readLoad(string(out)))
}

// droppedSessions returns how many BGP sessions the routers of a lab have lost. A session that returns before a busy
// router has changed its routes shows only here.
func droppedSessions(ctx context.Context, lab *netns.Lab) (n int, err error) {
	for _, r := range lab.NodesOf(topo.RoleRouter) {
		var summary struct {
			Peers map[string]struct {
				Dropped int `json:"connectionsDropped"`
			} `json:"peers"`
		}
		out, err := lab.Command(ctx, r.Name, "vtysh", "-c", "show bgp ipv4 unicast summary json").Output()
		if err == nil {
			err = json.Unmarshal(out, &summary)
		}
		if err == nil && len(summary.Peers) == 0 {
			err = errors.New("it lists none")
		}
		if err != nil {
			return 0, fmt.Errorf("read the BGP sessions of %s: %w", r.Name, err)
		}
		for _, p := range summary.Peers {
			n += p.Dropped
		}
	}
	return n, nil
}

// pathWatch follows the output of "ip -oneline monitor" for routes or neighbors.
type pathWatch struct {
	vip      netip.Addr
	hops     []string // the next hops or the MAC address of the VIP while all nodes are healthy
	degraded bool     // One of them is missing.
}

// failsOver reports whether a line shows the start of a failover. The return to the healthy state is not another one.
func (p *pathWatch) failsOver(line string) bool {
	line, deleted := strings.CutPrefix(line, "Deleted ")
	words := strings.Fields(line)
	if len(words) == 0 || words[0] != p.vip.String() {
		return false
	}
	if !slices.Contains(words, "via") && (deleted || !slices.Contains(words, "lladdr")) {
		return false // The client has no MAC address at the moment, which says nothing about the holder.
	}
	was := p.degraded
	p.degraded = deleted || slices.ContainsFunc(p.hops, func(hop string) bool { return !slices.Contains(words, hop) })
	return p.degraded && !was
}

// SoakReport is the result of RunSoak.
type SoakReport struct {
	Schema   int       `json:"schema"` // version of this JSON: 1
	Duration string    `json:"duration"`
	Load     string    `json:"load"` // load averages of one minute, at the start and the end
	Rows     []SoakRow `json:"rows"`
	Faults   []string  `json:"faults"` // where Pharos misses its goal
}

// SoakRow is the result of one contender.
type SoakRow struct {
	Contender string    `json:"contender"`
	Requests  int       `json:"requests"`
	Errors    int       `json:"errors"`    // socket errors, timeouts and responses with an error status
	Failovers []float64 `json:"failovers"` // when each began, in seconds after the start of the load
	Dropped   int       `json:"dropped"`   // BGP sessions that the router has lost
}

var (
	wrkRequests = regexp.MustCompile(`(\d+) requests in`)
	wrkErrors   = regexp.MustCompile(`(?:connect|read|write|timeout|3xx responses:) (\d+)`)
)

// readLoad takes the counts from the output of wrk.
func (row *SoakRow) readLoad(out string) error {
	if m := wrkRequests.FindStringSubmatch(out); m != nil {
		row.Requests, _ = strconv.Atoi(m[1])
	}
	for _, m := range wrkErrors.FindAllStringSubmatch(out, -1) {
		n, _ := strconv.Atoi(m[1])
		row.Errors += n
	}
	if row.Requests <= row.Errors {
		return fmt.Errorf("the lab did not serve the load: %s", out)
	}
	return nil
}

// JSON writes the report for programs.
func (r *SoakReport) JSON(w io.Writer) error { return writeJSON(w, r) }

// Table writes the report for people.
func (r *SoakReport) Table(out io.Writer) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "Healthy nodes under full load for %s. The load average was %s.\n\n", r.Duration, r.Load)
	fmt.Fprintln(w, "CONTENDER\tREQUESTS\tERRORS\tFALSE FAILOVERS\tDROPPED BGP SESSIONS")
	for _, row := range r.Rows {
		fmt.Fprintf(w, "%s\t%d\t%d\t%d\t%d\n", row.Contender, row.Requests, row.Errors, len(row.Failovers), row.Dropped)
	}
	for _, fault := range r.Faults {
		fmt.Fprintf(w, "\nmisses the goal: %s\n", fault)
	}
	return w.Flush()
}
