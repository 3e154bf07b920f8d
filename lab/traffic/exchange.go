package traffic

import (
	"bufio"
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"strings"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

// Exchange is what a probe sends, and what it takes for an answer. None of them has
// credentials, or changes anything on a server.
type Exchange string

// The exchanges.
const (
	HTTP       Exchange = "http"     // one request, and the expected status
	TCP        Exchange = "tcp"      // Config.Send and any answer; without it, see awaitServer
	PostgreSQL Exchange = "postgres" // the negotiation of TLS, which precedes a login
	MySQL      Exchange = "mysql"    // the greeting, and a login that may be denied
	Redis      Exchange = "redis"    // PING
	DNS        Exchange = "dns"      // over UDP: a query for Config.Host, and any response to it
	UDP        Exchange = "udp"      // a datagram with Config.Send, and any answer
)

// exchanges has a function for each Exchange. It returns nil if a server has answered.
var exchanges = map[Exchange]func(*call) error{
	HTTP: askHTTP, TCP: askTCP, PostgreSQL: askPostgreSQL, MySQL: askMySQL, Redis: askRedis, DNS: askDNS, UDP: askUDP,
}

// Network returns "tcp" or "udp".
func (e Exchange) Network() string {
	if e == DNS || e == UDP {
		return "udp"
	}
	return "tcp"
}

// call is the connection of one probe, with what an exchange needs to know.
type call struct {
	net.Conn // has the probe's deadline
	config   *Config
	deadline time.Time
	connect  time.Duration // how long connect() took
	answer   answer        // set by askHTTP
}

// startTLS returns a connection after its TLS handshake. The certificate is not verified: a
// probe sends no secret and trusts no answer, and internal services have CAs that this machine
// need not know. Sessions are not resumed, so each probe proves that its node has the key.
func startTLS(conn net.Conn, name string) (net.Conn, error) {
	secured := tls.Client(conn, &tls.Config{ServerName: hostOf(name), InsecureSkipVerify: true})
	if err := secured.Handshake(); err != nil {
		return nil, fmt.Errorf("TLS handshake: %w", err)
	}
	return secured, nil
}

const userAgent = "pharos-drill"

func (c *Config) methodAndHost(target netip.AddrPort) (method, host string) {
	if method = "GET"; c.Head {
		method = "HEAD"
	}
	return method, cmp.Or(c.Host, target.String())
}

// httpRequest returns the head of a request, without the empty line that ends it.
func (c *Config) httpRequest(target netip.AddrPort, path string) string {
	method, host := c.methodAndHost(target)
	return method + " " + path + " HTTP/1.1\r\nHost: " + host + "\r\nUser-Agent: " + userAgent + "\r\n"
}

// probeRequest returns the whole request of an HTTP probe.
func (c *Config) probeRequest() []byte {
	return []byte(c.httpRequest(c.Target, c.Path) + "Connection: close\r\n\r\n")
}

func askHTTP(c *call) (err error) {
	if _, err := c.Write(c.config.probeRequest()); err != nil {
		return fmt.Errorf("write the request: %w", err)
	}
	if c.answer, err = readAnswer(bufio.NewReader(c), c.config); err != nil {
		return err
	}
	return c.answer.check(c.config)
}

// readAnswer reads one HTTP response, and nothing behind it.
func readAnswer(in *bufio.Reader, c *Config) (answer, error) {
	var buf []byte
	for {
		_, err := in.Peek(1)
		if err != nil && !errors.Is(err, io.EOF) {
			return answer{}, fmt.Errorf("read the answer: %w", err)
		}
		fresh, _ := in.Peek(in.Buffered())
		buf = append(buf, fresh...)
		a, done, err := parseAnswer(buf, err != nil, c.NodeHeader, c.Head)
		if err != nil {
			return answer{}, err
		}
		if done {
			_, _ = in.Discard(len(fresh) - (len(buf) - a.size)) // cannot fail, since the data is in the buffer
			return a, nil
		}
		_, _ = in.Discard(len(fresh))
	}
}

// send writes a message, and returns the first bytes of the answer.
func (c *call) send(message []byte) ([]byte, error) {
	if _, err := c.Write(message); err != nil {
		return nil, fmt.Errorf("write: %w", err)
	}
	buf := make([]byte, 2048)
	n, err := c.Read(buf)
	if n == 0 && err != nil {
		return nil, fmt.Errorf("read the answer: %w", err)
	}
	return buf[:n], nil
}

func askUDP(c *call) error {
	_, err := c.send([]byte(c.config.Send))
	return err
}

func askTCP(c *call) error {
	if c.config.Send == "" {
		return awaitServer(c)
	}
	_, err := c.send([]byte(c.config.Send))
	return err
}

// dwell is how long a silent connection must stay open, in addition to two round trips. A
// probe that a fault breaks in this time lengthens the measured gap, so it is short.
const dwell = 20 * time.Millisecond

// awaitServer probes a service whose protocol is unknown, and sends no data. A handshake proves
// nothing, since the node's kernel completes it even if the proxy hangs or has no server. So
// the server must greet, or keep the connection open until the probe closes its side, and then
// close in order. A proxy that finds no server resets the connection.
func awaitServer(c *call) error {
	var first [512]byte
	if until := time.Now().Add(dwell + 2*c.connect); until.Before(c.deadline) {
		_ = c.SetReadDeadline(until) // an error shows in Read
	}
	n, err := c.Read(first[:])
	if n > 0 {
		return nil
	}
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		return fmt.Errorf("the connection ended at once, without data from a server: %w", err)
	}
	_ = c.SetReadDeadline(c.deadline)
	if err := c.Conn.(interface{ CloseWrite() error }).CloseWrite(); err != nil {
		return fmt.Errorf("close the sending side: %w", err)
	}
	if n, err := c.Read(first[:]); n == 0 && !errors.Is(err, io.EOF) {
		return fmt.Errorf("wait for a server to greet or to close: %w", err)
	}
	return nil
}

// dnsQuery returns a query for the address of a name or, without one, for the name servers of
// the root. It does not ask for recursion (RFC 1035 section 4.1.1), so a resolver sends
// nothing to others.
func dnsQuery(host string, id uint16) ([]byte, error) {
	name, err := dnsmessage.NewName(strings.TrimSuffix(host, ".") + ".")
	if err != nil {
		return nil, err
	}
	question := dnsmessage.Question{Name: name, Type: dnsmessage.TypeA, Class: dnsmessage.ClassINET}
	if name.String() == "." {
		question.Type = dnsmessage.TypeNS
	}
	return (&dnsmessage.Message{Header: dnsmessage.Header{ID: id}, Questions: []dnsmessage.Question{question}}).Pack()
}

// askDNS accepts a response with any code. Only servers send one, and many refuse a query
// without recursion.
func askDNS(c *call) error {
	id := uint16(rand.Uint32())
	query, err := dnsQuery(c.config.Host, id)
	if err != nil {
		return err
	}
	answer, err := c.send(query)
	if err != nil {
		return err
	}
	var parser dnsmessage.Parser
	if header, err := parser.Start(answer); err != nil || header.ID != id || !header.Response {
		return fmt.Errorf("%w: it is not a DNS response to the query", errMalformed)
	}
	return nil
}
