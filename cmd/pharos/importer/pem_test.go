package importer

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config/pemtext"
)

func TestPEMFilesAsPeopleHaveThem(t *testing.T) {
	block := func(kind string, der []byte) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
	}
	// Names that differ only behind a slash have the same subject, and different keys.
	keys := map[string]ed25519.PrivateKey{}
	holder := func(name string) (*x509.Certificate, ed25519.PrivateKey) {
		if keys[name] == nil {
			_, keys[name], _ = ed25519.GenerateKey(nil) // The system's source of randomness cannot fail.
		}
		subject, _, _ := strings.Cut(name, "/")
		return &x509.Certificate{Subject: pkix.Name{CommonName: subject}, IsCA: true, BasicConstraintsValid: true}, keys[name]
	}
	issue := func(name, by string) string {
		own, key := holder(name)
		issuer, signer := holder(by)
		der, err := x509.CreateCertificate(rand.Reader, own, issuer, key.Public(), signer)
		if err != nil {
			t.Fatal(err)
		}
		return block("CERTIFICATE", der)
	}
	leaf, middle, root := issue("leaf", "middle"), issue("middle", "root"), issue("root", "root")
	chain, key, parameters := leaf+middle+root, block("EC PRIVATE KEY", keys["leaf"]), []byte("parameters")
	var bundle string
	for i := range 150 {
		bundle += issue(fmt.Sprint(i), fmt.Sprint(i))
	}
	for _, text := range []string{leaf + middle[1:] + root, leaf + middle + key[:60]} {
		got, _ := Chain([]byte(text))
		if _, reason := pemtext.Certificates(got); !strings.Contains(reason, "damaged") || got != Certificates([]byte(text)) {
			t.Errorf("the check says %q of a damaged file:\n%s", reason, got)
		}
	}
	for name, tt := range map[string]struct{ text, note string }{
		"the key last":               {text: chain + key},
		"parameters":                 {text: block("EC PARAMETERS", parameters) + key + chain + block("DH PARAMETERS", parameters)},
		"the notes of a PKCS #12":    {text: "Bag Attributes\n    friendlyName: a\n" + chain + "Key Attributes: <No Attributes>\n" + key + "# renewed in May\n"},
		"cert.pem and fullchain.pem": {text: leaf + chain + key},
		"a bundle in reverse order":  {text: leaf + root + middle + key},
		"saved on Windows":           {text: "\ufeff" + strings.ReplaceAll(chain+key, "\n", "\r\n")},
		"the issuer of last year":    {leaf + issue("old", "root") + middle + root + key, `certificate "old" (issued by "root")`},
		"an issuer with a new key":   {leaf + issue("middle/old", "root") + middle + root + key, `certificate "middle" (issued by "root")`},
		"a second way to a root":     {leaf + middle + issue("middle", "other") + root + key, `certificate "middle" (issued by "other")`},
		"all known authorities":      {leaf + bundle + root + middle + key, "150 certificates"},
	} {
		got, note := Chain([]byte(tt.text))
		if got != chain || PrivateKey([]byte(tt.text)) != key {
			t.Errorf("%s: the chain or the key differs from that of clean files", name)
		}
		if !strings.Contains(note, tt.note) || tt.note == "" && note != "" {
			t.Errorf("%s: the note is %q, want %q", name, note, tt.note)
		}
	}
}
