package traffic

import (
	"context"
	"errors"
	"fmt"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/lab/traffic/record"
	"github.com/pharos-lb/pharos/lab/wait"
)

// calls runs each probe on a goroutine. It is for all probes but plain HTTP: they have several
// steps or need crypto/tls, which blocks, and are sent at lower rates.
type calls struct {
	config Config
	clock  clock
	emit   func(record.Line)
}

// run sends the probes by their schedule until that or ctx ends, and waits for the open ones.
// It returns the number of probes, and why it has ended.
func (s *calls) run(ctx context.Context) (sent int, why string) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	defer RunAhead(0)()
	var (
		probes sync.WaitGroup
		open   atomic.Int64
	)
	defer probes.Wait()
	start := s.clock.now()
	limit, why := s.config.ticks()
	for ; sent < limit; sent++ {
		p := &record.Probe{Sequence: sent, Scheduled: start + int64(sent)*int64(s.config.Interval), Stage: record.Connecting}
		if wait.Pause(ctx, time.Duration(p.Scheduled-s.clock.now())) != nil {
			return sent, "stopped"
		}
		if n := open.Load(); n >= int64(s.config.MaxInFlight) {
			p.Ended, p.Outcome, p.Detail = s.clock.now(), record.NotSent, fmt.Sprintf("%d connections are in flight", n)
			s.emit(record.Line{Probe: p})
			continue
		}
		open.Add(1)
		probes.Go(func() {
			defer open.Add(-1)
			if s.config.HTTP3 {
				s.probeHTTP3(p)
			} else {
				s.probe(p)
			}
			s.emit(record.Line{Probe: p})
		})
	}
	return sent, why
}

// probe makes one exchange, and fills in its result. It closes the connection in order, since
// real servers log resets.
func (s *calls) probe(p *record.Probe) {
	c := &call{config: &s.config, deadline: time.Now().Add(s.config.Timeout)}
	network := s.config.Exchange.Network()
	p.Sent = s.clock.now()
	conn, err := (&net.Dialer{Deadline: c.deadline, KeepAlive: -1}).Dial(network, s.config.Target.String())
	if err != nil {
		p.Ended, p.Outcome, p.Detail = s.clock.now(), dialOutcome(err), err.Error()
		return
	}
	c.Conn = conn
	defer func() { _ = c.Close() }()
	if network == "tcp" { // a datagram has no connection that a re-hash could cut
		p.Stage, p.Connected = record.Established, s.clock.now()
		c.connect = time.Duration(p.Connected - p.Sent)
	}
	err = c.exchange()
	p.Ended, p.Outcome = s.clock.now(), record.OK
	c.answer.describe(p, &s.config)
	switch {
	case errors.Is(err, unix.ECONNREFUSED): // by ICMP
		p.Outcome, p.Detail = record.Refused, err.Error()
	case err != nil:
		p.Outcome, p.Detail = exchangeOutcome(err), err.Error()
	}
}

func (c *call) exchange() error {
	if err := c.SetDeadline(c.deadline); err != nil {
		return err
	}
	if c.config.TLS {
		secured, err := startTLS(c.Conn, c.config.Host)
		if err != nil {
			return err
		}
		c.Conn = secured
	}
	return exchanges[c.config.Exchange](c)
}
