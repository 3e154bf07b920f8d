package endtoend

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"github.com/pharos-lb/pharos/lab/browser"
)

// visitor uses the dashboard of a node in a real browser, by what can be read there.
type visitor struct {
	t   *testing.T
	ctx context.Context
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

// Parts of the page.
const (
	navigation = `@id="top"`
	content    = `@id="main"`
	question   = `@id="question"`
)

// pictured saves what the visitor sees, on a phone and on a desk, if the environment names a folder for that. The manual's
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

// relay has a browser on this machine reach an address in the lab, and returns its own address and the public key there.
func (s *site) relay(t *testing.T, to string) (address string, publicKey []byte) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer near.Close()
				far, err := s.dialFromClient(t.Context(), "tcp", to)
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
	address = listener.Addr().String()
	// Only the key is wanted here.
	conn, err := tls.Dial("tcp", address, &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	return address, conn.ConnectionState().PeerCertificates[0].RawSubjectPublicKeyInfo
}

// usesDashboard has an administrator run a drill from the dashboard, find the pool with errors, and drain its server.
func (a ann) usesDashboard(t *testing.T) {
	defer func(all *testing.T) { a.t = all }(a.t)
	a.t = t
	token := strings.TrimSpace(a.must("n1", "pharos", "token", "create", "--role", "admin", "--for", "1h", "--name", "desk"))
	address, publicKey := a.relay(t, netip.AddrPortFrom(netip.MustParseAddr(a.node), 7443).String())
	v := visitor{t, browser.Start(t, publicKey, nil, 4*patience)}
	said := chromedp.Console(v.ctx)

	busy, quiet := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() { // clients
		defer close(ended)
		tick := time.NewTicker(20 * time.Millisecond)
		defer tick.Stop()
		for busy.Err() == nil {
			_, _ = a.fetch("http://198.51.100.1/")
			<-tick.C
		}
	}()
	defer func() { quiet(); <-ended }()

	v.do("log in", chromedp.Navigate("https://"+address+"/"), chromedp.SendKeys(`input[name="token"]`, token), browser.Click(`//form[@class="login"]/button`))
	v.sees(content, "announced by 3 of 3")
	v.click(navigation, "Drills")
	v.do("choose a drill", chromedp.SendKeys(`input[name="target"]`, "web/b1"), chromedp.SetValue(`select[name="time"]`, "300"))
	v.click(content, "Check and run")
	v.sees(question, "each pool would still have a healthy server")
	v.pictured("question")
	v.click(question, "Run it")
	const runs = "backend-errors runs, by token desk"
	a.await("the drill to begin", func() error {
		page, err := chromedp.Run(v.ctx, chromedp.Evaluate[string]("document.body.innerText"))
		if err != nil || strings.Contains(page, runs) {
			return err
		}
		// On a busy machine a node may be taken for dead just now. Then the question stays, with the guard's refusal.
		refusal, err := chromedp.Run(v.ctx, chromedp.Evaluate[string](`document.querySelector("#question[open] [role=alert]")?.innerText ?? ""`))
		if strings.Contains(refusal, "the cluster already has problems") {
			v.click(question, "Run it")
		}
		return errors.Join(err, fmt.Errorf("the page:\n%s", page))
	})
	v.sees(content, runs)

	v.click(navigation, "Overview")
	v.sees(content, "web: b1 is not healthy")
	v.pictured("overview")
	v.click(content, "in the last minute")
	const server = `@data-server="web/b1"`
	v.sees(server, "down")
	v.click(server, "Drain")
	v.sees(question, "do the work of web meanwhile")
	v.do("say why", chromedp.SendKeys(`#question input[name="comment"]`, "it <b>fails</b>"))
	v.click(question, "Drain")
	v.sees(server, "drained, idle")
	v.pictured("pool")
	if out := a.must("n1", "pharos", "server", "list"); !strings.Contains(out, "DRAINING") {
		t.Errorf("the cluster does not know of the drain:\n%s", out)
	}
	v.click(navigation, "History")
	v.sees(`@class="comment"`, "it <b>fails</b>") // a text stays a text
	v.pictured("history")

	v.click(navigation, "Traffic")
	v.sees(content, "Requests per second")
	v.pictured("traffic")
	v.click(navigation, "Drills")
	v.click(content, "End it now")
	v.click(question, "End it")
	v.sees(content, "No drill runs.")
	v.pictured("drills")
	v.click(navigation, "Servers")
	v.click(server, "Put back")
	v.click(question, "Put back")
	v.sees(server, "healthy")
	a.changesMore(v)
	v.click(navigation, "Servers")
	v.weighs(server, "7")
	v.sees(server, "configured 1")
	v.weighs(server, "1")
	a.await("the configured weight", func() error {
		if out := a.must("n1", "pharos", "server", "list", "-o", "json"); strings.Contains(out, `"weight": 7`) {
			return errors.New(out)
		}
		return nil
	})
	v.click(navigation, "Log out")
	v.do("log out", chromedp.WaitVisible(`.login`))

	v.do("close the page", chromedp.Navigate("about:blank"))
	_ = chromedp.Cancel(v.ctx)
	for m, err := range said {
		if err != nil {
			break
		}
		// The first question is who the user is, and nobody is.
		if (m.Type == "error" || m.Type == chromedp.ConsoleException) && !strings.Contains(m.Text, "401") {
			t.Errorf("the browser complains: %s", m.Text)
		}
	}
}

// weighs sets the weight of the server in a part of the page.
func (v visitor) weighs(server, weight string) {
	v.t.Helper()
	v.click(server, "Weight")
	v.sees(question, "in proportion to its weight")
	v.do("type the weight", chromedp.SetValue(`#question input[name="weight"]`, weight))
	v.click(question, "Set")
}

// changesMore brings an earlier configuration back, and drains the asked node for a moment.
func (a ann) changesMore(v visitor) {
	a.must("n1", "pharos", "set", "pools.web.balance", "random")
	v.click(navigation, "History")
	v.click(content, "Roll back to this")
	v.sees(question, "balance: random → round_robin")
	v.click(question, "Roll back")
	v.sees(content, "Version 3")

	v.click(navigation, "Overview")
	v.do("open n1", browser.Click(`//a[@data-id="node:n1"]`))
	v.click(content, "Drain it")
	v.sees(question, "n2, n3 take its traffic")
	v.click(question, "Drain")
	v.sees(question, "n1 is drained")
	v.click(question, "Close")
	v.click(content, "Bring it back")
	v.click(question, "Bring back")
	v.sees(content, "Drain it")
}
