package security

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/pharos-lb/pharos/cluster/fsm"
)

const (
	joinTimeout = 20 * time.Second // for one exchange, including an election
	joinsAtOnce = 16
)

// Admitter makes new nodes members of the cluster, for the join server.
type Admitter interface {
	// Admit uses up a token for a node, and makes the node a member, through the leader. It
	// returns when both changes are committed. Its error wraps a refusal of fsm (unknown, used
	// or expired token, name taken), ErrRetry if nothing happened because there is no leader,
	// or ErrUncertain if the outcome is unknown.
	Admit(ctx context.Context, id string, hash []byte, node, address string, key fsm.KeyHash) error
	// Members returns the control addresses of all members, by name.
	Members() map[string]string
}

// JoinServer answers nodes that want to join. Every member can run one.
type JoinServer struct {
	// Answered is called for each answer to a joining node, with the reason if the node was refused.
	// Set it before Run. It may be nil.
	Answered func(remote net.Addr, node, address string, reason error)

	identity *Identity
	admitter Admitter
	logger   *slog.Logger
}

// NewJoinServer makes a join server. It starts nothing.
func NewJoinServer(identity *Identity, admitter Admitter, logger *slog.Logger) *JoinServer {
	return &JoinServer{identity: identity, admitter: admitter, logger: cmp.Or(logger, slog.New(slog.DiscardHandler))}
}

// Run answers the connections of Mux.Join until ctx ends or the listener is
// closed, and returns when no exchange is under way any more.
func (s *JoinServer) Run(ctx context.Context, listener net.Listener) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { _ = listener.Close() })
	defer stop()
	var exchanges sync.WaitGroup
	defer exchanges.Wait()
	slots := make(chan struct{}, joinsAtOnce)
	for {
		conn, err := listener.Accept()
		if err != nil {
			if ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
				return nil
			}
			return fmt.Errorf("accept a join: %w", err)
		}
		select {
		case slots <- struct{}{}:
		default:
			// The connection is closed and not queued, since its peer is unknown and could open
			// many.
			s.logger.Warn("join refused", "remote", conn.RemoteAddr().String(), "error", "too many nodes are joining at the same time")
			_ = conn.Close()
			continue
		}
		exchanges.Go(func() {
			defer func() { <-slots }()
			s.exchange(ctx, conn)
		})
	}
}

// exchange carries out one join: it reads a request and sends the answer.
func (s *JoinServer) exchange(ctx context.Context, conn net.Conn) {
	defer func() { _ = conn.Close() }()
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	defer stop()

	log := s.logger.With("remote", conn.RemoteAddr().String())
	var request joinRequest
	if err := readMessage(conn, &request); err != nil {
		log.Info("join refused", "error", err)
		return
	}
	log = log.With("member", clip(request.Node), "token", clip(request.TokenID))
	answer, err := s.admit(ctx, request)
	if s.Answered != nil {
		s.Answered(conn.RemoteAddr(), clip(request.Node), clip(request.Address), err)
	}
	answer.Time = time.Now()
	if err != nil {
		log.Warn("join refused", "error", err)
		answer = joinAnswer{Time: answer.Time, Code: codeOf(err)}
		if answer.Code == codeInvalid {
			answer.Message = err.Error() // names the invalid part; other errors may tell an unknown peer too much
		}
		if answer.Code == codeInternal {
			answer.Message = "an internal error; see that node's log"
		}
	}
	if err := writeMessage(conn, answer); err != nil {
		log.Warn("could not send the answer to a joining node", "error", err)
		return
	}
	if err == nil {
		log.Info("join granted", "address", request.Address)
	}
}

// admit accepts or refuses a request. It finds everything that can be wrong with the request
// before it uses up the token.
func (s *JoinServer) admit(ctx context.Context, request joinRequest) (joinAnswer, error) {
	if err := ValidateName(request.Node); err != nil {
		return joinAnswer{}, fmt.Errorf("%w: %w", ErrInvalidRequest, err)
	}
	if err := ValidateAddress(request.Address); err != nil {
		return joinAnswer{}, fmt.Errorf("%w: %w", ErrInvalidRequest, err)
	}
	public, err := csrKey(request.CSR)
	if err != nil {
		return joinAnswer{}, fmt.Errorf("%w: %w", ErrInvalidRequest, err)
	}
	if len(request.Secret) != secretBytes || len(request.TokenID) != 2*tokenIDBytes {
		return joinAnswer{}, fmt.Errorf("%w: the token has the wrong size", ErrInvalidRequest)
	}
	if s.identity.Trust() != nil && !request.ReadsTrust { // As a member, it would block all changes.
		return joinAnswer{}, fmt.Errorf("%w: this release of pharos cannot read the state of a cluster that has removed a member: upgrade the new node first; the token is still valid", ErrInvalidRequest)
	}
	if _, err := s.identity.answer(request.Node, public); err != nil { // before the token is used up
		return joinAnswer{}, err
	}
	hash := sha256.Sum256(request.Secret)
	if err := s.admitter.Admit(ctx, request.TokenID, hash[:], request.Node, request.Address, keyHash(public)); err != nil {
		return joinAnswer{}, fmt.Errorf("use the token: %w", err)
	}
	// From now on, a rotation waits for the new member too. So no secret that is read here is
	// dropped before the new member has its successor.
	answer, err := s.identity.answer(request.Node, public)
	answer.Members = s.admitter.Members()
	return answer, err
}

// answer returns the certificate and the keys for a new member.
func (id *Identity) answer(node string, public *ecdsa.PublicKey) (joinAnswer, error) {
	unlock, err := lock(id.dir)
	if err != nil {
		return joinAnswer{}, err
	}
	defer unlock()
	shared, err := readCommon(id.dir)
	if err != nil {
		return joinAnswer{}, err
	}
	ca, err := shared.authority(id.dir)
	if err != nil {
		return joinAnswer{}, err
	}
	cert, err := ca.issue(node, public, time.Now())
	if err != nil {
		return joinAnswer{}, err
	}
	sealed, err := sealKey(shared.clusterKeys[0], caKeyFile, shared.clusterID, ca.key)
	if err != nil {
		return joinAnswer{}, err
	}
	both, err := readRotation(id.dir)
	if err != nil {
		return joinAnswer{}, err
	}
	var trust *fsm.Trust
	if t := id.Trust(); t != nil {
		trust = &fsm.Trust{Version: t.Version, Nodes: t.Nodes} // the rest could be too large for a message
	}
	return joinAnswer{
		Trust:     trust,
		ClusterID: shared.clusterID, NodeCert: cert, CACert: shared.ca.Raw, SealedCA: sealed,
		ClusterKey: shared.clusterKeys[0], GossipKey: shared.gossipKeys[0], Rotation: both,
	}, nil
}

// csrKey returns the public key of a certificate request. It verifies the signature, which
// proves that the sender has the private key.
func csrKey(der []byte) (*ecdsa.PublicKey, error) {
	csr, err := x509.ParseCertificateRequest(der)
	if err != nil {
		return nil, fmt.Errorf("read the certificate request: %w", err)
	}
	if err := csr.CheckSignature(); err != nil {
		return nil, fmt.Errorf("check the certificate request: %w", err)
	}
	key, ok := csr.PublicKey.(*ecdsa.PublicKey)
	if !ok || key.Curve != elliptic.P256() {
		return nil, errors.New("the key of the certificate request is not ECDSA P-256")
	}
	return key, nil
}

// clip limits how much text from an unknown peer is written to the log.
func clip(s string) string { return s[:min(len(s), 64)] }
