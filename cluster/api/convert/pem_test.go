package convert

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"strings"
	"testing"
)

func TestPEMFilesAsPeopleHaveThem(t *testing.T) {
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	block := func(kind string, der []byte) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
	}
	issue := func(name, by string) string {
		der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{Subject: pkix.Name{CommonName: name}}, &x509.Certificate{Subject: pkix.Name{CommonName: by}}, public, private)
		if err != nil {
			t.Fatal(err)
		}
		return block("CERTIFICATE", der)
	}
	leaf, middle, root, key := issue("leaf", "middle"), issue("middle", "root"), issue("root", "root"), block("EC PRIVATE KEY", private)
	chain := leaf + middle + root
	for name, text := range map[string]string{
		"the key last":               chain + key,
		"parameters":                 block("EC PARAMETERS", public) + key + chain + block("DH PARAMETERS", public),
		"the notes of a PKCS #12":    "Bag Attributes\n    friendlyName: a\n" + chain + "Key Attributes: <No Attributes>\n" + key + "# renewed in May\n",
		"cert.pem and fullchain.pem": leaf + chain + key,
		"a bundle in reverse order":  leaf + root + middle + key,
		"saved on Windows":           "\ufeff" + strings.ReplaceAll(chain+key, "\n", "\r\n"),
	} {
		if Chain([]byte(text)) != chain || PrivateKey([]byte(text)) != key {
			t.Errorf("%s: the chain or the key differs from that of clean files", name)
		}
	}
	if other := issue("other", "other"); Chain([]byte(leaf+other+middle)) != leaf+middle+other {
		t.Error("a certificate that fits nowhere must come last, so that the document's check names it")
	}
}
