package tls

import (
	"crypto/tls"
	"crypto/x509"
	"net/netip"
	"sync/atomic"

	"github.com/pharos-lb/pharos/proxy/endpoint"
	"github.com/pharos-lb/pharos/proxy/policy"
)

// sessionsByHost is how many names keep their session with one server, if each request brings its name.
const sessionsByHost = 64

// Client makes the TLS configurations for the servers of one pool.
type Client struct {
	store  *Store
	config ClientConfig
	roots  *x509.CertPool // nil: the system's

	last atomic.Pointer[entry] // This is the client certificate that the store had last, or nil.
}

// Client returns a Client for the servers of one pool. The error joins values of
// type *policy.FieldError. A certificate that the store does not have is such an error.
func (s *Store) Client(c ClientConfig) (*Client, error) {
	var f policy.FieldErrors
	v := &Client{store: s, config: c}
	if c.Certificate != "" && v.own() == nil {
		f.Add("certificate", "there is no certificate %q", c.Certificate)
	}
	if len(c.CA) > 0 {
		if c.InsecureSkipVerify {
			f.Add("ca", "has no effect with insecure_skip_verify, which verifies nothing: remove one of them")
		}
		var err error
		if v.roots, err = parsePool(c.CA); err != nil {
			f.Add("ca", "%v", err)
		}
	}
	if err := f.Err(); err != nil {
		return nil, err
	}
	return v, nil
}

// SystemClient returns a Client that trusts the system's CAs, and has no certificate.
func SystemClient() *Client { return &Client{store: NewStore(nil)} }

// Config returns a new configuration for connections to one server. Call it once
// for each server, because the configuration stores the server's session, so that
// the next connection can resume it. Servers must not share a configuration, since
// they seldom accept each other's session tickets. host is the server's host name. It is empty
// if the server is configured by its address.
func (v *Client) Config(server netip.AddrPort, host string) *tls.Config {
	c := &tls.Config{
		ServerName:                  v.config.ServerName,
		RootCAs:                     v.roots,
		InsecureSkipVerify:          v.config.InsecureSkipVerify,
		NextProtos:                  v.config.ALPN,
		MinVersion:                  tls.VersionTLS12,
		ClientSessionCache:          tls.NewLRUClientSessionCache(1),
		DynamicRecordSizingDisabled: true,
		Time:                        v.store.now,
	}
	if v.config.SendHost {
		c.ClientSessionCache = tls.NewLRUClientSessionCache(sessionsByHost)
	}
	if c.ServerName == "" {
		c.ServerName = host
	}
	if c.ServerName == "" {
		// crypto/tls verifies an address in ServerName, but does not send it (RFC
		// 6066 section 3).
		c.ServerName = server.Addr().Unmap().WithZone("").String()
		if endpoint.Socket(server) != "" {
			c.ServerName = "localhost"
		}
	}
	if v.config.Certificate != "" {
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &v.own().plain, nil }
	}
	return c
}

// Shown returns the certificate that the proxy shows to servers now, or nil. When it changes, the caller must replace
// the results of Config. A resumed session keeps the certificate of its first handshake, and in TLS 1.3 each
// resumption can bring a new ticket, so a server might never see the new certificate.
func (v *Client) Shown() *x509.Certificate {
	if e := v.own(); e != nil {
		return e.plain.Leaf
	}
	return nil
}

// own returns the proxy's client certificate, or nil. It outlasts its removal from the store: see [Store.Load].
func (v *Client) own() *entry {
	e, last := v.store.snapshot.Load().entries[v.config.Certificate], v.last.Load()
	if e == nil || e == last {
		return last
	}
	v.last.Store(e)
	return e
}

// probeHello stands for the hello of a probe. It is recognized by its address, so no
// client can imitate it.
var probeHello = &tls.ClientHelloInfo{}

// ForProbes returns a configuration from [Store.Server], changed for the node's probes
// of its own listeners: they need neither a server name nor a client certificate.
// c may be nil.
func ForProbes(c *tls.Config) *tls.Config {
	if c == nil {
		return nil
	}
	out := c.Clone()
	out.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		config, err := c.GetConfigForClient(probeHello)
		if err != nil || config.ClientAuth == tls.NoClientCert {
			return config, err
		}
		config = config.Clone()
		config.ClientAuth, config.ClientCAs = tls.NoClientCert, nil
		return config, nil
	}
	return out
}
