package endtoend

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/api/configdoc"
	"github.com/pharos-lb/pharos/lab/testkit/snippet"
)

// "apply" removes what a document lacks. So it must refuse each example that is only a part of one, and must accept it once
// it is merged into the document of install.md.
func TestTheManualsExamplesAreSafeToPaste(t *testing.T) {
	keys := []string{"vips", "neighbors", "nodes", "listeners", "pools", "certificates", "registry", "steering", "history", "access_log", "tracing", "owners", "kubernetes"}
	certificate, key := filepath.Join(t.TempDir(), "certificate"), filepath.Join(t.TempDir(), "key")
	if said, err := exec.Command("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=manual",
		"-out", certificate, "-keyout", key).CombinedOutput(); err != nil {
		t.Fatalf("make a certificate: %v\n%s", err, said)
	}
	parts := 0
	for _, e := range examplesOfTheManual(t) {
		isOfDocument := slices.ContainsFunc(keys, func(key string) bool { return strings.Contains("\n"+e.text, "\n"+key+":") })
		if e.kind != asDocument || !isOfDocument || e.page == "node-file" {
			continue
		}
		if snippet.IsWhole(e.text) && (e.page == "install" || e.page == "README") {
			continue
		}
		parts++
		text := withPEM(t, e.text, certificate, key)
		if len(configdoc.Check("example", []byte(text), false).FieldErrors) == 0 {
			t.Errorf("%s.md:%d: applied alone, the example replaces the reader's configuration: use the VIP web without defining it", e.page, e.line)
		}
		if e.page == "owners" && len(configdoc.CheckPart("example", []byte(text), false).FieldErrors) == 0 {
			continue // It is the whole document of an owner.
		}
		if errs := configdoc.Check("example", []byte(snippet.Merge(t, text)), false).FieldErrors; len(errs) > 0 {
			t.Errorf("%s.md:%d: the merged example is refused: %v", e.page, e.line, errs)
		}
	}
	if parts == 0 {
		t.Error("found no example")
	}
}
