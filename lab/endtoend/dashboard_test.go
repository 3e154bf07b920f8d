package endtoend

import (
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
)

// usesDashboard has an administrator run a drill from the dashboard, find the pool with errors, and drain its server.
func (a ann) usesDashboard(t *testing.T) {
	defer func(all *testing.T) { a.t = all }(a.t)
	a.t = t
	v := a.browse(t)
	said := chromedp.Console(v.ctx)

	a.sendTraffic(t)

	v.opens("n1")
	v.logsIn(a.token("desk", "admin"))
	v.sees(content, "announced by 3 of 3")
	a.asksForDrill(v, "backend-errors", "web/b1", "300")
	v.sees(question, "each pool would still have a healthy server")
	v.pictured("question")
	a.confirmsDrill(v)
	v.sees(content, "backend-errors runs, by token desk")

	v.click(navigation, "Overview")
	v.sees(content, "web: b1 is not healthy")
	v.pictured("overview")
	v.click(content, "Show the requests")
	v.sees(content, "web/b1")
	v.sees(content, "GET 198.51.100.1/")
	v.pictured("log")
	held := a.hold(1)[0]
	v.click(navigation, "Connections")
	v.sees(content, held.LocalAddr().String())
	v.pictured("connections")
	_ = held.Close() // A drain would wait for it.
	v.click(navigation, "Overview")
	v.click(content, "in the last minute")
	const server = `@data-server="web/b1"`
	v.sees(server, "down")
	v.click(server, "Drain")
	v.sees(question, "web/b2, web/b3 take its traffic")
	v.comments("it <b>fails</b>")
	v.confirms("Drain", "web/b1 was set to drain")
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
	v.confirms("End it", "backend-errors was ended")
	v.sees(content, "No drill runs.")
	v.pictured("drills")
	v.click(navigation, "Servers")
	v.click(server, "Put back")
	v.confirms("Put back", "web/b1 was put back")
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
	v.confirms("Set", "was given the weight "+weight)
}

// changesMore brings an earlier configuration back, and drains the asked node for a moment.
func (a ann) changesMore(v visitor) {
	a.must("n1", "pharos", "set", "pools.web.balance", "random")
	v.click(navigation, "History")
	v.click(content, "Roll back to this")
	v.sees(question, "balance: random → round_robin")
	v.confirms("Roll back", "was rolled back")
	v.sees(content, "Version 3")

	v.opensCard("node", "n1")
	v.click(content, "Drain it")
	v.sees(question, "n2, n3 take its traffic")
	v.confirms("Drain", "n1 was drained")
	v.click(content, "Bring it back")
	v.confirms("Bring back", "n1 was brought back")
	v.sees(content, "Drain it")
}

// sendTraffic has clients send requests to the VIP until t ends.
func (s *testbed) sendTraffic(t *testing.T) {
	var clients sync.WaitGroup
	t.Cleanup(clients.Wait)
	clients.Go(func() {
		tick := time.NewTicker(20 * time.Millisecond)
		defer tick.Stop()
		for t.Context().Err() == nil {
			_, _ = s.fetch(vip4)
			<-tick.C
		}
	})
}

// runsDrill starts a drill from the page, for a number of seconds.
func (s *testbed) runsDrill(v visitor, drill, target, seconds string) {
	v.t.Helper()
	s.asksForDrill(v, drill, target, seconds)
	s.confirmsDrill(v)
}

// asksForDrill fills in the form, and waits for the answers of the guards.
func (s *testbed) asksForDrill(v visitor, drill, target, seconds string) {
	v.t.Helper()
	v.click(navigation, "Drills")
	v.do("choose a drill", chromedp.SetValue(`select[name="drill"]`, drill), chromedp.SetValue(`select[name="time"]`, seconds),
		chromedp.SetValue(`input[name="target"]`, target))
	v.click(content, "Check and run")
	v.sees(question, "Run it")
}

// confirmsDrill answers the open question, and waits until the drill has started.
func (s *testbed) confirmsDrill(v visitor) {
	v.t.Helper()
	v.click(question, "Run it")
	s.await("the drill to start", func() error {
		text := v.text(question)
		if text == "" {
			return nil
		}
		// On a busy machine a node may be taken for dead just now. Then the question stays, with the guard's refusal.
		if strings.Contains(v.text(question+`]//*[@role="alert"`), "the cluster already has problems") {
			v.click(question, "Run it")
		}
		return errors.New(text)
	})
	v.dismisses("was started on")
}
