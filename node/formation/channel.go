package formation

import (
	"context"
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"time"

	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
	"github.com/pharos-lb/pharos/cluster/security"
)

// A channel is TLS 1.3 with a throwaway certificate. Each side proves that it has the secret by an HMAC of the
// connection's channel binding (RFC 9266), so a proof is of no use on another connection, or to a man in the middle.
// The client goes first: a stranger who connects gets nothing to test guesses against.

const (
	// serverName is in the certificate of a peer that waits. Members that find it at a member's address quote it in
	// their error. The ALPN name is that of the HTTP API, so that a running member completes the handshake, shows its
	// certificate, and audits no refusal.
	serverName = "an-empty-node-that-needs-pharos-join.invalid"

	dialTimeout     = time.Second // so that a peer which drops packets does not hold up a round
	exchangeTimeout = 5 * time.Second
	// transferTimeout is for the largest document on the slowest link that a cluster supports.
	transferTimeout = 2 * time.Minute
	maxMessage      = 8 * yamldoc.MaxDocument // JSON in base64
)

// stretching is the number of PBKDF2 iterations, which slow down guesses at a weak secret. Tests lower it.
var stretching = 600_000

var errSecret = errors.New("has another secret: give all nodes the same --secret-file")

// memberError says that a running member of a cluster answers at a peer's address.
type memberError struct{ cluster string }

func (e *memberError) Error() string { return "is already a member of cluster " + e.cluster }

// key is derived from the shared secret.
type key []byte

func newKey(secret []byte) (key, error) {
	return pbkdf2.Key(sha256.New, string(secret), []byte("pharos formation"), stretching, sha256.Size)
}

// proof returns what the client or the server of conn must send.
func (k key) proof(conn *tls.Conn, role string) ([]byte, error) {
	state := conn.ConnectionState()
	binding, err := state.ExportKeyingMaterial("EXPORTER-Channel-Binding", nil, 32)
	mac := hmac.New(sha256.New, k)
	mac.Write(append(binding, role...))
	return mac.Sum(nil), err
}

// authenticate exchanges the proofs. A server that rejects the client's proof sends zeros.
func (k key) authenticate(conn *tls.Conn, isClient bool) error {
	client, err := k.proof(conn, "client")
	if err != nil {
		return err
	}
	own, err := k.proof(conn, "server")
	if err != nil {
		return err
	}
	want := client
	if isClient {
		own, want = client, own
		if _, err := conn.Write(own); err != nil {
			return err
		}
	}
	got := make([]byte, sha256.Size)
	if _, err := io.ReadFull(conn, got); err != nil {
		return err
	}
	if !hmac.Equal(got, want) {
		own, err = make([]byte, sha256.Size), errSecret
	}
	if !isClient {
		_, _ = conn.Write(own) // the next read fails too
	}
	return err
}

// call sends a request to a peer, and returns its answer.
func (k key) call(ctx context.Context, peer netip.AddrPort, req request) (answer, error) {
	raw, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp", peer.String())
	if err != nil {
		return answer{}, err
	}
	defer raw.Close()
	defer context.AfterFunc(ctx, func() { _ = raw.Close() })()
	_ = raw.SetDeadline(time.Now().Add(exchangeTimeout))
	// The certificate proves nothing: authenticate does.
	conn := tls.Client(raw, &tls.Config{MinVersion: tls.VersionTLS13, ServerName: serverName, NextProtos: []string{security.ProtoHTTP}, InsecureSkipVerify: true})
	if err := conn.Handshake(); err != nil {
		return answer{}, err
	}
	if cluster, err := security.ClaimedCluster(conn.ConnectionState()); err == nil {
		return answer{}, &memberError{cluster}
	}
	if names := conn.ConnectionState().PeerCertificates[0].DNSNames; len(names) != 1 || names[0] != serverName {
		return answer{}, errors.New("another program answers there")
	}
	if err := k.authenticate(conn, true); err != nil {
		return answer{}, err
	}
	if req.WantDocument || req.Prepare != nil {
		_ = raw.SetDeadline(time.Now().Add(transferTimeout))
	}
	if err := json.NewEncoder(conn).Encode(req); err != nil {
		return answer{}, err
	}
	var a answer
	if err := json.NewDecoder(io.LimitReader(conn, maxMessage)).Decode(&a); err != nil {
		return answer{}, err
	}
	a.clockOffset = time.Until(a.Time)
	if a.Error != "" {
		return answer{}, fmt.Errorf("it failed with %q", a.Error)
	}
	return a, nil
}

// serve answers one call. The client reports the errors.
func (k key) serve(raw net.Conn, config *tls.Config, handle func(request) answer) {
	defer raw.Close()
	_ = raw.SetDeadline(time.Now().Add(exchangeTimeout))
	conn := tls.Server(raw, config)
	var req request
	if conn.Handshake() != nil || k.authenticate(conn, false) != nil {
		return
	}
	_ = raw.SetDeadline(time.Now().Add(transferTimeout))
	if json.NewDecoder(io.LimitReader(conn, maxMessage)).Decode(&req) == nil {
		req.source = raw.RemoteAddr().(*net.TCPAddr).AddrPort().Addr().Unmap()
		_ = json.NewEncoder(conn).Encode(handle(req))
	}
}

// serverTLS returns the TLS configuration of a peer that waits for the others.
func serverTLS() (*tls.Config, error) {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{DNSNames: []string{serverName}, NotAfter: time.Now().AddDate(100, 0, 0)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		return nil, fmt.Errorf("create a temporary certificate: %w", err)
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS13, SessionTicketsDisabled: true,
		Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}},
	}, nil
}
