package bench

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// idleRounds limits the rounds of the cases that measure memory. Each takes long, and memory varies less than CPU time.
const idleRounds = 3

// idleCases returns the cases that measure the memory of connections. A tunnel also needs a connection to a server, so these
// cases have fewer.
func idleCases() []benchCase {
	const (
		host    = " HTTP/1.1\r\nHost: bench.example\r\n"
		get     = "GET /small" + host + "\r\n"
		upgrade = "GET " + ownPath + host + "Connection: Upgrade\r\nUpgrade: websocket\r\nOrigin: http://bench.example\r\n" +
			"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n"
		// These are the preface, empty SETTINGS, HEADERS for GET /small, and the acknowledgement of the server's SETTINGS.
		get2 = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + "\x00\x00\x00\x04\x00\x00\x00\x00\x00" +
			"\x00\x00\x19\x01\x05\x00\x00\x00\x01" + "\x82\x87\x44\x06/small\x41\x0dbench.example"
		settled = "\x00\x00\x00\x04\x01\x00\x00\x00\x00"
	)
	body := strings.Repeat("x", 128)
	all := []benchCase{
		{name: "http-idle", idle: 20_000, client: idleClient{port: httpPort, request: get, answered: body}},
		{name: "https-idle", idle: 10_000, client: idleClient{port: httpsPort, protocol: "http/1.1", request: get, answered: body}, configure: patient},
		{name: "http2-idle", idle: 10_000, client: idleClient{port: httpsPort, protocol: "h2", request: get2, answered: body, then: settled}, configure: patient},
		{name: "tcp-idle", idle: 3500, client: idleClient{port: tcpPort, request: get, answered: body}},
		{name: "websocket-idle", idle: 3500, client: idleClient{port: httpPort, request: upgrade, answered: "HTTP/1.1 101"}, prepare: serveEchoes, configure: streaming},
		{name: "http-stalled", idle: 500, client: idleClient{port: httpPort, request: "GET /1m" + host + "\r\n", answered: body, stalls: true}},
	}
	for i := range all {
		all[i].unit, all[i].cores = "connections", 2
	}
	return all
}

// patient raises the idle timeouts. On a busy machine, the TLS handshakes of a case take longer than the usual minute.
func patient(*box) (s settings) {
	s.pharos.listener = "    timeouts: {idle: 1h}\n"
	s.haproxy.frontend = "  timeout client 1h\n"
	s.nginx.server = "    keepalive_timeout 1h;\n"
	return s
}

// hold opens the idle connections of a case. It measures how
// much memory of the proxy they take.
func (b *box) hold(ctx context.Context, c benchCase, p *Process) (Sample, error) {
	n := b.idle(c)
	open := make([]io.Closer, n)
	defer func() {
		for _, c := range open {
			if c != nil {
				_ = c.Close()
			}
		}
	}()
	// The first connections also cause memory to be used that does not depend on their
	// number. So they are not included.
	first := n / 20
	if err := c.client.fill(ctx, b, open[:first]); err != nil {
		return Sample{}, err
	}
	before, err := p.memory()
	if err != nil {
		return Sample{}, err
	}
	if err := c.client.fill(ctx, b, open[first:]); err != nil {
		return Sample{}, err
	}
	after, err := p.memory()
	if err != nil {
		return Sample{}, err
	}
	s := Sample{Units: n, Memory: (after - before) / int64(n-first)}
	for _, c := range open {
		if !established(c) { // It would count as a connection that takes no memory.
			s.Failed, s.Why = s.Failed+1, "the proxy closed the connection before its memory was measured"
		}
	}
	return s, nil
}

// established reports whether neither side has closed a connection, even if it has unread data.
func established(c io.Closer) (is bool) {
	if q, ok := c.(idleQUIC); ok {
		return q.Context().Err() == nil
	}
	if raw, err := c.(*net.TCPConn).SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
			is = err == nil && info.State == unix.BPF_TCP_ESTABLISHED
		})
	}
	return is
}

// idle returns how many idle connections of a case every proxy can hold with the available file descriptors. Pharos and
// HAProxy reserve two for each. Pharos keeps a further reserve, and closes idle connections as it gets near that.
func (b *box) idle(c benchCase) int { return min(c.idle, b.files*2/5) }

// idleClient opens a connection, makes one request, and then stays silent.
type idleClient struct {
	port     int
	protocol string // for ALPN; empty: no TLS
	request  string
	answered string // The client reads until it has got this.
	then     string // The client sends this last.
	stalls   bool   // The response is large, and the client reads only its beginning.
}

// openers is how many connections are opened at a time, so that the client and the proxy do not wait for each other.
const openers = 8

// fill opens a connection for each element of conns. After an error, some elements stay nil.
func (ic idleClient) fill(ctx context.Context, b *box, conns []io.Closer) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var group sync.WaitGroup
	for opener := range openers {
		group.Go(func() {
			for i := opener; i < len(conns) && ctx.Err() == nil; i += openers {
				var err error
				if conns[i], err = ic.open(ctx, b); err != nil {
					fail(fmt.Errorf("connection %d of %d: %w", i+1, len(conns), err))
				}
			}
		})
	}
	group.Wait()
	return context.Cause(ctx)
}

func (ic idleClient) open(ctx context.Context, b *box) (io.Closer, error) {
	if ic.protocol == "h3" {
		return b.openIdleQUIC(ctx)
	}
	var dialer net.Dialer
	if ic.stalls {
		dialer.Control = smallSegments
	}
	raw, err := dialer.DialContext(ctx, "tcp", fmt.Sprintf("%s:%d", b.vip, ic.port))
	if err != nil {
		return nil, err
	}
	_ = raw.(*net.TCPConn).SetLinger(0)
	_ = raw.SetDeadline(time.Now().Add(time.Minute))
	c := raw
	if ic.protocol != "" { // Like a browser, it offers a post-quantum key share.
		c = tls.Client(raw, &tls.Config{RootCAs: b.tls.roots, ServerName: "bench.example", NextProtos: []string{ic.protocol}})
	}
	_, err = io.WriteString(c, ic.request)
	answer, read := make([]byte, 4096), 0
	for err == nil && !bytes.Contains(answer[:read], []byte(ic.answered)) {
		var n int
		n, err = io.ReadAtLeast(c, answer[read:], 1)
		read += n
	}
	if err == nil && ic.then != "" {
		_, err = io.WriteString(c, ic.then)
	}
	if err != nil {
		_ = raw.Close()
		return nil, fmt.Errorf("after %.40q: %w", answer[:read], err)
	}
	return raw, nil
}

// smallSegments gives a socket the segment size of Ethernet. With that of loopback, the kernel would buffer a whole response.
func smallSegments(_, _ string, raw syscall.RawConn) error {
	var failed error
	err := raw.Control(func(fd uintptr) {
		failed = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_MAXSEG, 1460)
	})
	return errors.Join(err, failed)
}
