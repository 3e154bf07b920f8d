package pemfile

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestAFileOfCAsIsReadWholeOrRefused(t *testing.T) {
	public, key, _ := ed25519.GenerateKey(nil) // The system's source of randomness cannot fail.
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, key)
	if err != nil {
		t.Fatal(err)
	}
	ca := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	lines := strings.SplitAfter(ca, "\n")
	for text, want := range map[string]string{
		"\uFEFF  " + strings.ReplaceAll(ca, "\n", "\r\n  "): "<nil>",
		ca[:100] + "\n" + ca:                                "block 1 is cut off",
		ca + strings.Join(lines[1:], ""):                    "block 2 lacks a correct BEGIN line",
		lines[0] + strings.Join(lines[2:], "") + ca:         "block 1 is not an X.509 certificate",
		ca + strings.ReplaceAll(ca, "CERT", "TRUSTED CERT"): "block 2 of type",
		ca + string(der):                                    "has binary data",
		"# empty\n":                                         "has none in PEM",
	} {
		path := filepath.Join(t.TempDir(), "ca.pem")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := ReadCAs(path); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q for\n%s", err, want, text)
		}
	}
}
