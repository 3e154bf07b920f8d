package accesslog

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/pharos-lb/pharos/proxy/hostwatch"
	"github.com/pharos-lb/pharos/proxy/tls/pemfile"
)

// Syslog says where a syslog server is, and what it is told.
type Syslog struct {
	Network string // unixgram, udp, tcp or tls
	Address string // host:port, or the path of a socket
	// CA has the certificates by which the server is checked; empty: those of the system. Certificate
	// and Key are shown to the server; empty: none is. All are files in PEM, which are read for each
	// connection, so that a file that is broken or missing does not matter to anything else.
	CA, Certificate, Key string

	// Local has messages written as programs write them to a socket of their own machine (syslog(3)), and not
	// by RFC 5424. Most servers take only that there, unless they are set up for more.
	Local    bool
	Facility int    // RFC 5424 section 6.2.1
	Hostname string // Messages give this as the name of this machine.
}

// AddSyslog adds a syslog server to the sinks. It gets messages by RFC 5424: as datagrams (RFC 5426),
// or in a stream (RFC 6587 section 3.4.1), which may be in TLS (RFC 5425). Call it before Buffer and Run.
func (l *Log) AddSyslog(c Syslog) {
	r := &remote{encode: c.encoder(), framed: c.Network == "tcp" || c.Network == "tls"}
	r.dial = func(ctx context.Context) (net.Conn, error) { return c.dial(ctx, &r.name) }
	r.feed = l.add("syslog", r)
	l.timed = true
}

func (c Syslog) dial(ctx context.Context, name *hostwatch.Watch) (net.Conn, error) {
	if c.Network != "tls" {
		return name.DialContext(ctx, c.Network, c.Address)
	}
	options := &tls.Config{MinVersion: tls.VersionTLS12}
	if c.CA != "" {
		roots, err := pemfile.ReadCAs(c.CA)
		if err != nil {
			return nil, fmt.Errorf("read the certificates for the syslog server: %w", err)
		}
		options.RootCAs = roots
	}
	if c.Certificate != "" {
		own, err := c.ownCertificate()
		if err != nil {
			return nil, fmt.Errorf("read the certificate to show to the syslog server: %w", err)
		}
		options.Certificates = []tls.Certificate{own}
	}
	conn, err := (&tls.Dialer{Config: options}).DialContext(ctx, "tcp", c.Address)
	if err != nil {
		return nil, err
	}
	host, _, _ := net.SplitHostPort(c.Address) // it was just dialed
	name.Add(host, conn.RemoteAddr())
	return conn, nil
}

func (c Syslog) ownCertificate() (tls.Certificate, error) {
	chain, err := pemfile.Read(c.Certificate)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := pemfile.Read(c.Key)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(chain, key)
}

// info is the severity of all lines (RFC 5424 section 6.2.1).
const info = 6

// encoder returns what makes a message of a line (RFC 5424 section 6).
func (c Syslog) encoder() func(dst []byte, at time.Time, line []byte) []byte {
	before, form := fmt.Sprintf("<%d>1 ", c.Facility*8+info), timeFormat
	after := fmt.Sprintf(" %s pharos %d access - ", cmp.Or(c.Hostname, "-"), os.Getpid())
	if c.Local {
		before, form, after = fmt.Sprintf("<%d>", c.Facility*8+info), time.Stamp, fmt.Sprintf(" pharos[%d]: ", os.Getpid())
	}
	return func(dst []byte, at time.Time, line []byte) []byte {
		if at = at.UTC(); c.Local {
			at = at.Local()
		}
		dst = append(dst, before...)
		dst = at.AppendFormat(dst, form)
		dst = append(dst, after...)
		return append(dst, line...)
	}
}
