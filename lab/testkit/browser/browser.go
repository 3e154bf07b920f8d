// Package browser starts a real browser for tests in all directories.
package browser

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"os"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
)

const program = "chromium-headless-shell" // also the name of its Debian package

// Start starts a browser that can reach nothing but addresses on loopback, some of them by the names that hosts has for
// them. It takes certificates with this public key (SubjectPublicKeyInfo, RFC 5280 section 4.1), whoever has signed them.
// Unlike a browser that ignores all errors of certificates, it keeps its cache. It ends with the test, or after the limit.
//
// Without the program, the test is skipped, but in CI it fails.
func Start(
	t testing.TB, publicKey []byte, hosts map[string]string, limit time.Duration, more ...chromedp.ExecAllocatorOption,
) context.Context {
	t.Helper()
	options := append(slices.Clone(chromedp.DefaultExecAllocatorOptions[:]),
		chromedp.ExecPath(find(t)),
		chromedp.Flag("host-resolver-rules", resolverRules(hosts)),
		chromedp.Flag("ignore-certificate-errors-spki-list", fingerprint(publicKey)),
		chromedp.Flag("disable-component-update", true),
		chromedp.Flag("no-proxy-server", true),
		chromedp.WSURLReadTimeout(limit),
	)
	options = append(options, more...)
	if os.Getuid() == 0 {
		options = append(options, chromedp.NoSandbox) // it does not work for root, and only our own pages are loaded
	}
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	t.Cleanup(cancel)
	ctx, cancelBrowser := chromedp.NewExecAllocator(ctx, options...)
	t.Cleanup(cancelBrowser)
	ctx, cancelTab := chromedp.NewContext(ctx, chromedp.WithErrorf(t.Logf))
	t.Cleanup(cancelTab)
	if err := chromedp.Do(ctx); err != nil {
		t.Fatal(err)
	}
	return ctx
}

// DumpCommand returns a command that prints the document at https://host/ after its scripts have run. It is for a machine
// of a lab. The browser reaches only this host, starts over TCP, and follows Alt-Svc to HTTP/3.
func DumpCommand(t testing.TB, publicKey []byte, host, address string) []string {
	t.Helper()
	return []string{
		find(t), "--no-sandbox", "--no-proxy-server", "--disable-gpu", "--user-data-dir=" + t.TempDir(),
		"--host-resolver-rules=" + resolverRules(map[string]string{host: address}), "--ignore-certificate-errors-spki-list=" + fingerprint(publicKey),
		// QUIC accepts a private CA only for the hosts in this list. Another port keeps QUIC from being forced.
		"--enable-quic", "--origin-to-force-quic-on=" + host + ":1",
		"--dump-dom", "https://" + host + "/",
	}
}

func find(t testing.TB) string {
	t.Helper()
	path, err := exec.LookPath(program)
	switch {
	case err != nil && os.Getenv("PHAROS_REQUIRE_ROOT") == "1":
		t.Fatalf("%s is not installed: install the Debian package of that name", program)
	case err != nil:
		t.Skipf("%s is not installed: install the Debian package of that name", program)
	}
	return path
}

func resolverRules(hosts map[string]string) string {
	rules := "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"
	for name, address := range hosts {
		rules = "MAP " + name + " " + address + ", " + rules
	}
	return rules
}

func fingerprint(publicKey []byte) string {
	sum := sha256.Sum256(publicKey)
	return base64.StdEncoding.EncodeToString(sum[:])
}
