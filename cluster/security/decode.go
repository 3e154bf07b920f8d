package security

import (
	"bytes"
	"crypto"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// common holds the decoded files that all nodes of a cluster have in common. During a rotation, a
// list has the old secret and the new one. The first is the one that this node uses.
type common struct {
	clusterID   string
	ca          *x509.Certificate   // the CA that signs certificates of nodes
	authorities []*x509.Certificate // all that are trusted, the newest last
	sealedCA    [][]byte            // their keys
	clusterKeys [][]byte
	gossipKeys  [][]byte
}

// nodeFiles holds the decoded files of an identity. They are known to belong together, except for
// the CA key, which is still encrypted: see authority.
type nodeFiles struct {
	common
	nodeCert *x509.Certificate
	issuer   *x509.Certificate // the CA that has signed nodeCert
	nodeKey  crypto.Signer
	name     string
}

func readCommon(dir string) (c common, err error) {
	raw := make(map[string][]byte)
	for _, name := range clusterFiles {
		if raw[name], err = readFile(dir, name); err != nil {
			return c, err
		}
	}
	clusterKey, err := decodeKey(raw[clusterKeyFile])
	if err != nil {
		return c, fileError(dir, clusterKeyFile, err)
	}
	if c.clusterKeys, err = withBoth(dir, clusterBothFile, clusterKey); err != nil {
		return c, err
	}
	gossipKey, err := decodeKey(raw[gossipKeyFile])
	if err != nil {
		return c, fileError(dir, gossipKeyFile, err)
	}
	if c.gossipKeys, err = withBoth(dir, gossipBothFile, gossipKey); err != nil {
		return c, err
	}
	if c.ca, err = decodeCertificate(raw[caCertFile]); err != nil {
		return c, fileError(dir, caCertFile, err)
	}
	if err := c.ca.CheckSignatureFrom(c.ca); err != nil { // A changed name would otherwise show only when no handshake succeeds.
		return c, fileError(dir, caCertFile, fmt.Errorf("its signature is wrong (%w): %w", err, ErrCorrupt))
	}
	if len(c.ca.Subject.OrganizationalUnit) != 1 {
		return c, fileError(dir, caCertFile, fmt.Errorf("it names no cluster: %w", ErrCorrupt))
	}
	c.clusterID = c.ca.Subject.OrganizationalUnit[0]
	c.authorities, c.sealedCA, err = readAuthorities(dir)
	c.sealedCA = slices.Insert(c.sealedCA, 0, raw[caKeyFile])
	if len(c.authorities) == 0 {
		c.authorities = []*x509.Certificate{c.ca}
	}
	return c, err
}

// withBoth returns the key that is in use, and after it the other one from the file that exists
// during a rotation.
func withBoth(dir, name string, inUse []byte) (keys [][]byte, err error) {
	keys = [][]byte{inUse}
	data, err := os.ReadFile(filepath.Join(Path(dir), name))
	if errors.Is(err, fs.ErrNotExist) {
		return keys, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read a key of a rotation: %w", err)
	}
	for line := range bytes.Lines(data) {
		key, err := decodeKey(line)
		if err != nil {
			return nil, fileError(dir, name, err)
		}
		if !bytes.Equal(key, inUse) {
			keys = append(keys, key)
		}
	}
	return keys, nil
}

func readNodeFiles(dir string) (*nodeFiles, error) {
	shared, err := readCommon(dir)
	if err != nil {
		return nil, err
	}
	p := &nodeFiles{common: shared}
	certificate, err := readFile(dir, nodeCertFile)
	if err != nil {
		return nil, err
	}
	key, err := readFile(dir, nodeKeyFile)
	if err != nil {
		return nil, err
	}
	if p.nodeCert, err = decodeCertificate(certificate); err != nil {
		return nil, fileError(dir, nodeCertFile, err)
	}
	clusterID, name, err := memberOf(p.nodeCert)
	if err != nil {
		return nil, fileError(dir, nodeCertFile, fmt.Errorf("%w: %w", err, ErrCorrupt))
	}
	if clusterID != p.clusterID {
		return nil, fileError(dir, nodeCertFile, fmt.Errorf("it is for cluster %s, and %s for %s: %w", clusterID, caCertFile, p.clusterID, ErrMismatch))
	}
	p.name = name
	der, err := p.unseal(nodeKeyFile, key)
	if err != nil {
		return nil, fileError(dir, nodeKeyFile, err)
	}
	if p.nodeKey, err = parseKey(der); err != nil {
		return nil, fileError(dir, nodeKeyFile, err)
	}
	p.issuer = p.ca
	for _, ca := range p.authorities {
		if p.nodeCert.CheckSignatureFrom(ca) == nil {
			p.issuer = ca
		}
	}
	if err := belongs(p.nodeCert, p.issuer, p.nodeKey); err != nil {
		return nil, fileError(dir, nodeCertFile, err)
	}
	return p, nil
}

// unseal decrypts a private key of this node. During a rotation, it may be sealed with either key.
func (c *common) unseal(purpose string, sealed []byte) (der []byte, err error) {
	for _, key := range slices.Backward(c.clusterKeys) {
		if der, err = unseal(key, purpose, c.clusterID, sealed); err == nil {
			return der, nil
		}
	}
	return nil, err
}

// authority decrypts the key of the CA that signs certificates of nodes.
func (c *common) authority(dir string) (*authority, error) { return c.authorityOf(dir, c.ca) }

// authorityOf decrypts the key of a CA.
func (c *common) authorityOf(dir string, ca *x509.Certificate) (*authority, error) {
	for _, sealed := range c.sealedCA {
		der, err := c.unseal(caKeyFile, sealed)
		if err != nil {
			return nil, fileError(dir, caKeyFile, err)
		}
		key, err := parseKey(der)
		if err != nil {
			return nil, fileError(dir, caKeyFile, err)
		}
		if samePublic(ca, key) {
			return &authority{clusterID: c.clusterID, cert: ca, key: key}, nil
		}
	}
	return nil, fileError(dir, caKeyFile, fmt.Errorf("not the key of %s: %w", caCertFile, ErrMismatch))
}

// belongs returns an error unless a node's certificate was signed by the CA and is for the key.
func belongs(leaf, ca *x509.Certificate, key crypto.Signer) error {
	if err := leaf.CheckSignatureFrom(ca); err != nil {
		return fmt.Errorf("not signed by %s (%w): %w", caCertFile, err, ErrMismatch)
	}
	if !samePublic(leaf, key) {
		return fmt.Errorf("not for the key in %s: %w", nodeKeyFile, ErrMismatch)
	}
	return nil
}
