package endtoend

import (
	"net"
	"strings"
	"syscall"
	"testing"

	"github.com/chromedp/chromedp"
)

// TestDashboardDuringFailures uses the dashboard of n2 while nodes are dead, stopped or misconfigured.
func TestDashboardDuringFailures(t *testing.T) {
	patient(t)
	a := newAnn(t, bringUp(t, "dashboard", "--topology", withPatientBFD(t)), hop1)
	a.allowed()
	a.awaitReady()
	admin := a.token("desk", "admin")
	first := a.browse(t)
	first.opens("n2")
	first.logsIn(admin)
	first.do("leave the page", chromedp.Navigate("about:blank"))
	for _, step := range []struct {
		name string
		run  func(ann, visitor)
	}{
		{"the page's own node stops", ann.stopsOwnNode},
		{"a port is taken on another node", ann.takesPort},
		{"a link leads to the dashboard that can drain another node", ann.followsLink},
		{"drains that cause an outage come with a warning", ann.risksOutage},
		{"a revoked certificate clears the page", ann.losesCertificate},
		{"a login in another tab changes the user", func(a ann, v visitor) { a.changesUser(v, admin) }},
		{"each drill keeps its own events and its end", ann.overlapsDrills},
		// The drill above has taken 25 s to expire, so n3 has whole intervals of figures to lose.
		{"a dead node shows in each view", ann.losesNode},
		// This is the last step, since the lab does not know the process of a node that has started itself.
		{"a killed node cannot be told to end its drill", ann.endsNodeKill},
	} {
		passed := t.Run(step.name, func(t *testing.T) {
			a.t = t
			a.awaitReady()
			v := first.newTab(t)
			v.opens("n2")
			step.run(a, v)
		})
		if !passed {
			break // The cluster may still be broken.
		}
	}
	a.t = t
}

func (a ann) losesNode(v visitor) {
	v.sees(content, "All is well")
	a.end("n3", syscall.SIGKILL)
	v.sees(content, "n3 is down")
	v.sees(`@data-id="vip:web"`, "announced by 2 of 3")
	v.sees(`@data-id="vip:web"`, "n3: the node is down")
	v.lacks(content, "All is well", "all sessions up")
	v.pictured("node-down")

	// Find leads to the server by the text that its row shows, and the filter survives a reload.
	v.do("search", chromedp.SendKeys(`input[type="search"]`, "10.0.22.2:8080"))
	v.click(`@aria-label="Servers that were found"`, "web/b2")
	v.sees(content, "The filter hides 2")
	v.do("reload", chromedp.Reload())
	v.sees(`@data-server="web/b2"`, "healthy")
	v.lacks(content, "web/b1")
	v.sees(freshness, "n3 is missing")

	v.opensCard("router", "tor1")
	v.sees(row("n3"), "unknown")
	v.sees(row("n1"), "established")

	v.opensCard("node", "n2")
	v.click(content, "Drain it")
	v.sees(question, "n1 takes its traffic")
	v.sees(question, "for lack of an answer: n3")
	v.click(question, "Cancel")

	v.click(navigation, "Traffic")
	v.sees(content, "Requests per second")
	v.sees(freshness, "n3 is missing from the states and figures")
	// The node has lost its figures in the crash, so the history is still incomplete when it is back.
	a.start("n3")
	v.do("choose the period", chromedp.SetValue(`select[name="last"]`, "5m"))
	v.sees(`self::p and starts-with(., "The history lacks the figures of")`, "n3")
	v.click(navigation, "Overview")
	v.sees(content, "All is well")
}

func (a ann) stopsOwnNode(v visitor) {
	v.sees(content, "All is well")
	pid, err := a.lab.Pid("n2")
	if err == nil {
		err = syscall.Kill(pid, syscall.SIGSTOP)
	}
	if err != nil {
		v.t.Fatal(err)
	}
	v.sees(freshness, "This node does not answer")
	v.sees(freshness, "The data below is from")
	v.lacks(content, "All is well")
	if err := syscall.Kill(pid, syscall.SIGCONT); err != nil {
		v.t.Fatal(err)
	}
	v.sees(content, "All is well")
}

func (a ann) takesPort(v visitor) {
	var squatter net.Listener
	err := a.lab.Within("n3", func() (err error) {
		squatter, err = net.Listen("tcp", "198.51.100.1:8090")
		return err
	})
	if err != nil {
		v.t.Fatal(err)
	}
	defer squatter.Close()
	a.must("n1", "pharos", "set", "listeners.extra", "{vip: web, port: 8090, protocol: http, pool: web}")
	v.opensCard("node", "n3")
	v.sees(content, "8090")
	v.sees(content, "in use")

	v.click(navigation, "History")
	v.click(content, "Roll back to this")
	v.sees(question, "listener extra")
	v.comments("the port is taken")
	v.confirms("Roll back", "was rolled back to version 1, as version 3")
	v.sees(entry("Version 3"), "rollback to version 1: the port is taken")
}

func (a ann) followsLink(v visitor) {
	v.opensCard("node", "n3")
	v.sees(content, "Only n3 itself can drain n3")
	v.do("follow the link", chromedp.Click(`//a[contains(., "open its own dashboard")]`))
	v.logsIn(a.token("night", "operate")) // A session is valid on one node only.
	v.sees(navigation, "night (operate) at n3")
	v.click(content, "Drain it")
	v.sees(question, "n1, n2 take its traffic")
	v.comments("a new network card")
	v.confirms("Drain", "n3 was drained")
	a.awaitNextHops(hop1, hop2)
	v.click(content, "Bring it back")
	v.confirms("Bring back", "n3 was brought back")
	a.awaitNextHops(hop1, hop2, hop3)

	v.opens("n2")
	v.click(navigation, "History")
	v.sees(entry("Drain of n3"), "a new network card")
	v.sees(entry("Return of n3"), "token night")
}

func (a ann) risksOutage(v visitor) {
	a.apply(a.clusterYAML("vips:\n", "vips:\n  - {name: solo, addresses: [10.0.2.100], mode: arp, nodes: [n2], without_listener: true}\n"))
	v.opensCard("vip", "solo")
	v.sees(content, "held by n2")
	v.sees(row("n1"), "no, as intended")
	v.sees(row("n1"), "the configuration does not give the VIP to this node")

	v.opensCard("node", "n2")
	v.click(content, "Drain it")
	v.sees(question, "This causes an outage: no node would announce the VIP solo.")
	v.sees(question, "Drain anyway")
	v.lacks(question, "its traffic")
	v.click(question, "Cancel")

	// The peers lose their weights while the question is open, so its first answer is out of date.
	v.opensCard("pool", "web")
	v.click(`@data-server="web/b1"`, "Drain")
	v.sees(question, "web/b2, web/b3 take its traffic")
	for _, peer := range []string{"web/b2", "web/b3"} {
		a.must("n1", "pharos", "server", "weight", peer, "0", "--wait")
	}
	v.click(question, "Drain")
	v.sees(question, "no usable server would be left in the pool web")
	v.sees(question, "Drain anyway")
	v.lacks(question, "its traffic")
	if out := a.must("n1", "pharos", "server", "list"); strings.Contains(out, "DRAINING") {
		v.t.Errorf("the server was drained without a warning:\n%s", out)
	}

	for _, peer := range []string{"web/b2", "web/b3"} {
		a.must("n1", "pharos", "server", "weight", peer, "reset")
	}
	a.apply(a.lab.ClusterFile())
}

func (a ann) losesCertificate(other visitor) {
	other.closes()
	v := a.browseWithCertificate(a.t, "n2").newTab(a.t)
	v.opens("n2")
	v.sees(navigation, "ann (admin)")
	v.click(navigation, "Servers")
	v.sees(content, "10.0.21.2:8080")
	a.must("n1", "pharos", "operator", "revoke", "ann")
	v.sees(`@class="login"`, "revoked")
	v.lacks(wholePage, "10.0.21.2", "(admin)")
}

func (a ann) changesUser(v visitor, admin string) {
	v.sees(navigation, "desk (admin)")
	second := v.newTab(a.t)
	second.opens("n2")
	second.click(navigation, "Log out")
	v.sees(`@class="login"`, "logged out in another tab")
	second.logsIn(a.token("guest", "view"))
	second.click(navigation, "Servers")
	second.sees(`@data-server="web/b1"`, "healthy")
	second.lacks(content, "Maintenance")

	v.logsIn(admin)
	second.sees(notices, "You are now desk (admin), and no longer guest")
	second.sees(navigation, "desk (admin)")
	second.sees(`@data-server="web/b1"`, "Maintenance")
}

// overlapsDrills has one person at n1 and one at n2.
func (a ann) overlapsDrills(v visitor) {
	other := v.newTab(a.t)
	other.opens("n1")
	other.logsIn(a.token("colleague", "admin"))
	a.runsDrill(v, "backend-slow", "web/b1", "300")
	v.click(content, "End it now")
	v.sees(question, "End the drill backend-slow?")

	other.click(navigation, "Drills")
	other.click(content, "End it now")
	other.confirms("End it", "backend-slow was ended")
	a.runsDrill(other, "silent-loss", "n3", "10")
	other.closes() // Now nobody ends this drill.

	v.confirms("End it", "backend-slow has ended already")
	v.sees(content, "Timeline of silent-loss")
	v.sees(entry("silent-loss"), "silence of n3")
	v.sees(entry("silent-loss"), "expired at")
	v.sees(entry("backend-slow"), "ended by token colleague")
	v.do("open the timelines", chromedp.Evaluate[chromedp.Void](`document.querySelectorAll(".history details").forEach((d) => { d.open = true; })`))
	v.lacks(entry("silent-loss"), "ended", "server-slow")
	v.lacks(entry("backend-slow"), "expired", "silence")
}

func (a ann) endsNodeKill(v visitor) {
	a.runsDrill(v, "node-kill", "n3", "300")
	v.sees(content, "kill of n3: n3 cannot be reached, and is down until")
	v.sees(content, "Timeline of node-kill")
	v.click(content, "End it now")
	v.click(question, "End it")
	v.sees(notices, "n3 cannot be reached, and is down until")
	v.sees(content, "A drill has ended, but its fault remains")
	v.lacks(content, "No drill runs")
	v.lacks(`self::section and @class="news"`, "server-slow") // An earlier step has reverted that fault before its time.
	v.pictured("fault-remains")

	// The result stays until it is dismissed.
	v.click(navigation, "Overview")
	v.sees(content, "n3 is down")
	v.dismisses("a fault remains")
}
