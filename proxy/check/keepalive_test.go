package check

import (
	"bufio"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"
)

const (
	passing = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"
	hangUp  = "<close>" // The server closes the connection after an answer that ends with this.
)

// keptCase is three checks of a server, whose answers pass, except perhaps the second one.
type keptCase struct {
	name        string
	second      string
	connections string // It has the number of the connection of each request.
	reason      string // This is the result of the second check.
	change      func(*Spec, *Runner, *Next)
}

func TestChecksKeepTheirConnections(t *testing.T) {
	t.Parallel()
	for _, c := range []keptCase{
		{"a healthy server", passing, "111", "ok", nil},
		{"chunks", "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n", "111", "ok", nil},
		{"RFC 9112 9.3: close", "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 0\r\n\r\n", "112", "ok", nil},
		{"RFC 9112 9.3: HTTP 1.0", "HTTP/1.0 200 OK\r\nContent-Length: 0\r\n\r\n", "112", "ok", nil},
		{"a body without a length", "HTTP/1.1 200 OK\r\n\r\nok" + hangUp, "112", "ok", nil},
		{"a body that is not read to its end", "HTTP/1.1 200 OK\r\nContent-Length: 999999\r\n\r\n" + strings.Repeat("x", maxBody), "112", "ok", nil},
		{"two answers", passing + passing, "112", "ok", nil},
		{"RFC 9112 9.5: closed while idle", passing + hangUp, "112", "ok", nil},
		{"RFC 9112 9.5: closed as the request comes", hangUp, "1122", "ok", nil},
		{"408 as the request comes", "HTTP/1.1 408 Timeout\r\n\r\n" + hangUp, "1122", "ok", nil},
		{"an error counts", "HTTP/1.1 503 Busy\r\nContent-Length: 0\r\n\r\n", "112", "status 503", nil},
		{"silence counts", "", "112", "http: timeout", nil},
		{"without the setting", passing, "123", "ok", func(s *Spec, _ *Runner, _ *Next) { s.KeepAlive = 0 }},
		{"a server that is down", passing, "123", "ok", func(_ *Spec, _ *Runner, n *Next) { n.Down = true }},
		{"too few descriptors", passing, "123", "ok", func(_ *Spec, r *Runner, _ *Next) { r.idle.left.Store(0) }},
	} {
		for _, secure := range []bool{false, true} { // Only checks without TLS run on the event loop.
			t.Run(fmt.Sprintf("%s, TLS %v", c.name, secure), func(t *testing.T) {
				t.Parallel()
				if got := c.run(t, secure); got != c.connections {
					t.Errorf("the requests came on the connections %s, want %s", got, c.connections)
				}
			})
		}
	}
}

func TestAnOldConnectionIsReplaced(t *testing.T) {
	c := keptCase{second: passing, reason: "ok", change: func(s *Spec, _ *Runner, n *Next) { s.KeepAlive, n.Wait = 20*time.Millisecond, 100*time.Millisecond }}
	for _, secure := range []bool{false, true} {
		// On a slow machine, the first check already finds the connection too old.
		if got := c.run(t, secure); got[2] == '1' {
			t.Errorf("with TLS %v, the requests came on the connections %s", secure, got)
		}
	}
}

// run makes the checks, and returns the number of the connection of each request.
func (c keptCase) run(t *testing.T, secure bool) string {
	spec, runner, next := filled(Spec{Kind: KindHTTP, KeepAlive: time.Hour, Greeting: "PROXY UNKNOWN\r\n"}), NewRunner(0), Next{}
	if c.change != nil {
		c.change(&spec, runner, &next)
	}
	if secure {
		spec.TLS = clientTLS(t, "web.example")
	}
	task, err := TaskOf(spec)
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.Mutex // The server holds it until the check has closed its connection.
	seen, number, config := "", 0, serverTLS(nil)
	task.Server = serve(t, func(conn net.Conn) {
		serving.Lock()
		defer serving.Unlock()
		number++
		_ = conn.SetDeadline(time.Now().Add(patience))
		_, _ = io.CopyN(io.Discard, conn, int64(len(spec.Greeting)))
		if secure {
			conn = tls.Server(conn, config)
		}
		for in := bufio.NewReader(conn); ; {
			request, err := http.ReadRequest(in)
			if errors.Is(err, os.ErrDeadlineExceeded) {
				t.Error("a connection was left open")
			}
			if err != nil {
				return
			}
			answer, ends := passing, false
			if seen += fmt.Sprint(number); len(seen) == 2 {
				answer, ends = strings.CutSuffix(c.second, hangUp)
			}
			if _, _ = io.WriteString(conn, answer); ends || request.Close {
				return
			}
		}
	})
	if task.Timeout = patience; c.second == "" {
		task.Timeout = silence
	}
	reasons, reports := make(chan string, 3), 0
	task.Report = func(r Result) Next {
		reasons <- r.Reason
		if reports++; reports == cap(reasons) {
			return Next{Wait: time.Hour}
		}
		return next
	}
	left := runner.idle.left.Load()
	running := runner.Start(task)
	for i, want := range []string{"ok", c.reason, "ok"} {
		if got := <-reasons; got != want {
			t.Errorf("check %d has the result %q, want %q", i+1, got, want)
		}
	}
	running.Stop()
	runner.Wait()
	if now := runner.idle.left.Load(); now != left {
		t.Errorf("%d connections still count as idle", left-now)
	}
	serving.Lock()
	defer serving.Unlock()
	return seen
}
