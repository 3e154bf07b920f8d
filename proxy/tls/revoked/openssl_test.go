package revoked

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/proxy/proxytest"
)

func TestAListOfVersion1FromOpenSSL(t *testing.T) {
	t.Parallel()
	ca, dir := newAuthority(t, "ca", nil), t.TempDir()
	key, err := x509.MarshalPKCS8PrivateKey(ca.key)
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string][]byte{
		"ca.pem": append(ca.pem(), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...),
		"ca.cnf": []byte("[ca]\ndefault_ca = own\n[own]\ndatabase = index\ndefault_md = sha256\ndefault_crl_days = 1\n"),
		"index":  []byte("R\t491231000000Z\t200101000000Z\t07\tunknown\t/CN=seven\n"),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.CommandContext(t.Context(), proxytest.Program(t, "openssl", "openssl"), "ca", "-gencrl", "-config", "ca.cnf", "-cert", "ca.pem", "-keyfile", "ca.pem")
	cmd.Dir = dir
	text, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	block, _ := pem.Decode(text)
	if _, err := x509.ParseRevocationList(block.Bytes); err == nil {
		t.Fatal("package x509 reads the list, so this test shows nothing")
	}
	l := newLists(slog.New(slog.DiscardHandler), ca.pem(), Config{PEM: text})
	if _, err := l.Make(nil); err != nil {
		t.Fatal(err)
	}
	for serial, want := range map[int64]error{7: ErrRevoked, 8: nil} {
		if err := l.Check(shown(ca.client(t, serial), ca.cert)); !errors.Is(err, want) {
			t.Errorf("certificate %d: %v, want %v", serial, err, want)
		}
	}
	forged := bytes.Replace(block.Bytes, []byte("200101000000Z"), []byte("200102000000Z"), 1)
	if err := (Config{PEM: inPEM(forged)}).Validate(ca.pem()); err == nil || !strings.Contains(err.Error(), "no valid signature") {
		t.Errorf("a list that was changed: %v", err)
	}
}
