package security

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/config/pemtext"
)

// Once a cluster has replaced its CA, a node that was away trusts no member any more, and no member trusts it.
// If the node is no member any more either, nobody could tell it so. Together with others like it, it would go
// on with the old cluster. So an old CA signs the notice of its own end, before its key is deleted. All members
// show that notice to whoever asks for a certificate of the old CA.
//
// A rotation deletes the old CA only when all members have certificates of the new one. So a node whose own
// certificate is from a CA that has ended is no member. To all other nodes, the notice says nothing. It is
// public, and names neither a node nor an operator, so it opens no door. A stolen old certificate is of no use
// here. An attacker with the key of an old CA can deceive only nodes that still trust that CA.

// endsKept is how many notices a node keeps. All of them have to fit into the answer to a node that joins.
const endsKept = 32

// endPath is the start of the path in a notice's URI. The name of the CA follows, as in caName.
const endPath = "/ended/"

// end returns the notice that this CA has ended.
func (a *authority) end(now time.Time) ([]byte, error) {
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
		SerialNumber: newSerial(),
		Subject:      pkix.Name{CommonName: "The authority has ended", OrganizationalUnit: []string{a.clusterID}},
		URIs:         []*url.URL{{Scheme: domain, Host: a.clusterID, Path: endPath + caName(fingerprintOf(a.cert))}},
		NotBefore:    now,
		NotAfter:     a.cert.NotAfter,
	}, a.cert, a.cert.PublicKey, a.key)
	if err != nil {
		return nil, fmt.Errorf("sign the retirement notice of the old CA: %w", err)
	}
	return der, nil
}

// endOf returns the name of the CA whose end a certificate says, or "" if it says nothing like that.
func endOf(cert *x509.Certificate) string {
	if len(cert.URIs) != 1 || cert.URIs[0].Scheme != domain {
		return ""
	}
	name, is := strings.CutPrefix(cert.URIs[0].Path, endPath)
	if !is {
		return ""
	}
	return name
}

// readEnds returns the notices that a node keeps, the oldest first. It leaves out what is damaged, since a node
// can do without them.
func readEnds(dir string) (ends []*x509.Certificate, err error) {
	text, err := os.ReadFile(filepath.Join(Path(dir), caEndedFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read the retirement notices of earlier CAs: %w", err)
	}
	for _, block := range pemtext.Read(text).Blocks {
		if cert, err := x509.ParseCertificate(block.Bytes); err == nil && endOf(cert) != "" {
			ends = append(ends, cert)
		}
	}
	return ends, nil
}

// endOthers has all CAs but one sign the notice of their end. Their keys must still be there.
func (r rotationStep) endOthers(stays *x509.Certificate, now time.Time) error {
	shared, err := readCommon(r.dir)
	if err != nil {
		return err
	}
	ends, err := readEnds(r.dir)
	if err != nil {
		return err
	}
	var kept [][]byte
	known := map[string]bool{}
	for _, end := range ends {
		if known[endOf(end)] = true; now.Before(end.NotAfter) { // later, no node with a certificate of that CA can start
			kept = append(kept, encodeCertificate(end.Raw))
		}
	}
	for _, ca := range shared.authorities {
		if ca.Equal(stays) || known[caName(fingerprintOf(ca))] {
			continue
		}
		old, err := shared.authorityOf(r.dir, ca)
		if err != nil {
			return err
		}
		der, err := old.end(now)
		if err != nil {
			return err
		}
		kept = append(kept, encodeCertificate(der))
	}
	if len(kept) == 0 {
		return nil
	}
	return writeFile(r.dir, caEndedFile, bytes.Join(kept[max(0, len(kept)-endsKept):], nil))
}

// Ended asks the node at an address whether the cluster has ended the CA that has signed this node's
// certificate. If so, this node is no member any more, and at is when that CA ended. Otherwise, at is zero.
func (id *Identity) Ended(ctx context.Context, address string) (at time.Time, err error) {
	issuer, err := x509.ParseCertificate(id.present().certificate.Certificate[1])
	if err != nil {
		return at, err
	}
	var shown []*x509.Certificate
	dialer := tls.Dialer{Config: &tls.Config{
		MinVersion:             tls.VersionTLS13,
		NextProtos:             []string{ProtoJoin},
		SessionTicketsDisabled: true,
		ServerName:             caName(fingerprintOf(issuer)),
		// It does not matter who answers, since the old CA has signed the notice. Nothing is sent.
		InsecureSkipVerify: true,
		VerifyConnection: func(cs tls.ConnectionState) error {
			shown = cs.PeerCertificates
			return nil
		},
	}}
	conn, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return at, fmt.Errorf("ask %s whether the CA of this node's certificate was retired: %w", address, err)
	}
	_ = conn.Close()
	for _, cert := range shown {
		if endOf(cert) != caName(fingerprintOf(issuer)) || cert.CheckSignatureFrom(issuer) != nil {
			continue
		}
		// Meanwhile, this node may have got a certificate of the new CA.
		if bytes.Equal(id.present().certificate.Certificate[1], issuer.Raw) {
			return cert.NotBefore, nil
		}
	}
	return at, nil
}
