// Package tls makes the crypto/tls configurations of the proxy's listeners and
// of its connections to servers. It selects certificates by server name, shares
// session ticket keys among all nodes, and sets the cipher policy.
package tls

import (
	"crypto/tls"
	"time"
)

// Certificate is a certificate chain and its private key.
type Certificate struct {
	Name  string
	Owner string // A listener's default certificates all have the owner of its first one.
	Chain []byte // PEM, the leaf first
	Key   []byte // PEM: PKCS #8, PKCS #1 or SEC 1
	OCSP  []byte // a DER response to staple; empty: none
	// Others are further certificates with the same use, such as those of one directory.
	Others []Certificate
	// Renewed says that the certificate is renewed without an operator.
	Renewed bool
	// Expected are the domains of a certificate that has not been issued yet. Chain and Key are empty then, and
	// clients get one that they do not trust, unless the listener has another for the name.
	Expected []string
}

// TicketKey encrypts session tickets on every node of the cluster.
type TicketKey struct {
	ID      string
	Key     [32]byte
	Encrypt bool // new tickets are encrypted with this key; other keys only decrypt
}

// ServerConfig has the TLS settings of a listener.
type ServerConfig struct {
	// Certificates are the names of the certificates. The first is the default,
	// for clients that send no server name or one without a certificate.
	Certificates []string
	StrictSNI    bool // Those clients are refused instead.
	MinVersion   Version
	Ciphers      []string // IANA names of cipher suites for TLS 1.2; empty: Go's default
	// NoPostQuantum removes X25519MLKEM768 from the offered key exchanges.
	NoPostQuantum bool
	ALPN          []string // in order of preference
	ClientAuth    ClientAuth
	ClientCA      []byte // PEM; with ClientAuth only
	// IgnoreErrors are the errors of a client's certificate that do not end the handshake: see [Lenient].
	IgnoreErrors []ClientError
	// Revoked checks the chains of a client for [Lenient], which does not use Verify; nil: none is revoked.
	Revoked func(*tls.ConnectionState) error
	// Verify makes the final decision on each connection, including resumed sessions; nil: all are accepted.
	Verify func(tls.ConnectionState) error
}

// Version is a minimum version of TLS.
type Version string

// The versions.
const (
	TLS12 Version = "1.2"
	TLS13 Version = "1.3"
)

// ClientAuth says whether clients must present a certificate.
type ClientAuth string

// The values. An empty ClientAuth is NoClientCert.
const (
	NoClientCert      ClientAuth = "none"
	OptionalClientCrt ClientAuth = "optional" // verified if there is one
	RequireClientCert ClientAuth = "require"
)

// ClientConfig has the TLS settings for connections from the proxy to servers.
type ClientConfig struct {
	ServerName         string // sent as SNI and verified; empty: no SNI is sent, and the address is verified
	CA                 []byte // PEM; empty: the system's
	InsecureSkipVerify bool   // causes a warning in the log
	Certificate        string // name of the proxy's client certificate; empty: none
	ALPN               []string
	SendHost           bool // Connections for requests have the request's host in place of ServerName.
}

// ExpiryWarning is how long before a certificate expires the warnings begin.
const ExpiryWarning = 30 * 24 * time.Hour
