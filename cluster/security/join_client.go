package security

import (
	"context"
	"crypto"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"time"
)

const (
	joinDialTimeout = 4 * time.Second // for connecting and the handshake, so that a dead address is reported within 5 s
	joinRetryWait   = 500 * time.Millisecond
	joinPatience    = 10 * time.Second // Join retries for this long while the cluster has no leader.
)

// JoinConfig holds the parameters of Join.
type JoinConfig struct {
	Server  string // control address of any member, host:port
	Token   Token
	Name    string // This is the name of the joining node.
	Address string // its control address, host:port
	Dir     string // its data directory
}

// Joined is the result of Join, in addition to the files.
type Joined struct {
	Identity *Identity
	Members  map[string]string // control addresses of the members, by name
	// ClockOffset is how far the server's clock is ahead of this node's clock, minus the time
	// that the answer took to arrive.
	ClockOffset time.Duration
}

// Join makes this node a member of the cluster. It uses up the token, and writes the identity
// to Dir/security. After an error, nothing is left in Dir. If the member refuses the join, the
// error is a *JoinError. If the server belongs to another cluster, the error is ErrFingerprint,
// and the server gets neither the token nor the name. While the cluster has no leader, Join
// tries again, for about 10 s or until ctx ends.
func Join(ctx context.Context, c JoinConfig) (*Joined, error) {
	if err := ValidateName(c.Name); err != nil {
		return nil, err
	}
	if err := ValidateAddress(c.Address); err != nil {
		return nil, err
	}
	if err := ValidateAddress(c.Server); err != nil {
		return nil, err
	}
	if exists, err := Exists(c.Dir); err != nil {
		return nil, err
	} else if exists {
		return nil, fmt.Errorf("%s: %w: to join another one, empty %s first", Path(c.Dir), ErrExists, c.Dir)
	}
	applicant, err := NewApplicant()
	if err != nil {
		return nil, err
	}
	request := joinRequest{TokenID: c.Token.ID(), Secret: c.Token.secret[:], Node: c.Name, Address: c.Address, CSR: applicant.CSR, ReadsTrust: true}
	for start := time.Now(); ; {
		joined, err := joinOnce(ctx, c, applicant.key, request)
		if err == nil || !errors.Is(err, ErrRetry) || time.Since(start) > joinPatience {
			return joined, err
		}
		select {
		case <-time.After(joinRetryWait):
		case <-ctx.Done():
			return nil, err
		}
	}
}

func joinOnce(ctx context.Context, c JoinConfig, key crypto.Signer, request joinRequest) (*Joined, error) {
	conn, err := dialJoin(ctx, c.Server, c.Token.Fingerprint())
	if err != nil {
		return nil, fmt.Errorf("join at %s: %w", c.Server, err)
	}
	defer func() { _ = conn.Close() }()
	ctx, cancel := context.WithTimeout(ctx, joinTimeout+time.Second)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	defer stop()

	if err := writeMessage(conn, request); err != nil {
		return nil, fmt.Errorf("join at %s: %w", c.Server, err)
	}
	var answer joinAnswer
	if err := readMessage(conn, &answer); err != nil {
		return nil, fmt.Errorf("join at %s: no answer arrived, so %w: try again, and use a new token if this one is refused: %w", c.Server, ErrUncertain, err)
	}
	received := time.Now()
	if answer.Code != "" {
		return nil, &JoinError{Address: c.Server, Message: answer.Message, Cause: refusals[answer.Code]}
	}
	files, err := joinedFiles(c.Name, key, answer)
	// The connection was verified with the CA that the token names. During a rotation, the node's
	// certificate may come from the other one.
	if _, both := answer.Rotation[caBothFile]; err == nil && !both && sha256.Sum256(answer.CACert) != c.Token.Fingerprint() {
		err = ErrFingerprint
	}
	if err != nil {
		return nil, fmt.Errorf("join at %s: the answer is unusable: %w", c.Server, err)
	}
	if err := install(c.Dir, files); err != nil {
		return nil, fmt.Errorf("the member at %s accepted the join, but the files could not be saved here: %w: join again with a new token", c.Server, err)
	}
	identity, err := Load(c.Dir)
	if err != nil {
		return nil, err
	}
	return &Joined{Identity: identity, Members: answer.Members, ClockOffset: answer.Time.Sub(received)}, nil
}

// dialJoin connects to a server, and verifies that it belongs to the cluster of the token.
func dialJoin(ctx context.Context, address string, ca Fingerprint) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, joinDialTimeout)
	defer cancel()
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, fmt.Errorf("cannot connect: %w: check the address, and whether \"pharos serve\" runs there, "+
			"and that no firewall blocks TCP to %s", err, address)
	}
	secured := tls.Client(conn, joinTLS(ca))
	if err := secured.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		if errors.Is(err, ErrFingerprint) {
			return nil, err
		}
		return nil, fmt.Errorf("the TLS connection failed: %w: check whether the address is a member's control address, and whether both clocks are right", err)
	}
	if secured.ConnectionState().NegotiatedProtocol != ProtoJoin {
		_ = conn.Close()
		return nil, errors.New("the server does not accept joins: check whether the address is a member's control address")
	}
	return secured, nil
}

// joinedFiles checks an answer, and makes the files of the new node from it.
func joinedFiles(node string, key crypto.Signer, answer joinAnswer) (map[string][]byte, error) {
	ca, err := x509.ParseCertificate(answer.CACert)
	if err != nil {
		return nil, fmt.Errorf("read the CA certificate: %w", err)
	}
	leaf, err := x509.ParseCertificate(answer.NodeCert)
	if err != nil {
		return nil, fmt.Errorf("read the node's certificate: %w", err)
	}
	if err := belongs(leaf, ca, key); err != nil {
		return nil, err
	}
	clusterID, name, err := memberOf(leaf)
	if err != nil {
		return nil, err
	}
	if name != node || clusterID != answer.ClusterID {
		return nil, fmt.Errorf("the certificate is for node %s of cluster %s, but one for %s of %s was requested", name, clusterID, node, answer.ClusterID)
	}
	if len(answer.GossipKey) != keyBytes {
		return nil, fmt.Errorf("the gossip key has %d bytes, want %d", len(answer.GossipKey), keyBytes)
	}
	if _, err := unseal(answer.ClusterKey, caKeyFile, clusterID, answer.SealedCA); err != nil {
		return nil, fmt.Errorf("open the CA key: %w", err)
	}
	sealed, err := sealKey(answer.ClusterKey, nodeKeyFile, clusterID, key)
	if err != nil {
		return nil, err
	}
	files := map[string][]byte{
		caCertFile:     encodeCertificate(ca.Raw),
		caKeyFile:      answer.SealedCA,
		nodeCertFile:   encodeCertificate(leaf.Raw),
		nodeKeyFile:    sealed,
		clusterKeyFile: encodeKey(answer.ClusterKey),
		gossipKeyFile:  encodeKey(answer.GossipKey),
	}
	for _, name := range rotationFiles {
		if data, there := answer.Rotation[name]; there {
			files[name] = data
		}
	}
	if answer.Trust != nil {
		if files[trustFile], err = json.Marshal(answer.Trust); err != nil {
			return nil, fmt.Errorf("encode the record of certificates: %w", err)
		}
	}
	return files, nil
}
