package bench

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/quic-go/qpack"
	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/quicvarint"
)

// http3Cases returns the cases with HTTP/3. No h2load has QUIC, so their load is made by quic-go. Its HTTP/3 client would
// cost more than the proxies, and leave them idle between requests.
func http3Cases() []benchCase {
	all := []benchCase{
		{name: "http3-small", unit: "requests", load: overQUIC{path: "/small", size: 128, connections: 16, streams: 8}},
		{name: "http3-16k", unit: "requests", load: overQUIC{path: "/16k", size: 16 << 10, connections: 16, streams: 8}},
		{name: "http3-1m", unit: "requests", load: overQUIC{path: "/1m", size: 1 << 20, connections: 8, streams: 2}},
		{name: "http3-connect", unit: "handshakes", load: overQUIC{path: "/small", size: 128, connections: 8, streams: 1, close: true}},
		{name: "http3-idle", unit: "connections", idle: 2000, client: idleClient{protocol: "h3"}},
	}
	for i := range all {
		all[i].cores, all[i].configure = 2, all[i].servingHTTP3
	}
	return all
}

// servingHTTP3 has the best of the settings that were tried for each peer. HAProxy uses GSO by default.
func (c benchCase) servingHTTP3(b *box) settings {
	s := patient(b)
	s.pharos.https = "    http3: true\n"
	s.haproxy.global = "  tune.quic.disable-tx-pacing\n  tune.quic.frontend.max-idle-timeout 1h\n"
	s.haproxy.frontend += fmt.Sprintf("  bind quic4@%s:%d ssl crt %s curves X25519 alpn h3\n", b.vip, httpsPort, b.tls.both)
	s.nginx.server += fmt.Sprintf("    listen %s:%d quic reuseport rcvbuf=4m sndbuf=4m; quic_gso on;\n", b.vip, httpsPort)
	if o, _ := c.load.(overQUIC); o.size >= 16<<10 {
		s.haproxy.global += "  tune.bufsize 65536\n"
		s.nginx.server += "    proxy_buffering off; proxy_buffer_size 64k; proxy_buffers 8 64k;\n"
	}
	return s
}

// overQUIC is a load of HTTP/3 requests. Each stream's place gets the next request when the last one was answered.
type overQUIC struct {
	path        string
	size        int // of the body, which consists of the letter x
	connections int
	streams     int  // of each connection
	close       bool // a new connection, with a full handshake, for each request
}

func (o overQUIC) run(ctx context.Context, b *box, _ string, d time.Duration) (Sample, error) {
	conns, askers := make([]*quic.Conn, o.connections), make([]*asker, o.connections*o.streams)
	for i := range askers {
		askers[i] = newAsker(o.path, o.size)
	}
	dial := b.dialQUIC
	if !o.close {
		for i := range conns {
			b.valve.wait()
			c, err := dial(ctx)
			if err != nil {
				return Sample{}, err
			}
			defer hangUp(c)
			conns[i] = c
		}
	}
	return b.repeat(ctx, d, len(askers), func(ctx context.Context, worker int) (err error) {
		b.valve.finishing.RLock()
		defer b.valve.finishing.RUnlock()
		c := conns[worker%len(conns)]
		if o.close {
			if c, err = dial(ctx); err != nil {
				return err
			}
			defer hangUp(c)
		}
		return askers[worker].ask(ctx, c)
	})
}

// dialQUIC opens an HTTP/3 connection from a new port. It has the windows of Chromium, and the key exchange X25519.
func (b *box) dialQUIC(ctx context.Context) (*quic.Conn, error) {
	c, err := quic.DialAddr(ctx, fmt.Sprintf("%s:%d", b.vip, httpsPort),
		&tls.Config{RootCAs: b.tls.roots, ServerName: "bench.example", NextProtos: []string{"h3"}, CurvePreferences: []tls.CurveID{tls.X25519}},
		&quic.Config{InitialStreamReceiveWindow: 6 << 20, InitialConnectionReceiveWindow: 15 << 20, MaxIdleTimeout: time.Hour})
	if err != nil {
		return nil, err
	}
	control, err := c.OpenUniStream()
	if err == nil {
		_, err = control.Write(append([]byte{h3ControlStream}, h3Frame(h3Settings, nil)...))
	}
	if err != nil {
		hangUp(c)
		return nil, err
	}
	return c, nil
}

func hangUp(c *quic.Conn) { _ = c.CloseWithError(h3NoError, "") }

// idleQUIC is a connection that has had one response.
type idleQUIC struct{ *quic.Conn }

func (b *box) openIdleQUIC(ctx context.Context) (io.Closer, error) {
	c, err := b.dialQUIC(ctx)
	if err != nil {
		return nil, err
	}
	return idleQUIC{c}, newAsker("/small", 128).ask(ctx, c)
}

func (c idleQUIC) Close() error {
	hangUp(c.Conn)
	return nil
}

// asker sends one request again and again, and checks each response.
type asker struct {
	request []byte
	size    int
	in      *bufio.Reader
}

func newAsker(path string, size int) *asker {
	var section bytes.Buffer
	encoder := qpack.NewEncoder(&section)
	for _, f := range [][2]string{{":method", "GET"}, {":scheme", "https"}, {":authority", "bench.example"}, {":path", path}, {"user-agent", "pharos-bench"}} {
		_ = encoder.WriteField(qpack.HeaderField{Name: f[0], Value: f[1]}) // A bytes.Buffer does not fail.
	}
	return &asker{h3Frame(h3Headers, section.Bytes()), size, bufio.NewReaderSize(nil, len(letters))}
}

var letters = strings.Repeat("x", 32<<10)

func (a *asker) ask(ctx context.Context, c *quic.Conn) error {
	s, err := c.OpenStreamSync(ctx)
	if err != nil {
		return err
	}
	_ = s.SetDeadline(time.Now().Add(5 * time.Second))
	if _, err = s.Write(a.request); err == nil {
		err = s.Close()
	}
	if err != nil {
		return err
	}
	return a.check(s)
}

// check reads a response, which must have the status 200 and the whole body.
func (a *asker) check(response io.Reader) error {
	a.in.Reset(response)
	status, got := "", 0
	for {
		kind, err := quicvarint.Read(a.in)
		if err == io.EOF && (status != "200" || got != a.size) {
			return fmt.Errorf("the response had the status %q and %d of %d bytes", status, got, a.size)
		} else if err == io.EOF {
			return nil
		}
		left, errLength := quicvarint.Read(a.in)
		if err := errors.Join(err, errLength); err != nil {
			return err
		}
		for left > 0 {
			part, err := a.in.Peek(int(min(left, uint64(len(letters)))))
			switch {
			case err != nil:
				return fmt.Errorf("read a frame: %w", err)
			case kind == h3Headers:
				first, _ := new(qpack.Decoder).Decode(part)() // After an error, there is no status.
				status = first.Value
			case kind == h3Data && string(part) != letters[:len(part)]:
				return errors.New("the body was changed")
			case kind == h3Data:
				got += len(part)
			}
			_, _ = a.in.Discard(len(part))
			left -= uint64(len(part))
		}
	}
}

// The load has its own frames (RFC 9114), so that a bug in the proxy's codec cannot hide.
const (
	h3Data          = 0x0
	h3Headers       = 0x1
	h3Settings      = 0x4
	h3ControlStream = 0x0
	h3NoError       = 0x100
)

func h3Frame(kind uint64, payload []byte) []byte {
	return append(quicvarint.Append(quicvarint.Append(nil, kind), uint64(len(payload))), payload...)
}
