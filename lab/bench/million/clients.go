package million

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	portsPerAddress = 20_000
	firstPort       = 10_000 // The clients' ports are below the range from which the node's connections take theirs.
	workers         = 32
	patience        = 2 * time.Minute // for one connection or response; emulation is slow
	// After so many timeouts in one step, the remaining connections count as errors untried. Each could take all the patience.
	mostTimeouts = 100
)

const (
	get       = "GET / HTTP/1.1\r\nHost: " + serverName + "\r\n\r\n"
	handshake = "GET / HTTP/1.1\r\nHost: " + serverName + "\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n" +
		"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n" // RFC 6455 section 1.3
	ping = "\x89\x80\x00\x00\x00\x00" // an empty WebSocket ping
)

// kind is a kind of connection.
type kind struct {
	name, port        string
	secure, websocket bool
	echoes            bool // The server returns what it gets.
}

var kinds = [...]kind{
	{name: "HTTP", port: "80"},
	{name: "HTTPS", port: "443", secure: true},
	{name: "WebSocket", port: "80", websocket: true, echoes: true},
	{name: "TCP", port: "7", echoes: true},
}

// clients holds the connections. An idle one has no goroutine.
type clients struct {
	tls          *tls.Config
	dialled      atomic.Int64
	held         map[kind][]net.Conn
	failed, lost map[kind]int // could not be opened; did not answer later
	firstError   error
}

func newClients(roots *x509.CertPool) *clients {
	return &clients{
		tls:  &tls.Config{RootCAs: roots, ServerName: serverName, CurvePreferences: []tls.CurveID{tls.X25519}},
		held: map[kind][]net.Conn{}, failed: map[kind]int{}, lost: map[kind]int{},
	}
}

// open adds n connections, each of which has had one answer.
func (c *clients) open(ctx context.Context, k kind, n int) {
	opened := c.keep(ctx, make([]net.Conn, n), func(net.Conn) (net.Conn, error) { return c.dial(ctx, k) })
	c.held[k] = append(c.held[k], opened...)
	c.failed[k] += n - len(opened)
}

// check asks for an answer on each connection of a kind, and drops those that give none.
func (c *clients) check(ctx context.Context, k kind) {
	had := len(c.held[k])
	c.held[k] = c.keep(ctx, c.held[k], func(conn net.Conn) (net.Conn, error) { return conn, k.ask(conn) })
	c.lost[k] += had - len(c.held[k])
}

// keep replaces each connection by the result of use, and returns those without an error.
func (c *clients) keep(ctx context.Context, conns []net.Conn, use func(net.Conn) (net.Conn, error)) []net.Conn {
	var next, timeouts atomic.Int64
	var first sync.Once
	var group sync.WaitGroup
	for range workers {
		group.Go(func() {
			for i := next.Add(1) - 1; i < int64(len(conns)); i = next.Add(1) - 1 {
				err := ctx.Err()
				if timeouts.Load() >= mostTimeouts {
					err = context.DeadlineExceeded
				}
				if err == nil {
					conns[i], err = use(conns[i])
				}
				if err == nil {
					continue
				}
				if os.IsTimeout(err) {
					timeouts.Add(1)
				}
				first.Do(func() { c.firstError = cmp.Or(c.firstError, err) })
				if conns[i] != nil {
					_ = conns[i].Close()
					conns[i] = nil
				}
			}
		})
	}
	group.Wait()
	return slices.DeleteFunc(conns, func(conn net.Conn) bool { return conn == nil })
}

// dial may return a connection with an error.
func (c *clients) dial(ctx context.Context, k kind) (net.Conn, error) {
	i := int(c.dialled.Add(1))
	host := 1 + i/portsPerAddress
	source := &net.TCPAddr{IP: net.IPv4(127, 1, byte(host>>8), byte(host)), Port: firstPort + i%portsPerAddress}
	conn, err := (&net.Dialer{LocalAddr: source, Timeout: patience, KeepAlive: -1}).DialContext(ctx, "tcp", net.JoinHostPort(vip, k.port))
	if err != nil {
		return nil, err
	}
	if k.secure {
		conn = tls.Client(conn, c.tls)
	}
	if k.websocket {
		if err := request(conn, handshake, "101"); err != nil {
			return conn, err
		}
	}
	return conn, k.ask(conn)
}

func (k kind) ask(conn net.Conn) error {
	if !k.echoes {
		return request(conn, get, "200")
	}
	return exchange(conn, ping, ping, ping)
}

// request sends a request whose response has no body.
func request(conn net.Conn, text, status string) error {
	return exchange(conn, text, "HTTP/1.1 "+status, "\r\n\r\n")
}

// exchange sends a text, and reads an answer with the given start and end.
func exchange(conn net.Conn, text, start, end string) error {
	_ = conn.SetDeadline(time.Now().Add(patience))
	defer func() { _ = conn.SetDeadline(time.Time{}) }()
	if _, err := io.WriteString(conn, text); err != nil {
		return err
	}
	answer := make([]byte, 0, 512)
	for !bytes.Contains(answer, []byte(end)) && len(answer) < cap(answer) {
		n, err := conn.Read(answer[len(answer):cap(answer)])
		if err != nil {
			return err
		}
		answer = answer[:len(answer)+n]
	}
	if !bytes.HasPrefix(answer, []byte(start)) {
		return fmt.Errorf("the answer is %q, want %q", answer, start)
	}
	return nil
}

// latency times the requests of one more HTTP client.
func (c *clients) latency(ctx context.Context) (median, p99 time.Duration, err error) {
	conn, err := c.dial(ctx, kinds[0])
	if conn != nil {
		defer func() { _ = conn.Close() }()
	}
	times := make([]time.Duration, 1000)
	for i := 0; i < len(times) && err == nil; i++ {
		start := time.Now()
		err = kinds[0].ask(conn)
		times[i] = time.Since(start)
	}
	slices.Sort(times)
	return times[len(times)/2], times[len(times)*99/100], err
}

// watchHTTP makes p report once for each HTTP and HTTPS connection that the node closes. It returns their number.
func (c *clients) watchHTTP(p *poller) (watched int, err error) {
	for k, conns := range c.held {
		if k.echoes {
			continue
		}
		for _, conn := range conns {
			if secure, ok := conn.(*tls.Conn); ok {
				conn = secure.NetConn()
			}
			raw, err := conn.(syscall.Conn).SyscallConn()
			if err != nil {
				return 0, err
			}
			if closed := raw.Control(func(fd uintptr) { err = p.add(int(fd), unix.EPOLLRDHUP|unix.EPOLLONESHOT) }); closed != nil || err != nil {
				return 0, cmp.Or(closed, err)
			}
		}
		watched += len(conns)
	}
	return watched, nil
}

func (c *clients) count() (n int) {
	for _, conns := range c.held {
		n += len(conns)
	}
	return n
}

func (c *clients) close() {
	for _, conns := range c.held {
		for _, conn := range conns {
			_ = conn.Close()
		}
	}
}
