// Package service chooses how a drill probes a real cluster: which listener, with which
// protocol, and for HTTP with which host name and path. It reads the configuration, and tries
// its candidates through functions of the caller. It does no I/O itself.
package service

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"net/netip"
	"strconv"
	"time"

	"github.com/pharos-lb/pharos/lab/traffic"
)

// Request is what the operator says about the probes. Zero values are chosen automatically.
type Request struct {
	Host   string // the Host header, the TLS server name, or the name in a DNS query
	Path   string // for HTTP
	Status int    // the expected HTTP status
	Send   string // data for a TCP or UDP service
}

// Args returns the request as arguments of "pharos drill probe".
func (r Request) Args() (args []string) {
	if r.Host != "" {
		args = append(args, "--host", r.Host)
	}
	if r.Path != "" {
		args = append(args, "--path", r.Path)
	}
	if r.Status != 0 {
		args = append(args, "--expect-status", strconv.Itoa(r.Status))
	}
	if r.Send != "" {
		args = append(args, "--send-hex", hex.EncodeToString([]byte(r.Send)))
	}
	return args
}

// Probe is one way to probe a listener.
type Probe struct {
	Request
	VIP, Listener string // their names
	Target        netip.AddrPort
	Exchange      traffic.Exchange
	TLS           bool
	HTTP3         bool
	Head          bool     // HEAD instead of GET
	Relayed       bool     // the listener forwards connections or datagrams, and does not read HTTP
	Pools         []string // that get the probes; empty: the nodes answer them
	// Limit is the number of probes per second that the configuration allows this client. 0
	// means that there is no limit.
	Limit float64
}

// Args returns the arguments of "pharos drill probe", except for the target.
func (p Probe) Args() []string {
	args := append(p.Request.Args(), "--exchange", string(p.Exchange))
	if p.TLS {
		args = append(args, "--tls")
	}
	if p.HTTP3 {
		args = append(args, "--http3")
	}
	if p.Head {
		args = append(args, "--head")
	}
	return args
}

// The default rates per second. A TLS handshake or a database connection costs a server far
// more than a request. Below leastRate, one lost probe would exceed the usual limits of a gap.
const (
	plainRate = 500
	otherRate = 50
	leastRate = 20
)

// rate returns the default number of probes per second. It leaves half of a limit to the other
// traffic from this machine.
func (p Probe) rate() float64 {
	rate := float64(otherRate)
	if p.Exchange == traffic.HTTP && !p.TLS {
		rate = plainRate
	}
	if p.Limit > 0 {
		rate = min(rate, p.Limit/2)
	}
	return rate
}

// Interval returns the default time between two probes.
func (p Probe) Interval() time.Duration { return time.Duration(float64(time.Second) / p.rate()) }

// limit lowers Limit to a rate. 0 means no limit.
func (p *Probe) limit(rate float64) {
	if rate > 0 && (p.Limit == 0 || rate < p.Limit) {
		p.Limit = rate
	}
}

// URL returns what an HTTP probe requests.
func (p Probe) URL() string {
	scheme := "http://"
	if p.TLS {
		scheme = "https://"
	}
	return scheme + cmp.Or(p.Host, p.Target.String()) + p.Path
}

// String describes the probe for people.
func (p Probe) String() string {
	what := p.what()
	if p.Exchange == traffic.HTTP {
		what += fmt.Sprintf(", expecting status %d", p.Status)
	}
	if len(p.Pools) == 0 {
		what += ", which the nodes answer without a server"
	}
	return what
}

func (p Probe) what() string {
	what := map[traffic.Exchange]string{
		traffic.HTTP: "GET " + p.URL(), traffic.TCP: "a TCP connection without data", traffic.UDP: "an empty UDP datagram",
		traffic.PostgreSQL: "a PostgreSQL SSLRequest", traffic.MySQL: "a MySQL login without a password", traffic.Redis: "a Redis PING",
		traffic.DNS: "a DNS query for " + cmp.Or(p.Host, "the root"),
	}[p.Exchange]
	switch {
	case p.Head:
		what = "HEAD " + p.URL()
	case p.Send != "":
		what = fmt.Sprintf("%d bytes over %s", len(p.Send), p.Exchange)
	}
	if p.TLS && p.Exchange != traffic.HTTP {
		what += ", with TLS"
	}
	if p.HTTP3 {
		what += " over HTTP/3"
	}
	return what + " on listener " + p.Listener
}
