package revoked

import (
	"bytes"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"time"

	"golang.org/x/crypto/cryptobyte"
	tag "golang.org/x/crypto/cryptobyte/asn1"

	"github.com/pharos-lb/pharos/cluster/config/pemtext"
)

// serial is a certificate's serial number. RFC 5280 section 4.1.2.2 allows 20 bytes; a longer one
// is replaced by its hash.
type serial [20]byte

func serialOf(n *big.Int) (s serial) {
	if n.BitLen() > 8*len(s) {
		sum := sha256.Sum256(n.Bytes())
		copy(s[:], sum[:])
		return s
	}
	n.FillBytes(s[:])
	return s
}

// list is one revocation list whose signature was verified.
type list struct {
	made, next time.Time // thisUpdate and nextUpdate; next may be zero
	scope      string    // see [point]: CAs may split their lists; empty: it has all certificates
	clients    bool      // it covers certificates of clients, and not only of CAs
	revoked    map[serial]struct{}
}

// point is the extension that says which certificates a list covers (RFC 5280 section 5.2.5).
type point struct {
	Name       asn1.RawValue  `asn1:"optional,tag:0"`
	Users      bool           `asn1:"optional,tag:1"`
	CAs        bool           `asn1:"optional,tag:2"`
	Reasons    asn1.BitString `asn1:"optional,tag:3"`
	Indirect   bool           `asn1:"optional,tag:4"`
	Attributes bool           `asn1:"optional,tag:5"`
}

var (
	pointID  = asn1.ObjectIdentifier{2, 5, 29, 28}
	deltaID  = asn1.ObjectIdentifier{2, 5, 29, 27}
	reasonID = asn1.ObjectIdentifier{2, 5, 29, 21}
)

// split returns the lists of a text in PEM, or the one in DER. tolerated is a kind of damage that is no error, or nil.
func split(data []byte, tolerated error) (lists [][]byte, err error) {
	if !bytes.Contains(data, []byte("-----BEGIN ")) && len(data) > 0 && data[0] == 0x30 { // an ASN.1 sequence
		return [][]byte{data}, nil
	}
	bundle := pemtext.Read(pemtext.Tidy(data))
	if bundle.Damage != nil && !errors.Is(bundle.Damage, tolerated) {
		return nil, bundle.Damage
	}
	for _, block := range bundle.Blocks {
		if block.Type != "X509 CRL" {
			return nil, fmt.Errorf("has a PEM block %q after %d revocation list(s): write revocation lists only", block.Type, len(lists))
		}
		lists = append(lists, block.Bytes)
	}
	if len(lists) == 0 {
		return nil, errors.New("has no revocation list in PEM (-----BEGIN X509 CRL-----) or DER")
	}
	return lists, nil
}

// parse reads a list in DER and verifies it (RFC 5280 section 6.3.3). It returns the number of its
// CA.
func parse(der []byte, authorities []*x509.Certificate) (*list, int, error) {
	crl, err := parseAnyVersion(der)
	if err != nil {
		return nil, 0, errors.New("cannot be read as a revocation list (RFC 5280 section 5)")
	}
	by, err := authorityOf(crl, authorities)
	if err != nil {
		return nil, 0, err
	}
	l := &list{made: crl.ThisUpdate, next: crl.NextUpdate, clients: true, revoked: make(map[serial]struct{}, len(crl.RevokedCertificateEntries))}
	for _, e := range crl.Extensions {
		switch {
		case e.Id.Equal(pointID):
			var p point
			if rest, err := asn1.Unmarshal(e.Value, &p); err != nil || len(rest) > 0 {
				return nil, 0, errors.New("does not say clearly which certificates it covers (RFC 5280 section 5.2.5)")
			}
			if p.Indirect || p.Attributes || p.Reasons.BitLength > 0 {
				return nil, 0, errors.New("is indirect, for attribute certificates or for some reasons only: use a complete one")
			}
			l.scope, l.clients = string(e.Value), !p.CAs
		case e.Id.Equal(deltaID):
			return nil, 0, errors.New("has only the changes since another list (a delta CRL): use a complete one")
		case e.Critical:
			return nil, 0, fmt.Errorf("has the extension %v, which is critical and unknown here", e.Id)
		}
	}
	for _, e := range crl.RevokedCertificateEntries {
		if slices.ContainsFunc(e.Extensions, func(x pkix.Extension) bool { return x.Critical && !x.Id.Equal(reasonID) }) {
			return nil, 0, errors.New("has an entry with a critical extension that is unknown here")
		}
		l.revoked[serialOf(e.SerialNumber)] = struct{}{}
	}
	return l, by, nil
}

// parseAnyVersion also reads a list of version 1, which "openssl ca" writes unless its configuration has crlnumber or
// crl_extensions. Package x509 refuses it, although it only lacks the version and the extensions (RFC 5280 section 5.1.2.1).
func parseAnyVersion(der []byte) (*x509.RevocationList, error) {
	var signature, signed, fields cryptobyte.String
	if all := cryptobyte.String(der); !all.ReadASN1(&signature, tag.SEQUENCE) || !signature.ReadASN1Element(&signed, tag.SEQUENCE) {
		return x509.ParseRevocationList(der)
	}
	if element := signed; !element.ReadASN1(&fields, tag.SEQUENCE) || fields.PeekASN1Tag(tag.INTEGER) {
		return x509.ParseRevocationList(der)
	}
	var b cryptobyte.Builder
	b.AddASN1(tag.SEQUENCE, func(b *cryptobyte.Builder) {
		b.AddASN1(tag.SEQUENCE, func(b *cryptobyte.Builder) {
			b.AddASN1Int64(1) // This number stands for version 2.
			b.AddBytes(fields)
		})
		b.AddBytes(signature)
	})
	newer, err := b.Bytes()
	if err != nil {
		return nil, err
	}
	crl, err := x509.ParseRevocationList(newer)
	if err == nil {
		crl.RawTBSRevocationList = signed // The CA has signed the original.
	}
	return crl, err
}

// authorityOf returns the number of the CA that has signed a list.
func authorityOf(crl *x509.RevocationList, authorities []*x509.Certificate) (int, error) {
	problem := fmt.Errorf("was issued by %s, which is not a CA in client_ca", crl.Issuer)
	for i, a := range authorities {
		if !bytes.Equal(a.RawSubject, crl.RawIssuer) {
			continue
		}
		if a.KeyUsage != 0 && a.KeyUsage&x509.KeyUsageCRLSign == 0 {
			problem = fmt.Errorf("was issued by %s, whose certificate does not allow it to sign revocation lists (key usage cRLSign)", crl.Issuer)
			continue
		}
		if err := crl.CheckSignatureFrom(a); err != nil {
			problem = fmt.Errorf("has no valid signature of %s: %w", crl.Issuer, err)
			continue
		}
		return i, nil
	}
	return 0, problem
}
