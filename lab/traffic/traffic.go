// Package traffic is the client in a drill. Its prober opens a new connection at every tick
// of its schedule, without waiting for the earlier ones. It also holds connections open and
// sends requests on them. It records all results (package record), and other packages judge
// them.
//
// Plain HTTP probes run on one thread with one epoll set. The same two cores may also run three
// nodes, a router and their backends. A goroutine and an *http.Client for each probe would
// disturb the measurement. The other exchanges are for real services, at lower rates.
package traffic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/lab/traffic/record"
)

// Config describes the traffic, and limits it.
type Config struct {
	Target   netip.AddrPort // target of the probes, and of Held connections by HTTP
	Interval time.Duration  // time between two probes; 100µs to 1m
	Timeout  time.Duration  // time limit of one probe, after it was sent; 1ms to 1m
	Duration time.Duration  // length of the schedule; above 0, at most 24h
	Count    int            // largest number of probes; 0: as many as Duration has ticks
	// MaxInFlight is the largest number of open connections, 1 to 16384. If there are that
	// many at a tick, its probe is recorded as NotSent.
	MaxInFlight  int
	Exchange     Exchange // empty: HTTP
	TLS          bool     // the exchange starts with a TLS handshake; not over UDP
	HTTP3        bool     // HTTP probes and held HTTP connections use HTTP/3
	Send         string   // the data of the exchanges TCP and UDP
	Head         bool     // HTTP requests are HEAD, not GET
	Path         string   // path of the request, begins with /
	Host         string   // the Host header, the TLS server name, or the name in a DNS query; empty: the target's address
	ExpectStatus int      // 200 to 599: any other status is a wrong answer
	NodeHeader   string   // header of the answer that names the node; empty: none
	// RequirePeer means that an answer must have a "peer" in its JSON body, or the
	// NodeHeader. An answer without it counts as wrong, since it came from another server.
	RequirePeer bool
	Held        []HeldConfig
}

// Validate reports all errors at once, each with its field.
func (c Config) Validate() error {
	var errs []error
	bad := func(field, format string, args ...any) {
		errs = append(errs, fmt.Errorf("%s: %s", field, fmt.Sprintf(format, args...)))
	}
	if !c.Target.IsValid() || c.Target.Port() == 0 {
		bad("target", "must be an address and a port, such as 198.51.100.1:80")
	}
	if c.Interval < 100*time.Microsecond || c.Interval > time.Minute {
		bad("interval", "%v is not between 100µs and 1m", c.Interval)
	}
	if c.Timeout < time.Millisecond || c.Timeout > time.Minute {
		bad("timeout", "%v is not between 1ms and 1m", c.Timeout)
	}
	if c.Duration <= 0 || c.Duration > 24*time.Hour {
		bad("duration", "%v must be greater than 0 and at most 24h", c.Duration)
	}
	if c.Count < 0 {
		bad("count", "%d is negative", c.Count)
	}
	if c.MaxInFlight < 1 || c.MaxInFlight > 16384 {
		bad("max_in_flight", "%d is not between 1 and 16384", c.MaxInFlight)
	}
	if c.ExpectStatus < 200 || c.ExpectStatus > 599 {
		bad("expect_status", "%d is not between 200 and 599", c.ExpectStatus)
	}
	if exchanges[cmp.Or(c.Exchange, HTTP)] == nil {
		bad("exchange", "%q is unknown", c.Exchange)
	}
	if c.TLS && c.Exchange.Network() == "udp" {
		bad("tls", "does not apply to UDP")
	}
	if c.HTTP3 && cmp.Or(c.Exchange, HTTP) != HTTP {
		bad("http3", "applies only to HTTP")
	}
	if _, err := dnsQuery(c.Host, 0); c.Exchange == DNS && err != nil {
		bad("host", "%q: %v", c.Host, err)
	}
	checkText(bad, "path", c.Path, "host", c.Host)
	for i, h := range c.Held {
		h.validate(func(field, format string, args ...any) { bad(fmt.Sprintf("held[%d].%s", i, field), format, args...) })
	}
	return errors.Join(errs...)
}

// ticks returns the number of probes in the schedule, and which limit sets it.
func (c Config) ticks() (n int, why string) {
	n = max(1, int(c.Duration/c.Interval))
	if c.Count > 0 && c.Count < n {
		return c.Count, "count"
	}
	return n, "deadline"
}

// checkText reports a path and a host that would make the head of the request invalid.
func checkText(bad func(field, format string, args ...any), pathField, path, hostField, host string) {
	if !strings.HasPrefix(path, "/") || strings.ContainsAny(path, " \r\n\t") {
		bad(pathField, "%q: must be a path that begins with / and contains no whitespace", path)
	}
	if strings.ContainsAny(host, " \r\n\t/") {
		bad(hostField, "%q: must be a host name or address", host)
	}
}

// Prober sends the traffic of its Config once.
type Prober struct {
	config Config
	log    *slog.Logger
	clock  clock

	migration migration
}

// New checks the configuration, and sends nothing.
func New(c Config, log *slog.Logger) (*Prober, error) {
	if err := c.Validate(); err != nil {
		return nil, fmt.Errorf("probe configuration: %w", err)
	}
	c.Exchange = cmp.Or(c.Exchange, HTTP)
	return &Prober{config: c, log: log, migration: migration{scouts: make(chan struct{}, maxScouts)}}, nil
}

// Run sends the traffic until the schedule or ctx ends. Then it waits for the open
// connections, for at most Timeout. It calls emit for each line of the record, one at a time,
// with Begin first and End last. An error means that there is no complete record. The end of
// ctx is not an error.
func (p *Prober) Run(ctx context.Context, emit func(record.Line)) error {
	p.clock = newClock()
	var mu sync.Mutex
	write := func(l record.Line) {
		mu.Lock()
		defer mu.Unlock()
		emit(l)
	}
	held := 0
	for _, h := range p.config.Held {
		held += h.Count
	}
	write(record.Line{Begin: &record.Begin{
		Target: p.config.Target.String(), Interval: int64(p.config.Interval), Timeout: int64(p.config.Timeout),
		Started: p.clock.now(), Held: held,
	}})

	// When the schedule ends, the held connections are closed.
	heldCtx, stopHeld := context.WithCancel(ctx)
	defer stopHeld()
	var group sync.WaitGroup
	slot := 0
	for _, h := range p.config.Held {
		for range h.Count {
			conn := &heldConn{config: h, target: p.config.Target, probes: &p.config, slot: slot, clock: p.clock, emit: write, migration: &p.migration}
			slot++
			group.Go(func() { conn.run(heldCtx) })
		}
	}
	sent, why, err := p.send(ctx, write)
	stopHeld()
	group.Wait()
	if err != nil {
		return err
	}
	write(record.Line{End: &record.End{Ended: p.clock.now(), Sent: sent, CPU: cpuTime(), Why: why}})
	p.log.Debug("probing ended", "why", why, "sent", sent)
	return nil
}

// send sends the probes. It returns their number, and why it has ended.
func (p *Prober) send(ctx context.Context, emit func(record.Line)) (sent int, why string, err error) {
	if p.config.Exchange != HTTP || p.config.TLS || p.config.HTTP3 {
		sent, why = (&calls{config: p.config, clock: p.clock, emit: emit}).run(ctx)
		return sent, why, nil
	}
	l, err := newLoop(p.config, p.clock, emit)
	if err != nil {
		return 0, "", err
	}
	why, err = l.run(ctx)
	return l.next, why, err
}

// clock returns the wall-clock time in nanoseconds. Changes of the wall clock do not affect
// it: it adds the monotonic time since its creation to the time at its creation.
type clock struct {
	start time.Time
	wall  int64
}

func newClock() clock {
	start := time.Now()
	return clock{start: start, wall: start.UnixNano()}
}

func (c clock) now() int64 { return c.wall + int64(time.Since(c.start)) }

// cpuTime returns the CPU time that this process has used so far, user and system, in ns.
func cpuTime() int64 {
	var u unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &u); err != nil {
		return 0
	}
	return u.Utime.Nano() + u.Stime.Nano()
}
