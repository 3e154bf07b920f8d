package endtoend

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	cdppage "github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"

	"github.com/pharos-lb/pharos/lab/testkit/browser"
)

// visitor uses the dashboard of a node in a real browser, by what can be read there.
type visitor struct {
	t   *testing.T
	ctx context.Context
}

// controlAddress returns the address of a node's API and dashboard in the topology anycast.
func controlAddress(node string) string {
	return net.JoinHostPort(map[string]string{"n1": hop1, "n2": hop2, "n3": hop3}[node], "7443")
}

// browse starts a browser that reaches each node at its control address, as the clients' machine does.
func (s *testbed) browse(t *testing.T) visitor {
	t.Helper()
	hosts := map[string]string{}
	for _, n := range []string{"n1", "n2", "n3"} {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		relay(t, listener, func() (net.Conn, error) { return s.dialFromClient(t.Context(), "tcp", controlAddress(n)) })
		hosts[controlAddress(n)] = listener.Addr().String()
	}
	return visitor{t, browser.Start(t, s.ca().RawSubjectPublicKeyInfo, hosts, 10*patience)}
}

// browseWithCertificate starts a browser that reaches one node as the operator. A headless browser cannot be given a
// client certificate, so the relay terminates TLS and presents it, to the browser too.
func (a ann) browseWithCertificate(t *testing.T, node string) visitor {
	t.Helper()
	file := filepath.Join(a.dir, "operator.pem")
	certificate, err := tls.LoadX509KeyPair(file, file)
	if err != nil {
		t.Fatal(err)
	}
	// The node is in the test's own lab, so its certificate needs no check.
	config := &tls.Config{Certificates: []tls.Certificate{certificate}, InsecureSkipVerify: true}
	listener, err := tls.Listen("tcp", "127.0.0.1:0", config)
	if err != nil {
		t.Fatal(err)
	}
	relay(t, listener, func() (net.Conn, error) {
		conn, err := a.dialFromClient(t.Context(), "tcp", controlAddress(node))
		if err != nil {
			return nil, err
		}
		return tls.Client(conn, config), nil
	})
	hosts := map[string]string{controlAddress(node): listener.Addr().String()}
	return visitor{t, browser.Start(t, certificate.Leaf.RawSubjectPublicKeyInfo, hosts, 10*patience)}
}

// ca returns the cluster's CA certificate. Each node sends it after its own.
func (s *testbed) ca() *x509.Certificate {
	s.t.Helper()
	block, _ := pem.Decode([]byte(s.must("n1", "pharos", "ca")))
	if block == nil {
		s.t.Fatal("pharos ca printed no certificate")
	}
	ca, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		s.t.Fatal(err)
	}
	return ca
}

// relay forwards the connections of a listener until the test ends.
func relay(t *testing.T, listener net.Listener, dial func() (net.Conn, error)) {
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer near.Close()
				far, err := dial()
				if err != nil {
					return
				}
				defer far.Close()
				go func() {
					_, _ = io.Copy(far, near)
					_ = far.Close()
				}()
				_, _ = io.Copy(near, far)
			}()
		}
	}()
}

// token creates an API token.
func (s *testbed) token(name, role string) string {
	s.t.Helper()
	return strings.TrimSpace(s.must("n1", "pharos", "token", "create", "--role", role, "--for", "1h", "--name", name))
}

// newTab opens another tab of the same browser, which closes with t. An exception in its page fails t.
func (v visitor) newTab(t *testing.T) visitor {
	t.Helper()
	ctx, closeTab := chromedp.NewContext(v.ctx)
	if _, err := chromedp.Call(ctx, cdppage.AddScriptToEvaluateOnNewDocument, cdppage.AddScriptToEvaluateOnNewDocumentParams{Source: jargonAlarm}); err != nil {
		t.Fatal(err)
	}
	console := chromedp.Console(ctx)
	t.Cleanup(func() {
		closeTab()
		for m, err := range console {
			if err != nil {
				break
			}
			if m.Type == chromedp.ConsoleException {
				t.Errorf("an exception in the page: %s", m.Text)
			}
		}
	})
	return visitor{t, ctx}
}

// jargonAlarm throws an exception if the page shows a text that is not meant for people, however briefly.
const jargonAlarm = `{
	const observer = new MutationObserver(() => {
		const found = /.*(rpc error|transport:|context deadline|openapi|in the header|undefined|NaN|\[object).*/.exec(document.body?.innerText ?? "");
		if (!found) return;
		observer.disconnect();
		throw new Error("the page has shown: " + found[0]);
	});
	observer.observe(document, { childList: true, characterData: true, subtree: true });
}`

// closes closes the tab.
func (v visitor) closes() {
	v.t.Helper()
	if err := chromedp.Cancel(v.ctx); err != nil {
		v.t.Fatal(err)
	}
}

// opens loads the dashboard of a node.
func (v visitor) opens(node string) {
	v.t.Helper()
	v.do("open the dashboard of "+node, chromedp.Navigate("https://"+controlAddress(node)+"/"))
}

func (v visitor) logsIn(token string) {
	v.t.Helper()
	v.do("log in", chromedp.SendKeys(`input[name="token"]`, token), browser.Click(`//form[@class="login"]/button`))
	v.sees(navigation, "Log out")
}

func (v visitor) do(what string, steps ...chromedp.Action[chromedp.Void]) {
	v.t.Helper()
	ctx, cancel := context.WithTimeout(v.ctx, patience)
	defer cancel()
	if err := chromedp.Do(ctx, steps...); err != nil {
		text, _ := chromedp.Run(v.ctx, chromedp.Evaluate[string]("document.body.innerText"))
		v.t.Fatalf("%s: %v; the page:\n%s", what, err, text)
	}
}

// click waits for a link or button with a text in some part of the page, and clicks on it.
func (v visitor) click(part, text string) {
	v.t.Helper()
	v.do("click on "+text, browser.Click(fmt.Sprintf(`//*[%s]//*[(self::a or self::button) and contains(normalize-space(.), "%s")]`, part, text)))
}

// sees waits for a text in some part of the page.
func (v visitor) sees(part, text string) {
	v.t.Helper()
	v.do("wait for "+text, chromedp.WaitVisible(fmt.Sprintf(`//*[%s and contains(normalize-space(.), "%s")]`, part, text)))
}

// confirms answers the open question with a button, waits for the notice of the result, and dismisses it.
func (v visitor) confirms(button, result string) {
	v.t.Helper()
	v.click(question, button)
	v.dismisses(result)
}

// dismisses waits for a notice, and dismisses it.
func (v visitor) dismisses(notice string) {
	v.t.Helper()
	v.click(fmt.Sprintf(`parent::*[%s] and contains(normalize-space(.), "%s")`, notices, notice), "Dismiss")
}

// comments types the reason into the open question.
func (v visitor) comments(why string) {
	v.t.Helper()
	v.do("say why", chromedp.SendKeys(`#question input[name="comment"]`, why))
}

// opensCard clicks on a card of the overview.
func (v visitor) opensCard(kind, name string) {
	v.t.Helper()
	v.click(navigation, "Overview")
	v.do("open "+name, browser.Click(fmt.Sprintf(`//a[@data-id="%s:%s"]`, kind, name)))
	v.sees("self::h1", name)
}

// text returns what a part of the page shows now. It is empty if that part is absent or hidden.
func (v visitor) text(part string) string {
	v.t.Helper()
	const read = `(path) => {
		const element = document.evaluate(path, document, null, XPathResult.FIRST_ORDERED_NODE_TYPE).singleNodeValue;
		return element?.checkVisibility() ? element.innerText : "";
	}`
	text, err := chromedp.Run(v.ctx, chromedp.Evaluate[string](fmt.Sprintf("(%s)(%q)", read, "//*["+part+"]")))
	if err != nil {
		v.t.Fatalf("read the page: %v", err)
	}
	return text
}

// lacks checks that a part of the page shows none of these texts now.
func (v visitor) lacks(part string, texts ...string) {
	v.t.Helper()
	shown := v.text(part)
	for _, text := range texts {
		if strings.Contains(shown, text) {
			v.t.Errorf("the page says %q:\n%s", text, shown)
		}
	}
}

// Parts of the page.
const (
	wholePage  = `self::body`
	navigation = `@id="top"`
	freshness  = `@id="freshness"`
	notices    = `@id="notices"`
	content    = `@id="main"`
	question   = `@id="question"`
)

// row is the part of the page for a row of a table.
func row(name string) string { return fmt.Sprintf(`self::tr and th="%s"`, name) }

// entry is the part of the page for the newest entry with this title in a list of changes or drills.
func entry(title string) string {
	return fmt.Sprintf(`self::li and header/b="%[1]s" and not(preceding-sibling::li[header/b="%[1]s"])`, title)
}

// pictured saves what the visitor sees, on a phone and on a desk, if the environment names a directory for that. The manual's
// pictures are made so.
func (v visitor) pictured(name string) {
	v.t.Helper()
	dir := os.Getenv("PHAROS_SCREENSHOTS")
	if dir == "" {
		return
	}
	for _, scheme := range []string{"light", "dark"} {
		media := emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}}
		if _, err := chromedp.Call(v.ctx, emulation.SetEmulatedMedia, media); err != nil {
			v.t.Fatal(err)
		}
		for _, width := range []int64{400, 1400} {
			v.do("set the size", chromedp.EmulateViewport(width, 800))
			image, err := chromedp.Run(v.ctx, chromedp.FullScreenshot(100))
			if err == nil {
				err = os.WriteFile(filepath.Join(dir, fmt.Sprintf("%s-%s-%d.png", name, scheme, width)), image, 0o644)
			}
			if err != nil {
				v.t.Fatal(err)
			}
		}
	}
}
