package traffic

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/lab/traffic/record"
	"github.com/pharos-lb/pharos/lab/wait"
)

// Protocol is the protocol of a held connection.
type Protocol string

// The protocols of held connections.
const (
	HeldHTTP Protocol = "http" // keep-alive requests, one after the other
	HeldEcho Protocol = "echo" // lines to a TCP echo server, whose first line is "BACKEND PEER"
)

// reopenDelay is the time between the end of a held connection and the next one in its place,
// so that there are not too many attempts if the target is dead.
const reopenDelay = 100 * time.Millisecond

// handshakesApart spreads the first QUIC handshakes, which would otherwise delay the first probes.
const handshakesApart = 2 * time.Millisecond

// HeldConfig describes a group of connections that are held open. With a slow path, each of
// them has an open request most of the time.
type HeldConfig struct {
	Protocol Protocol
	Target   netip.AddrPort // not valid: the probes' target (HTTP only)
	Count    int            // 1 to 4096
	Every    time.Duration  // pause between two exchanges; 0 to 1m
	Path     string         // for HTTP: path of the requests, such as /slow?ms=200
	Timeout  time.Duration  // time limit to open a connection, and of one exchange; 1ms to 1m
}

func (h HeldConfig) validate(bad func(field, format string, args ...any)) {
	switch h.Protocol {
	case HeldHTTP:
		checkText(bad, "path", h.Path, "host", "")
	case HeldEcho:
		if !h.Target.IsValid() {
			bad("target", "echo requires an address and a port")
		}
	default:
		bad("protocol", "%q: must be http or echo", h.Protocol)
	}
	if h.Count < 1 || h.Count > 4096 {
		bad("count", "%d is not between 1 and 4096", h.Count)
	}
	if h.Every < 0 || h.Every > time.Minute {
		bad("every", "%v is not between 0 and 1m", h.Every)
	}
	if h.Timeout < time.Millisecond || h.Timeout > time.Minute {
		bad("timeout", "%v is not between 1ms and 1m", h.Timeout)
	}
}

// heldConn keeps a connection open, and opens a new one when it ends.
type heldConn struct {
	config HeldConfig
	target netip.AddrPort
	probes *Config // HTTP requests are like those of the probes, except for the path
	slot   int
	clock  clock
	emit   func(record.Line)

	migration *migration
	scouted   bool // the slot has searched for its next port
}

// run holds connections until ctx ends. The connection that is open then is recorded as OK.
func (h *heldConn) run(ctx context.Context) {
	if h.config.Target.IsValid() {
		h.target = h.config.Target
	}
	live, quic := h.live, h.probes.HTTP3 && h.config.Protocol == HeldHTTP
	if quic {
		live = h.liveHTTP3
		_ = wait.Pause(ctx, time.Duration(h.slot)*handshakesApart)
	}
	for ctx.Err() == nil {
		life := live(ctx)
		h.emit(record.Line{Held: &life})
		if !quic || life.Exchanges == 0 { // over QUIC, the time until the next answer is judged
			_ = wait.Pause(ctx, reopenDelay)
		}
	}
}

// answered counts a complete exchange.
func (h *heldConn) answered(life *record.Held, asked int64) {
	now := h.clock.now()
	life.Exchanges++
	life.Asked, life.Answered, life.Slowest = asked, cmp.Or(life.Answered, now), max(life.Slowest, now-asked)
}

// live opens a connection and makes exchanges on it until it ends.
func (h *heldConn) live(ctx context.Context) record.Held {
	life := record.Held{Slot: h.slot, Stage: record.Connecting, Opened: h.clock.now()}
	end := func(o record.Outcome, detail string) record.Held {
		life.Ended, life.Outcome, life.Detail = h.clock.now(), o, detail
		return life
	}
	dialer := net.Dialer{Timeout: h.config.Timeout, KeepAlive: -1}
	conn, err := dialer.DialContext(ctx, "tcp", h.target.String())
	if ctx.Err() != nil {
		if err == nil {
			_ = conn.Close()
		}
		return end(record.OK, "")
	}
	if err != nil {
		return end(dialOutcome(err), err.Error())
	}
	defer func() { _ = conn.Close() }()
	if tcp, ok := conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // as for the probes; an error only means that a port stays in use for a minute
	}
	// When ctx ends, this interrupts a read that is waiting.
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	life.Stage, life.Connected = record.Established, h.clock.now()
	if h.config.Protocol == HeldHTTP && h.probes.TLS {
		_ = conn.SetDeadline(time.Now().Add(h.config.Timeout)) // an error shows in the handshake
		secured, err := startTLS(conn, h.probes.Host)
		if ctx.Err() != nil {
			return end(record.OK, "")
		}
		if err != nil {
			return end(exchangeOutcome(err), err.Error())
		}
		return h.converse(ctx, secured, &life, end)
	}
	return h.converse(ctx, conn, &life, end)
}

// converse makes exchanges until the connection or ctx ends. It returns the result of end.
func (h *heldConn) converse(ctx context.Context, conn net.Conn, life *record.Held, end func(record.Outcome, string) record.Held) record.Held {
	exchange := h.exchangeHTTP
	if h.config.Protocol == HeldEcho {
		exchange = h.exchangeEcho
	}
	in := bufio.NewReader(conn)
	for {
		if err := conn.SetDeadline(time.Now().Add(h.config.Timeout)); err != nil {
			return end(record.Closed, err.Error())
		}
		// Check this after setting the deadline, which may have replaced that of the
		// AfterFunc.
		if ctx.Err() != nil {
			return end(record.OK, "")
		}
		asked := h.clock.now()
		last, err := exchange(conn, in, life)
		if ctx.Err() != nil {
			return end(record.OK, "")
		}
		if err != nil {
			return end(exchangeOutcome(err), err.Error())
		}
		h.answered(life, asked)
		if last {
			return end(record.Finished, "")
		}
		// The connection is idle until the next exchange. If the server closes it in order
		// now, that does not affect an HTTP client. An echo session has no end, so there it
		// counts as a failure.
		if h.config.Every > 0 {
			_ = conn.SetReadDeadline(time.Now().Add(h.config.Every))
			if ctx.Err() != nil {
				return end(record.OK, "")
			}
			_, err := in.Peek(1)
			switch {
			case ctx.Err() != nil:
				return end(record.OK, "")
			case errors.Is(err, os.ErrDeadlineExceeded):
			case errors.Is(err, io.EOF) && h.config.Protocol == HeldHTTP:
				return end(record.Finished, "")
			case err != nil:
				return end(exchangeOutcome(err), fmt.Sprintf("idle: %v", err))
			default:
				return end(record.WrongAnswer, "the server sent unexpected data")
			}
		}
	}
}

func (h *heldConn) exchangeHTTP(conn net.Conn, in *bufio.Reader, life *record.Held) (last bool, err error) {
	if _, err := io.WriteString(conn, h.probes.httpRequest(h.target, h.config.Path)+"\r\n"); err != nil {
		return false, fmt.Errorf("write the request: %w", err)
	}
	a, err := readAnswer(in, h.probes)
	if err != nil {
		return false, err
	}
	return a.closes, h.note(a, life)
}

// note checks the status of an answer, and records who has sent it.
func (h *heldConn) note(a answer, life *record.Held) error {
	if a.status != 200 && a.status != h.probes.ExpectStatus {
		return fmt.Errorf("%w: status %d, want %d", errUnexpected, a.status, h.probes.ExpectStatus)
	}
	if a.peer != "" {
		life.Peer, life.Backend = a.peer, a.backend
	}
	if a.node != "" {
		life.Node = a.node
	}
	return nil
}

func (h *heldConn) exchangeEcho(conn net.Conn, in *bufio.Reader, life *record.Held) (last bool, err error) {
	if life.Exchanges == 0 {
		greeting, err := in.ReadString('\n')
		if err != nil {
			return false, fmt.Errorf("read the greeting: %w", err)
		}
		backend, peer, ok := strings.Cut(strings.TrimSpace(greeting), " ")
		if !ok {
			return false, fmt.Errorf("%w: greeting %q, want BACKEND PEER", errMalformed, clip(greeting))
		}
		life.Backend, life.Peer = backend, hostOf(peer)
	}
	want := fmt.Sprintf("drill %d %d\n", life.Slot, life.Exchanges)
	if _, err := io.WriteString(conn, want); err != nil {
		return false, fmt.Errorf("write a line: %w", err)
	}
	got, err := in.ReadString('\n')
	if err != nil {
		return false, fmt.Errorf("read the echo: %w", err)
	}
	if got != want {
		return false, fmt.Errorf("%w: received the echo %q after sending %q", errMalformed, clip(got), want)
	}
	return false, nil
}

// dialOutcome returns the outcome for an error of a net.Dialer.
func dialOutcome(err error) record.Outcome {
	if errors.Is(err, os.ErrDeadlineExceeded) || isTimeout(err) {
		return record.TimedOut
	}
	if errno, ok := errors.AsType[unix.Errno](err); ok {
		return connectOutcome(errno)
	}
	return record.Unreachable
}

// exchangeOutcome returns the outcome for the error of an exchange.
func exchangeOutcome(err error) record.Outcome {
	var errno unix.Errno
	switch {
	case errors.Is(err, errMalformed), errors.Is(err, errUnexpected):
		return record.WrongAnswer
	case errors.Is(err, errTruncated), errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return record.Closed
	case isTimeout(err):
		return record.TimedOut
	case errors.As(err, &errno):
		return streamOutcome(errno)
	}
	return record.Closed
}

func isTimeout(err error) bool {
	timeout, ok := errors.AsType[net.Error](err)
	return ok && timeout.Timeout()
}
