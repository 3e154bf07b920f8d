package security

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/cluster/config/pemtext"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// readAuthorities returns the certificates and the sealed keys in the file that exists while the CA is
// replaced. Without a rotation, there are none.
func readAuthorities(dir string) (certs []*x509.Certificate, sealed [][]byte, err error) {
	text, err := os.ReadFile(filepath.Join(Path(dir), caBothFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, fmt.Errorf("read the CAs of a rotation: %w", err)
	}
	bundle := pemtext.Read(text)
	if bundle.Damage != nil || len(bytes.TrimSpace(bundle.Rest)) > 0 {
		return nil, nil, fileError(dir, caBothFile, fmt.Errorf("not PEM: %w", ErrCorrupt))
	}
	for _, block := range bundle.Blocks {
		if block.Type == sealedType {
			sealed = append(sealed, pem.EncodeToMemory(block))
			continue
		}
		cert, err := x509.ParseCertificate(block.Bytes)
		if err == nil {
			err = cert.CheckSignatureFrom(cert)
		}
		if err != nil {
			return nil, nil, fileError(dir, caBothFile, fmt.Errorf("not a certificate (%w): %w", err, ErrCorrupt))
		}
		certs = append(certs, cert)
	}
	return certs, sealed, nil
}

// newCA returns a new CA for the log: its certificate and key in PEM.
func newCA(clusterID string) ([]byte, error) {
	ca, err := newAuthority(clusterID, time.Now())
	if err != nil {
		return nil, err
	}
	key, err := marshalKey(ca.key)
	if err != nil {
		return nil, err
	}
	return slices.Concat(encodeCertificate(ca.cert.Raw), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})), nil
}

func (r rotationStep) rotateCA() error {
	pair, err := tls.X509KeyPair(r.next, r.next)
	if err != nil {
		return fmt.Errorf("read the new CA: %w", err)
	}
	sealed, err := sealKey(r.shared.clusterKeys[0], caKeyFile, r.shared.clusterID, pair.PrivateKey)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(r.shared.authorities, pair.Leaf.Equal) {
		both := slices.Concat(encodeCertificate(r.shared.ca.Raw), r.shared.sealedCA[0], encodeCertificate(pair.Leaf.Raw), sealed)
		if err := writeFile(r.dir, caBothFile, both); err != nil {
			return err
		}
	}
	if r.step >= fsm.StepUse && !r.shared.ca.Equal(pair.Leaf) {
		if err := errors.Join(writeFile(r.dir, caKeyFile, sealed), writeFile(r.dir, caCertFile, encodeCertificate(pair.Leaf.Raw))); err != nil {
			return err
		}
	}
	if r.step >= fsm.StepUse {
		if node, err := readNodeFiles(r.dir); err != nil {
			return err
		} else if !node.issuer.Equal(pair.Leaf) {
			if err := renew(r.dir, node); err != nil {
				return err
			}
		}
	}
	if r.step >= fsm.StepForget {
		if err := r.endOthers(pair.Leaf, time.Now()); err != nil {
			return err
		}
		return r.remove(caBothFile)
	}
	return nil
}

// caName returns the server name by which a client with a token says which CA the token names.
func caName(ca Fingerprint) string { return hex.EncodeToString(ca[:16]) + ".ca." + domain }

// certificateForToken returns the certificate for a connection of a client that knows the CA from a
// token. During a rotation, the token may name either CA. If that CA has ended, its notice goes with the
// certificate: see Ended.
func (id *Identity) certificateForToken(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	now := id.present()
	for _, ca := range now.authorities {
		if hello.ServerName != caName(fingerprintOf(ca)) || bytes.Equal(ca.Raw, now.certificate.Certificate[1]) {
			continue
		}
		shared, err := readSettled(id.dir, readCommon)
		if err != nil {
			return nil, err
		}
		signs, err := shared.authorityOf(id.dir, ca)
		if err != nil {
			return nil, err
		}
		der, err := signs.issue(id.name, now.certificate.Leaf.PublicKey, time.Now())
		if err != nil {
			return nil, err
		}
		return &tls.Certificate{Certificate: [][]byte{der, ca.Raw}, PrivateKey: now.certificate.PrivateKey}, nil
	}
	for _, end := range now.ends {
		if hello.ServerName == endOf(end) {
			with := *now.certificate
			with.Certificate = append(slices.Clone(with.Certificate), end.Raw)
			return &with, nil
		}
	}
	return now.certificate, nil
}
