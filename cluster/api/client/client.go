// Package client is the client of the control API. It explains errors for users, and repeats a change whose answer was
// lost if that is safe. It depends on neither Raft nor the server.
package client

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/transport"
	"github.com/pharos-lb/pharos/cluster/security"
)

// answerWindow is how many bytes a node may send before it waits for the client. gRPC begins with 64 KiB, so
// an answer about 10,000 servers would take a dozen rounds, and a busy node lets each of them wait.
const answerWindow = 4 << 20

// MaxAddresses limits the addresses of a client.
const MaxAddresses = 32

// Client sends calls to a node. It may be used by several goroutines at once.
//
// Wherever this package takes a control address, it also takes several of one cluster, separated by commas. The client
// then uses a node that answers and has a quorum, and moves to another one when that ends.
type Client struct {
	pharosv1.ControlClient // its methods return an *Error for every failure
	nodes                  *nodes
	owner                  *ownerConn // see ActFor; nil: none
}

// Dial returns a client for the node at a control address, host:port. The node must be a member
// of the identity's cluster. Dial does not connect yet: the first call does.
func Dial(identity *security.Identity, address string, timeout ConnectTimeout) (*Client, error) {
	return dialAs(identity, "", address, timeout)
}

// dialAs returns a client with an identity. token is the text of the API token, if it is one.
func dialAs(identity transport.Credentials, token, address string, timeout ConnectTimeout) (*Client, error) {
	addresses := strings.Split(address, ",")
	if len(addresses) > MaxAddresses {
		return nil, fmt.Errorf("there are %d addresses: at most %d are allowed", len(addresses), MaxAddresses)
	}
	c := &Client{nodes: &nodes{token: token}}
	c.ControlClient = pharosv1.NewControlClient(c.nodes)
	for _, address := range addresses {
		if err := security.ValidateAddress(address); err != nil {
			return nil, errors.Join(err, c.Close())
		}
		conn, err := transport.Dial(identity, "", address, time.Duration(timeout),
			grpc.WithStaticStreamWindowSize(answerWindow), grpc.WithStaticConnWindowSize(answerWindow),
			grpc.WithDefaultCallOptions(grpc.ForceCodecV2(transport.NewCodec())))
		if err != nil {
			return nil, errors.Join(err, c.Close())
		}
		c.nodes.all = append(c.nodes.all, &node{conn, address})
	}
	return c, nil
}

// Stale says why the last answer may be older than the state that the cluster has committed. It
// is empty if the answer was up to date.
func (c *Client) Stale() string {
	if reason := c.nodes.stale.Load(); reason != nil {
		return *reason
	}
	return ""
}

// Address returns the address of the node that the client uses now.
func (c *Client) Address() string { return c.nodes.last().address }

// Close closes the connections.
func (c *Client) Close() (err error) {
	for _, n := range c.nodes.all {
		err = errors.Join(err, n.Close())
	}
	return err
}

// NewStream implements grpc.ClientConnInterface. For the only stream, there is Client.Events.
func (ns *nodes) NewStream(_ context.Context, _ *grpc.StreamDesc, method string, _ ...grpc.CallOption) (grpc.ClientStream, error) {
	return nil, fmt.Errorf("call %s at %s: streams are not supported", method, ns.last().address)
}

// A ConnectTimeout limits one attempt to connect to a node, with its TLS handshake.
type ConnectTimeout time.Duration

const (
	// Quick is for a caller that tries again, or that has other nodes to turn to.
	Quick = ConnectTimeout(2 * time.Second)
	// Patient is for a caller that depends on this one attempt. An overloaded node can need seconds for a handshake.
	Patient = ConnectTimeout(10 * time.Second)
)

// DialDir returns a client that uses the operator's certificate in dir or, if there is none,
// the identity of the node there. It does not connect yet.
func DialDir(dir, address string, timeout ConnectTimeout) (*Client, error) {
	operator, err := security.LoadOperator(dir)
	if err == nil {
		return dialAs(operator, "", address, timeout)
	}
	if !errors.Is(err, security.ErrMissing) {
		return nil, err
	}
	identity, err := security.Load(dir)
	if err != nil {
		return nil, err
	}
	return Dial(identity, address, timeout)
}

// DialToken returns a client that uses an API token. It needs no files: the token says how to know
// the cluster. It does not connect yet.
func DialToken(token, address string, timeout ConnectTimeout) (*Client, error) {
	t, err := security.ParseAPIToken(token)
	if err != nil {
		return nil, err
	}
	return dialAs(t, t.Text(), address, timeout)
}

// AuthorityAt asks the node at an address for what Authority returns, and verifies it by an API
// token.
func AuthorityAt(ctx context.Context, token, address string) ([]byte, error) {
	t, err := security.ParseAPIToken(token)
	if err != nil {
		return nil, err
	}
	c, err := dialAs(t, t.Text(), address, Patient)
	if err != nil {
		return nil, err
	}
	defer func() { _ = c.Close() }()
	chosen, unreached := c.nodes.choose(ctx, stagger)
	if unreached != nil {
		return nil, unreached
	}
	return t.Authority(ctx, chosen.address)
}

// Authority returns the certificate of the cluster's CA, in PEM, from the operator's certificate in
// dir or, if there is none, from the node there.
func Authority(dir string) ([]byte, error) {
	operator, err := security.LoadOperator(dir)
	if err == nil {
		return operator.AuthorityPEM(), nil
	}
	if !errors.Is(err, security.ErrMissing) {
		return nil, err
	}
	identity, err := security.Load(dir)
	if err != nil {
		return nil, err
	}
	return identity.AuthorityPEM(), nil
}

// ShareOperator has the node in dir, which runs at address, tell the cluster about a certificate from setup.NewOperator.
// It returns an error if the other members refuse the certificate until the node has done so.
func ShareOperator(ctx context.Context, dir, address string) error {
	identity, err := security.Load(dir)
	if err != nil {
		return err
	}
	client, err := Dial(identity, address, Patient)
	if err != nil {
		return err
	}
	defer func() { _ = client.Close() }()
	_, err = pharosv1.NewPeerClient(client.nodes.last()).ShareCertificates(ctx, &pharosv1.ShareCertificatesRequest{})
	if err != nil && identity.Trust() != nil {
		return fmt.Errorf("put the certificate on the cluster's record: %s", status.Convert(err).Message())
	}
	return nil
}
