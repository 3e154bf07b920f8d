package security

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"

	"github.com/pharos-lb/pharos/cluster/boundedfile"
	"github.com/pharos-lb/pharos/cluster/config/pemtext"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// OperatorFile is the name of the file with an operator's certificate in a data directory, for
// example on a machine that is not a node.
const OperatorFile = "operator.pem"

// MaxOperatorLife is the longest lifetime of an operator's certificate.
const MaxOperatorLife = 365 * 24 * time.Hour

// Role says what an operator may do with the control API. Each role may also do everything that
// the roles before it may.
type Role int

// The roles.
const (
	View    Role = iota + 1 // see everything except secrets
	Operate                 // also what keeps traffic going, such as draining servers and renewing certificates
	Admin                   // change the configuration and the members, and run drills
)

var roleNames = map[Role]string{View: "view", Operate: "operate", Admin: "admin"}

// String is the role's name.
func (r Role) String() string { return roleNames[r] }

// path returns the beginning of the path in a certificate's URI, before the operator's name.
// Issued certificates have these paths, so they must not change.
func (r Role) path() string {
	if r == Admin {
		return "/operator/"
	}
	return "/" + r.String() + "/"
}

// ParseRole reads a role's name.
func ParseRole(name string) (Role, error) {
	for r, n := range roleNames {
		if n == name {
			return r, nil
		}
	}
	return 0, fmt.Errorf("role %q is unknown: it must be view, operate or admin", name)
}

// Caller is the caller of the control API.
type Caller struct {
	Name     string
	Operator bool        // true for an operator or a token, false for a node
	Token    bool        // true if the caller has shown a token
	Role     Role        // role of an operator
	Owner    string      // the only owner on whose objects a token acts; empty: all
	Key      fsm.KeyHash // key of a node
	// Issued is when an operator's certificate was created, rounded down to the second. Until
	// is when it expires.
	Issued, Until time.Time

	cert *x509.Certificate // certificate of an operator
}

// String returns the caller's name for logs and error messages.
func (c Caller) String() string {
	switch {
	case c.Token:
		return "token " + c.Name
	case c.Operator:
		return "operator " + c.Name
	}
	return c.Name
}

// HasDefaultRole reports whether the CA in a node's directory is from a release in which operators were admins by default.
// Such a CA names no organization.
func HasDefaultRole(dir string) bool {
	node, err := readSettled(dir, readNodeFiles)
	if err != nil {
		return false
	}
	ca, err := node.authorityOf(dir, node.authorities[len(node.authorities)-1])
	return err == nil && len(ca.cert.Subject.Organization) == 0
}

// NewOperator creates an operator's certificate and key, signed by the CA in dir. It returns
// the contents of an OperatorFile. The certificate gives access to the control API, as far as
// the role allows. It cannot be used to join the cluster or to act as a node.
func NewOperator(dir, name string, role Role, life time.Duration) ([]byte, error) {
	if role.String() == "" {
		return nil, fmt.Errorf("operator %s: there is no role %d", name, role)
	}
	if err := ValidateName(name); err != nil {
		return nil, fmt.Errorf("operator: %w", err)
	}
	if life < time.Minute || life > MaxOperatorLife {
		return nil, fmt.Errorf("the certificate's lifetime %v is invalid: it must be 1m to %v", life, MaxOperatorLife)
	}
	if Removed(dir) {
		return nil, fmt.Errorf("%w, which accepts none of its certificates: create the certificate on a member", ErrRemoved)
	}
	node, err := readSettled(dir, readNodeFiles)
	if err != nil {
		return nil, err
	}
	ca, err := node.authorityOf(dir, node.authorities[len(node.authorities)-1])
	if err != nil {
		return nil, err
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("make the operator's key: %w", err)
	}
	now := time.Now()
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
		SerialNumber: newSerial(),
		Subject:      pkix.Name{CommonName: name, OrganizationalUnit: []string{ca.clusterID}},
		URIs:         []*url.URL{{Scheme: domain, Host: ca.clusterID, Path: role.path() + name}},
		NotBefore:    now.Add(-backdate),
		NotAfter:     now.Add(life),
		KeyUsage:     x509.KeyUsageDigitalSignature,
		ExtKeyUsage:  []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}, // no server can use it
	}, ca.cert, key.Public(), ca.key)
	if err != nil {
		return nil, fmt.Errorf("sign the certificate of operator %s: %w", name, err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("read the new certificate of operator %s: %w", name, err)
	}
	// Without a record, the certificate also works if this fails, and is saved at its first use.
	if err := keepOperator(dir, cert, issuedHere); err != nil {
		if record, _ := readTrust(dir); record != nil {
			return nil, fmt.Errorf("save the certificate of operator %s for the cluster's record: %w", name, err)
		}
	}
	keyDER, err := marshalKey(key)
	if err != nil {
		return nil, err
	}
	contents := slices.Concat(encodeCertificate(der), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}))
	for _, ca := range slices.Backward(node.authorities) { // the one that has signed the certificate comes first
		contents = append(contents, encodeCertificate(ca.Raw)...)
	}
	return contents, nil
}

// Operator is an operator's certificate that was loaded from its file.
type Operator struct{ client *Identity }

// LoadOperator reads the OperatorFile in dir. If there is none, the error wraps ErrMissing.
func LoadOperator(dir string) (*Operator, error) {
	path := filepath.Join(dir, OperatorFile)
	data, err := boundedfile.ReadFile(path, boundedfile.Small)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s is %w: create one on a node with \"pharos operator create\"", path, ErrMissing)
	}
	if err != nil {
		return nil, fmt.Errorf("read the operator's certificate: %w", err)
	}
	o, err := parseOperator(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w: create another one on a node with \"pharos operator create\"", path, err)
	}
	return o, nil
}

func parseOperator(data []byte) (*Operator, error) {
	data = pemtext.Tidy(data)
	if err := pemtext.Read(data).Damage; err != nil {
		return nil, fmt.Errorf("%w: the file %w", ErrCorrupt, err)
	}
	cert, err := tls.X509KeyPair(data, data) // uses the first certificate and the key
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	if len(cert.Certificate) < 2 {
		return nil, fmt.Errorf("the file has no certificate of the CA: %w", ErrCorrupt)
	}
	holds := &held{certificate: &cert, pool: x509.NewCertPool()}
	for _, der := range cert.Certificate[1:] {
		ca, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
		}
		holds.authorities = append(holds.authorities, ca)
		holds.pool.AddCert(ca)
	}
	cert.Certificate = cert.Certificate[:2] // the nodes need no others
	clusterID, caller, err := operatorOf(cert.Leaf)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	if now := time.Now(); now.After(cert.Leaf.NotAfter) {
		return nil, fmt.Errorf("the certificate expired at %s: %w", cert.Leaf.NotAfter.Format(time.RFC3339), ErrExpired)
	}
	id := &Identity{name: caller.Name, clusterID: clusterID}
	id.held.Store(holds)
	return &Operator{id}, nil
}

// DialOption makes a gRPC client use mutual TLS, as Identity.DialOption does.
func (o *Operator) DialOption(peer string) grpc.DialOption { return o.client.DialOption(peer) }

// operatorOf returns the cluster id and the operator from an operator's certificate.
func operatorOf(cert *x509.Certificate) (clusterID string, who Caller, err error) {
	if len(cert.URIs) == 1 && cert.URIs[0].Scheme == domain {
		for role := range roleNames {
			if name, ok := strings.CutPrefix(cert.URIs[0].Path, role.path()); ok && ValidateName(name) == nil {
				return cert.URIs[0].Host, Caller{Name: name, Operator: true, Role: role, Issued: cert.NotBefore.Add(backdate), Until: cert.NotAfter, cert: cert}, nil
			}
		}
	}
	return "", Caller{}, errors.New("the certificate names no operator")
}

// verifyOperator says whether a connection to the control port comes from an operator and is
// for the control API.
func (id *Identity) verifyOperator(cs tls.ConnectionState, proto string) bool {
	if len(cs.VerifiedChains) == 0 || len(cs.PeerCertificates) == 0 || proto != ProtoGRPC && proto != ProtoHTTP {
		return false
	}
	clusterID, _, err := operatorOf(cs.PeerCertificates[0])
	return err == nil && clusterID == id.clusterID
}
