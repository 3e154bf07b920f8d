package traffic

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/http3"
	"github.com/quic-go/quic-go/quicvarint"

	"github.com/pharos-lb/pharos/lab/traffic/record"
	"github.com/pharos-lb/pharos/lab/wait"
)

// pingAfter is how long a QUIC client stays silent. After a silent loss, a stateless reset only answers a packet,
// and a server learns of a rebinding only from a packet, so a silent client would measure its own timeout.
const pingAfter = 200 * time.Millisecond

// errRepeat means that the server has not processed a request, and has said so (RFC 9114 sections 4.1.1 and 5.2).
// Only such a request is repeated on a new connection.
var errRepeat = errors.New("the server refused the request")

// h3Conn is an HTTP/3 connection with a UDP port of its own.
type h3Conn struct {
	config     *Config
	socket     *natSocket
	next       *natSocket        // the socket that it moves to, and closes; nil: none
	transports []*quic.Transport // one for each path
	conn       *quic.Conn
	client     *http3.RawClientConn
	goAway     atomic.Int64 // the first stream that the server will not process
	readers    sync.WaitGroup
}

// dialHTTP3 connects from a socket, which the caller closes. TLS is as in startTLS.
func dialHTTP3(ctx context.Context, config *Config, socket *natSocket) (*h3Conn, error) {
	transport := &quic.Transport{Conn: socket}
	conn, err := transport.Dial(ctx, net.UDPAddrFromAddrPort(config.Target),
		&tls.Config{ServerName: hostOf(config.Host), InsecureSkipVerify: true, NextProtos: []string{http3.NextProtoH3}},
		&quic.Config{KeepAlivePeriod: pingAfter, HandshakeIdleTimeout: time.Minute})
	if err != nil {
		return nil, errors.Join(err, transport.Close())
	}
	c := &h3Conn{config: config, socket: socket, transports: []*quic.Transport{transport}, conn: conn}
	c.client = (&http3.Transport{DisableCompression: true}).NewRawClientConn(conn)
	c.goAway.Store(math.MaxInt64)
	c.readers.Go(func() {
		for {
			stream, err := conn.AcceptUniStream(context.Background())
			if err != nil {
				return
			}
			c.readers.Go(func() { c.readControl(quicvarint.NewReader(stream)) })
		}
	})
	return c, nil
}

// readControl follows the control stream (RFC 9114 section 6.2.1), since quic-go does not tell which requests a GOAWAY refuses.
func (c *h3Conn) readControl(in quicvarint.Reader) {
	const controlStream, goAwayFrame = 0, 7
	if kind, err := quicvarint.Read(in); err != nil || kind != controlStream {
		return
	}
	for {
		kind, _ := quicvarint.Read(in) // the next read returns the same error
		size, err := quicvarint.Read(in)
		if err != nil {
			return
		}
		if kind != goAwayFrame {
			_, _ = io.CopyN(io.Discard, in, int64(size))
		} else if id, err := quicvarint.Read(in); err == nil {
			c.goAway.Store(int64(id))
		}
	}
}

func (c *h3Conn) close() {
	_ = c.conn.CloseWithError(quic.ApplicationErrorCode(http3.ErrCodeNoError), "")
	for _, t := range c.transports {
		_ = t.Close()
	}
	c.readers.Wait()
	if c.next != nil {
		_ = c.next.Close()
	}
}

// ask makes one request. If meanwhile is not nil, it runs while the request is in flight.
func (c *h3Conn) ask(ctx context.Context, path string, meanwhile func() error) (answer, error) {
	if c.goAway.Load() != math.MaxInt64 {
		return answer{}, errRepeat
	}
	stream, err := c.client.OpenRequestStream(ctx)
	if err != nil {
		return answer{}, c.failure(err, math.MaxInt64-1)
	}
	defer context.AfterFunc(ctx, func() { _ = stream.SetDeadline(time.Unix(1, 0)) })()
	a, err := c.exchange(stream, path, meanwhile)
	return a, c.failure(err, int64(stream.StreamID()))
}

// failure returns errRepeat in place of an error with which the server has refused a stream.
func (c *h3Conn) failure(err error, stream int64) error {
	if e, ok := errors.AsType[*http3.Error](err); ok && e.Remote && (e.ErrorCode == http3.ErrCodeRequestRejected || stream >= c.goAway.Load()) {
		return errRepeat
	}
	return err
}

func (c *h3Conn) exchange(stream *http3.RequestStream, path string, meanwhile func() error) (answer, error) {
	method, host := c.config.methodAndHost(c.config.Target)
	request, err := http.NewRequest(method, "https://"+host+path, nil)
	if err != nil {
		return answer{}, err
	}
	request.Header.Set("User-Agent", userAgent)
	// If the server has stopped the stream or the connection, reading tells why.
	if stream.SendRequestHeader(request) == nil && stream.Close() == nil && meanwhile != nil {
		if err := meanwhile(); err != nil {
			return answer{}, err
		}
	}
	response, err := stream.ReadResponse()
	for err == nil && response.StatusCode < 200 {
		response, err = stream.ReadResponse()
	}
	if err != nil {
		return answer{}, fmt.Errorf("read the answer: %w", err)
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, maxAnswer+1))
	if err != nil {
		return answer{}, fmt.Errorf("read the body: %w", err)
	}
	if err := short(body, false); err != nil {
		return answer{}, err
	}
	a := answer{status: response.StatusCode, node: response.Header.Get(c.config.NodeHeader)}
	a.identify(body)
	return a, nil
}

// probeHTTP3 makes one request on a new connection, and fills in its result.
func (s *calls) probeHTTP3(p *record.Probe) {
	ctx, cancel := context.WithTimeout(context.Background(), s.config.Timeout)
	defer cancel()
	p.Sent = s.clock.now()
	once := func() error {
		p.Stage, p.Connected = record.Connecting, 0
		socket, err := newNATSocket()
		if err != nil {
			return err
		}
		defer socket.Close()
		c, err := dialHTTP3(ctx, &s.config, socket)
		if err != nil {
			return err
		}
		defer c.close()
		p.Stage, p.Connected = record.Established, s.clock.now()
		a, err := c.ask(ctx, s.config.Path, nil)
		if err != nil {
			return err
		}
		a.describe(p, &s.config)
		return a.check(&s.config)
	}
	err := once()
	for errors.Is(err, errRepeat) && ctx.Err() == nil {
		err = once()
	}
	if p.Ended, p.Outcome = s.clock.now(), record.OK; err != nil {
		p.Outcome, p.Detail = quicOutcome(err), err.Error()
	}
}

// liveHTTP3 is like live. The next connection in the slot repeats a request that the server has refused.
func (h *heldConn) liveHTTP3(ctx context.Context) record.Held {
	life := record.Held{Slot: h.slot, Stage: record.Connecting, Opened: h.clock.now()}
	err := h.converseHTTP3(ctx, &life)
	switch life.Ended = h.clock.now(); {
	case errors.Is(err, context.Canceled):
		life.Outcome = record.OK
	case errors.Is(err, errRepeat):
		life.Outcome = record.Finished
	default:
		life.Outcome, life.Detail = quicOutcome(err), err.Error()
	}
	return life
}

func (h *heldConn) converseHTTP3(ctx context.Context, life *record.Held) error {
	socket, err := newNATSocket()
	if err != nil {
		return err
	}
	defer socket.Close()
	var c *h3Conn
	if err := h.within(ctx, func(ctx context.Context) (err error) { c, err = dialHTTP3(ctx, h.probes, socket); return err }); err != nil {
		return err
	}
	defer c.close()
	life.Stage, life.Connected = record.Established, h.clock.now()
	// The first request is a probe's, so that the time until a client is served again has no delay of the server in it.
	for path := h.probes.Path; ; path = h.config.Path {
		next := h.nextPath(ctx, life)
		err := h.within(ctx, func(ctx context.Context) error {
			var move func() error
			if next != nil {
				c.next, move = next, func() error { return h.move(ctx, c, life) }
			}
			asked := h.clock.now()
			a, err := c.ask(ctx, path, move)
			if err == nil {
				err = h.note(a, life)
			}
			if err == nil {
				h.answered(life, asked)
			}
			return err
		})
		if err != nil {
			return err
		}
		_ = wait.Pause(ctx, h.config.Every)
		if e, ok := errors.AsType[*quic.ApplicationError](context.Cause(c.conn.Context())); ok && http3.ErrCode(e.ErrorCode) == http3.ErrCodeNoError {
			return errRepeat // closed in order between two requests
		}
	}
}

// within runs one step of a connection, unless ctx has ended. A step that has started runs to its end: QUIC fails
// silently, so a stalled connection would otherwise count as alive.
func (h *heldConn) within(ctx context.Context, do func(context.Context) error) error {
	if ctx.Err() != nil {
		return context.Canceled
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), h.config.Timeout)
	defer cancel()
	return do(ctx)
}

// quicOutcome returns the outcome for an error of a handshake or a request.
func quicOutcome(err error) record.Outcome {
	if _, ok := errors.AsType[*quic.StatelessResetError](err); ok {
		return record.Reset
	}
	if e, ok := errors.AsType[*quic.TransportError](err); ok && e.ErrorCode == quic.ConnectionRefused || errors.Is(err, errRepeat) {
		return record.Refused
	}
	return exchangeOutcome(err)
}
