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
	"syscall"
	"time"
)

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
		{name: "https-idle", idle: 10_000, client: idleClient{port: httpsPort, protocol: "http/1.1", request: get, answered: body}},
		{name: "http2-idle", idle: 10_000, client: idleClient{port: httpsPort, protocol: "h2", request: get2, answered: body, then: settled}},
		{name: "tcp-idle", idle: 3500, client: idleClient{port: tcpPort, request: get, answered: body}},
		{name: "websocket-idle", idle: 3500, client: idleClient{port: httpPort, request: upgrade, answered: "HTTP/1.1 101"}, prepare: serveEchoes, configure: streaming},
		{name: "http-stalled", idle: 500, client: idleClient{port: httpPort, request: "GET /1m" + host + "\r\n", answered: body, stalls: true}},
	}
	for i := range all {
		all[i].unit, all[i].cores = "connections", 2
	}
	return all
}

// hold opens the idle connections of a case. It measures how
// much memory of the proxy they take.
func (b *box) hold(ctx context.Context, c benchCase, name string, p *Process) (Sample, error) {
	n := min(c.idle, b.idle(name))
	var open []net.Conn
	defer func() {
		for _, c := range open {
			_ = c.Close()
		}
	}()
	add := func(n int) error {
		for range n {
			conn, err := c.client.open(ctx, b)
			if err != nil {
				return fmt.Errorf("connection %d: %w", len(open)+1, err)
			}
			open = append(open, conn)
		}
		return nil
	}
	// The first connections also cause memory to be used that does not depend on their
	// number. So they are not included.
	if err := add(n / 20); err != nil {
		return Sample{}, err
	}
	before, err := p.memory()
	if err != nil {
		return Sample{}, err
	}
	first := len(open)
	if err := add(n - first); err != nil {
		return Sample{}, err
	}
	after, err := p.memory()
	if err != nil {
		return Sample{}, err
	}
	return Sample{Units: n, Memory: (after - before) / int64(n-first)}, nil
}

// idle returns how many connections a proxy can hold with the available file descriptors.
// HAProxy reserves two for each connection.
func (b *box) idle(proxy string) int {
	if proxy == "haproxy" {
		return (b.files - 1000) / 2
	}
	return b.files - 1000
}

// idleClient opens a connection, makes one request, and then stays silent.
type idleClient struct {
	port     int
	protocol string // for ALPN; empty: no TLS
	request  string
	answered string // The client reads until it has got this.
	then     string // The client sends this last.
	stalls   bool   // The response is large, and the client reads only its beginning.
}

func (ic idleClient) open(ctx context.Context, b *box) (net.Conn, error) {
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
