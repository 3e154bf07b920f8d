package proxy

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"testing"
	"time"
)

func client(t *testing.T) *http.Client {
	t.Helper()
	tr := &http.Transport{MaxIdleConnsPerHost: 100}
	t.Cleanup(tr.CloseIdleConnections)
	return &http.Client{Transport: tr, Timeout: patience}
}

// clientOn returns a client that sends all its requests on c, in HTTP/1.1. Tests that count connections need it: an
// http.Transport gives up a connection if its own goroutine that writes is 50 ms late.
func clientOn(c net.Conn) *http.Client {
	return &http.Client{Transport: oneConnection{c, bufio.NewReader(c)}}
}

type oneConnection struct {
	conn    net.Conn
	answers *bufio.Reader
}

func (c oneConnection) RoundTrip(r *http.Request) (*http.Response, error) {
	_ = c.conn.SetDeadline(time.Now().Add(patience))
	if err := r.Write(c.conn); err != nil {
		return nil, err
	}
	return http.ReadResponse(c.answers, r)
}

func get(t *testing.T, c *http.Client, url string) (int, string) {
	t.Helper()
	res, err := c.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = res.Body.Close() }()
	b, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatalf("body of %s: %v", url, err)
	}
	return res.StatusCode, string(b)
}
