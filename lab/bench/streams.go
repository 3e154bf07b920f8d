package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/websocket"
)

// streamCases returns the cases with WebSockets and server-sent events. Their servers run in this process.
func streamCases() []benchCase {
	small, large := &events{size: 100}, &events{size: 16 << 10}
	return []benchCase{
		{name: "websocket-small", unit: "exchanges", cores: 2, load: messages{100}, prepare: serveEchoes, configure: streaming},
		{name: "websocket-16k", unit: "exchanges", cores: 2, load: messages{16 << 10}, prepare: serveEchoes, configure: streaming},
		{name: "sse-small", unit: "events", cores: 2, load: small, prepare: small.serve, configure: streaming},
		{name: "sse-16k", unit: "events", cores: 2, load: large, prepare: large.serve, configure: streaming},
	}
}

const streamClients = 64

func streaming(*box) settings {
	return ownPool{
		servers:       []string{ownAddress},
		haproxy:       "  option http-no-delay\n",
		nginxLocation: `proxy_buffering off; proxy_set_header Upgrade $http_upgrade; proxy_set_header Connection $http_connection;`,
	}.settings()
}

// messages is a load of WebSocket clients. Each sends its next message when the last one has come back.
type messages struct{ size int }

func serveEchoes(_ context.Context, b *box) error {
	return b.serveHTTP(websocket.Server{Handler: func(c *websocket.Conn) {
		for message := ""; websocket.Message.Receive(c, &message) == nil && websocket.Message.Send(c, message) == nil; {
		}
	}})
}

func (m messages) run(ctx context.Context, b *box, _ string, d time.Duration) (Sample, error) {
	config, err := websocket.NewConfig(fmt.Sprintf("ws://%s:%d%s", b.vip, httpPort, ownPath), "http://bench.example")
	if err != nil {
		return Sample{}, err
	}
	var conns [streamClients]*websocket.Conn
	var got [streamClients][]byte
	for i := range conns {
		if conns[i], err = config.DialContext(ctx); err != nil {
			return Sample{}, err
		}
		defer func() { _ = conns[i].Close() }()
		_ = conns[i].SetDeadline(time.Now().Add(d + streamGrace))
		got[i] = make([]byte, m.size)
	}
	sent := []byte(strings.Repeat("x", m.size))
	return b.repeat(ctx, d, streamClients, func(_ context.Context, i int) error {
		if _, err := conns[i].Write(sent); err != nil {
			return err
		}
		_, err := io.ReadFull(conns[i], got[i])
		return err
	})
}

// streamGrace is how long after the end of a load its clients wait for a proxy that holds back their data.
const streamGrace = 10 * time.Second

// events is a load of server-sent events. Each client writes the server's next event itself when it has received the
// last one. A server that wrote freely would keep the proxy busy while the load is paused.
type events struct {
	size    int
	streams sync.Map // the server's end of each new stream, as a net.Conn, by the query of its request
}

func (e *events) serve(_ context.Context, b *box) error {
	return b.serveHTTP(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if c, _, err := http.NewResponseController(w).Hijack(); err == nil {
			e.streams.Store(r.URL.RawQuery, c)
			_, _ = io.WriteString(c, "HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\nCache-Control: no-cache\r\nTransfer-Encoding: chunked\r\n\r\n")
		}
	}))
}

func (e *events) run(ctx context.Context, b *box, _ string, d time.Duration) (Sample, error) {
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: d + streamGrace}
	var servers [streamClients]net.Conn
	var bodies [streamClients]io.Reader
	var got [streamClients][]byte
	for i := range servers {
		id := fmt.Sprintf("%s-%d", b.vip, i)
		res, err := client.Get(fmt.Sprintf("http://%s:%d%s?%s", b.vip, httpPort, ownPath, id))
		if err != nil {
			return Sample{}, err
		}
		defer func() { _ = res.Body.Close() }()
		c, ok := e.streams.LoadAndDelete(id)
		if !ok {
			return Sample{}, errors.New("the stream was refused: " + res.Status)
		}
		servers[i], bodies[i], got[i] = c.(net.Conn), res.Body, make([]byte, e.size)
		defer func() {
			_, _ = io.WriteString(servers[i], "0\r\n\r\n")
			_ = servers[i].Close()
		}()
	}
	chunk := fmt.Appendf(nil, "%x\r\ndata: %s\n\n\r\n", e.size, strings.Repeat("x", e.size-len("data: \n\n")))
	return b.repeat(ctx, d, streamClients, func(_ context.Context, i int) error {
		if _, err := servers[i].Write(chunk); err != nil {
			return err
		}
		_, err := io.ReadFull(bodies[i], got[i])
		return err
	})
}
