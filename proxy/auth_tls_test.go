package proxy

import (
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	model "github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/step/auth"
)

// A process loads the system's CAs only once. So the test runs again in a process that trusts the server's certificate.
func TestTheAuthenticationServersCertificateIsVerified(t *testing.T) {
	const trustedVariable = "PHAROS_TEST_TRUSTS_AUTH"
	trusted := os.Getenv(trustedVariable) != ""
	var certificate []byte // All servers of httptest have the same one.
	for _, protocol := range []string{"HTTP/1.1", "HTTP/2.0"} {
		judge := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { w.Header().Set("X-User", r.Proto) }))
		judge.EnableHTTP2 = protocol == "HTTP/2.0"
		judge.StartTLS()
		t.Cleanup(judge.Close)
		certificate = judge.Certificate().Raw
		otherName := strings.Replace(judge.URL, "127.0.0.1", "localhost", 1)
		for url, passes := range map[string]bool{judge.URL: trusted, otherName: false} {
			config := oneListener(HTTP, backend.Server{Name: "a", Weight: 1, Address: webServer(t, telling)})
			config.Listeners[0].Unrouted = []step.Step{auth.NewForward(model.ForwardAuth{URL: url, Timeout: patience}, "X-User")}
			want, front := "503 Service Unavailable\n", "http://"+listening(start(t, config))
			if passes {
				want = protocol
			}
			if got := curl(t, front, front); strings.TrimSpace(got) != strings.TrimSpace(want+want) {
				t.Errorf("%s with %s: two requests got %q, want %q each", url, protocol, got, want)
			}
		}
	}
	if trusted {
		return
	}
	file := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}), 0o600); err != nil {
		t.Fatal(err)
	}
	again := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	again.Env = append(os.Environ(), trustedVariable+"=1", "SSL_CERT_FILE="+file)
	if out, err := again.CombinedOutput(); err != nil {
		t.Errorf("with a trusted certificate: %v\n%s", err, out)
	}
}
