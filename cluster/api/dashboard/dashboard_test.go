//test:external
package dashboard

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/pharos-lb/pharos/lab/testkit/browser"
)

func TestALargeClusterInABrowser(t *testing.T) {
	ctx, address, node := open(t, large())
	do(t, ctx, "open the overview", chromedp.Navigate(address))
	for _, want := range []string{
		"n3 is down.", "n2 is drained.", "tor1: session unknown with n3; BFD down with n1, n2.", "No node that answers announces the VIP vip7.", "pool77: s777 is not healthy.",
		"n1: not announced: " + hostile, "n3: the node is down", "99 more pools",
	} {
		sees(t, ctx, "main", want)
	}
	sees(t, ctx, "freshness", "n3 is missing")
	await(t, ctx, `document.querySelector(".tile path").getAttribute("d") !== ""`)
	if n := value[int](t, ctx, "document.querySelectorAll('.card').length"); n > 50 {
		t.Errorf("the picture has %d cards", n)
	}
	// Nodes keep no history of open connections, so a line beside their number would show something else.
	const lined = `[...document.querySelectorAll(".tile:has(svg) .dim")].map((name) => name.textContent).join(", ")`
	if names := value[string](t, ctx, lined); names != "requests/s, errors/s, 95 % within" {
		t.Errorf("the tiles with a line are %s", names)
	}
	do(t, ctx, "look for a server", chromedp.SendKeys(`input[type="search"]`, "s512"), chromedp.WaitVisible(`a[data-id="pool:pool12"]`), chromedp.WaitVisible(`a[data-id="vip:vip112"]`))

	// News must not take the focus from a field in which somebody types, nor a button from under the pointer.
	const kept = `import("/ui/dom.js").then(({ draw, h }) => {
		const box = document.createElement("div"), field = (...before) => (draw(box, ...before, h("label", null, h("input")), "text", h("b", { key: "b" }, "b")), box.querySelector("input"));
		const first = field(h("p", { key: "news" }, "well"));
		const all = [field(h("section", { key: "news" }, "ill"), h("p", null, "more")), field(h("p", null, "more"), h("p", null, "yet more")), field(h("i", { key: "a" }), "words"), field()];
		return all.every((one) => one === first) && box.innerHTML === "<label><input></label>text<b>b</b>";
	})`
	if same, err := chromedp.Run(ctx, chromedp.Evaluate[bool](kept, chromedp.EvalAwaitPromise)); err != nil || !same {
		t.Errorf("fields are made anew when something else changes (%v)", err)
	}

	// What no node has told yet is no outage.
	const unknown = `import("/ui/model.js").then(({ model }) => {
		const m = model({ config: { vips: [{ name: "web", addresses: [], mode: "bgp" }], pools: [{ name: "app" }] } });
		return m.vips[0].word + ", " + m.pools[0].word;
	})`
	if words, err := chromedp.Run(ctx, chromedp.Evaluate[string](unknown, chromedp.EvalAwaitPromise)); err != nil || words != "not known yet, not known yet" {
		t.Errorf("without answers, a VIP and a pool are %q (%v)", words, err)
	}
	// The figures come later than the picture. They must not push it away from under the pointer.
	const moved = `Promise.all(["overview", "model", "dom"].map((m) => import("/ui/" + m + ".js"))).then(async ([{ overview }, { model }, { draw }]) => {
		const get = async (name) => (await fetch("/v1/" + name)).json();
		const m = model({ members: await get("members"), config: { vips: [], pools: [] } }), activity = await get("activity");
		const box = document.getElementById("main").appendChild(document.createElement("div"));
		const place = (data) => (draw(box, overview.show({ model: m, data, fresh: {}, settings: { find: "" } })), box.querySelector(".bar").offsetTop - box.offsetTop);
		const by = place({ cluster: activity, present: activity }) - place({});
		box.remove();
		return by;
	})`
	if by, err := chromedp.Run(ctx, chromedp.Evaluate[int](moved, chromedp.EvalAwaitPromise)); err != nil || by != 0 {
		t.Errorf("when the figures come, the picture moves by %d pixels (%v)", by, err)
	}

	// With the keyboard alone: a question opens, and gives the focus back.
	do(t, ctx, "open the servers", chromedp.Navigate(address+"#/servers"), chromedp.WaitVisible(`[data-server="pool0/s0"] button`))
	do(t, ctx, "ask by keyboard", chromedp.Focus(`[data-server="pool0/s0"] button`), chromedp.KeyEvent(kb.Enter), chromedp.WaitVisible(`#question form`), chromedp.KeyEvent(kb.Escape), chromedp.WaitNotVisible(`#question form`))
	if focus := value[string](t, ctx, "document.activeElement.textContent"); focus != "Drain" {
		t.Errorf("after the question, the focus is on %q", focus)
	}

	// The node refuses at first, as it does if another node has failed since the check.
	node.set("/v1/node:drain", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var request struct{ Force bool }
		if _ = json.NewDecoder(r.Body).Decode(&request); !request.Force {
			node.set("/v1/removal:explain", object{"outage": object{"vips": list{"vip0"}, "pools": list{}}, "remaining": list{}, "unasked": list{}})
			refusal(http.StatusConflict, "outage", "add --force")(w, r)
			return
		}
		_ = json.NewEncoder(w).Encode(object{"finished": 3, "cut": 1})
	}))
	do(t, ctx, "open n1", chromedp.Navigate(address+"#/node/n1"))
	click(t, ctx, "main", "Drain it")
	click(t, ctx, "question", "Drain")
	sees(t, ctx, "question", "This causes an outage: no node would announce the VIP vip0.")
	lacks(t, ctx, "--force")
	click(t, ctx, "question", "Drain anyway")
	sees(t, ctx, "notices", "n1 was drained: 3 connections finished, 1 were cut.")

	do(t, ctx, "take a phone", chromedp.EmulateViewport(320, 600))
	for view, title := range map[string]string{
		"": "Overview", "servers": "Servers", "traffic": "Traffic", "history": "History", "drills": "Drills", "logs": "Log", "connections": "Connections",
		"pool/pool77": "Pool pool77", "vip/vip7": "VIP vip7", "node/n1": "Node n1", "router/tor1": "Router tor1", "listener/vip7": "Listener vip7",
	} {
		do(t, ctx, "open "+view, chromedp.Navigate(address+"#/"+view))
		await(t, ctx, fmt.Sprintf(`document.querySelector("h1").innerText === %q && document.querySelector(".view :is(td, .card, .history, .chart)") !== null`, title))
		if width := value[int](t, ctx, `Math.max(document.documentElement.scrollWidth, ...[...document.querySelectorAll("#top a")].map((a) => Math.ceil(a.getBoundingClientRect().right)))`); width > 320 {
			t.Errorf("%q is %d pixels wide on a phone of 320", view, width)
		}
		if value[int](t, ctx, "document.querySelectorAll('main img').length") > 0 || strings.Contains(value[string](t, ctx, "document.title"), "taken") {
			t.Errorf("%q has taken a text for HTML", view)
		}
	}
}

func TestFindingAServer(t *testing.T) {
	answers := large()
	s := answers["/v1/servers"].(object)["servers"].(list)[777].(object)
	s["address"], s["port"], s["name"] = "10.50.32.1", 8080, strings.Repeat("averylongname", 5)
	ctx, address, node := open(t, answers)
	do(t, ctx, "find it from the overview", chromedp.EmulateViewport(1280, 800), chromedp.Navigate(address), chromedp.SendKeys(`input[type="search"]`, "10.50.32.1:8080"))
	do(t, ctx, "follow the link", browser.Click(`//section[@aria-label="Servers that were found"]//a`))
	sees(t, ctx, "main", "1 of 10 servers are shown. The filter hides 9.")
	const broken = `[...document.querySelectorAll("td .mark, td button")].filter((e) => { const r = document.createRange(); r.selectNodeContents(e); return r.getClientRects().length > e.innerText.split(" ").length; }).length`
	if n := value[int](t, ctx, broken); n > 0 {
		t.Errorf("%d states or buttons break within a word", n)
	}

	// A filter is visible, survives a reload, and belongs to one view.
	do(t, ctx, "reload", chromedp.Reload())
	await(t, ctx, `document.querySelector("input[type=search]")?.value.startsWith("pool77/averylong")`)
	do(t, ctx, "open another pool", chromedp.Navigate(address+"#/pool/pool0"))
	sees(t, ctx, "main", "10 servers.")
	do(t, ctx, "choose a period", chromedp.Navigate(address+"#/traffic"), chromedp.SetValue(`select[name="last"]`, "5m"))
	await(t, ctx, `location.hash === "#/traffic?last=5m"`)
	for _, text := range []string{"Averages and percentiles of the last 5 minutes.", "latest 10 s", "1 of 100 pools are shown.", "4xx 7.0"} {
		sees(t, ctx, "main", text)
	}

	// A finger cannot hover.
	value[bool](t, ctx, `["pointerdown", "pointerleave"].every((type) => document.querySelector(".plot svg").dispatchEvent(new PointerEvent(type, { pointerType: "touch" })))`)
	sees(t, ctx, "main", "10 s from ")
	value[bool](t, ctx, `document.querySelector(".plot svg").dispatchEvent(new PointerEvent("pointercancel"))`)
	await(t, ctx, `!document.body.innerText.includes("10 s from ")`)

	do(t, ctx, "open the servers", chromedp.Navigate(address+"#/servers"), chromedp.WaitVisible(`[data-server="pool0/s0"]`))
	value[string](t, ctx, `(scrollTo(0, 1500), location.hash = "#/history")`)
	sees(t, ctx, "main", "Version 3")
	value[bool](t, ctx, "(history.back(), true)")
	await(t, ctx, "Math.abs(scrollY - 1500) < 200") // The browser moves with a warning that appears above.

	node.set(Path+"session", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodDelete {
			refusal(http.StatusUnauthorized, "unauthenticated", "no token")(w, r)
		}
	}))
	click(t, ctx, "top", "Log out")
	await(t, ctx, `document.querySelector(".login") !== null && location.hash === "#/"`)
	node.set(Path+"session", object{"name": "bob", "role": "view", "by": "token", "node": "n1"}) // by a login in another tab
	value[bool](t, ctx, `dispatchEvent(new Event("focus"))`)
	sees(t, ctx, "top", "bob (view)")
}

func TestALongDialogOnAPhone(t *testing.T) {
	answers := large()
	answers["/v1/history"].(object)["version"] = 4
	changes := slices.Repeat(list{object{"kind": "listener", "name": "web", "action": "change", "fields": list{"deny: added 192.0.2.1", "deny: removed 192.0.2.2", `body: "a -> b" -> c`}}}, 8)
	answers["/v1/config:rollback"] = object{"changes": changes, "warnings": list{}}
	ctx, address, _ := open(t, answers)
	do(t, ctx, "open the history", chromedp.EmulateViewport(320, 500), chromedp.Navigate(address), chromedp.WaitVisible(".picture"), chromedp.Navigate(address+"#/history"))
	sees(t, ctx, "main", "Its canary is undecided: n2 had too few requests.")
	sees(t, ctx, "main", "2026, ") // The exact time needs no hovering.
	click(t, ctx, "main", "Roll back to this")
	sees(t, ctx, "question", "deny: added 192.0.2.1")
	await(t, ctx, `[...document.querySelectorAll("#question del")].some((e) => e.textContent === '"a -> b"')`)
	if !value[bool](t, ctx, `(({ scrollTop, scrollHeight, clientHeight }) => scrollTop === 0 && scrollHeight > clientHeight)(document.getElementById("question"))`) {
		t.Error("the dialog does not start at its title")
	}
	value[bool](t, ctx, "(history.back(), true)")
	await(t, ctx, `document.querySelector("h1").innerText === "Overview" && !document.getElementById("question").open`)
}

func TestANodeThatIsNotMeantToHoldAVIP(t *testing.T) {
	answers := large()
	answers["/v1/config"] = object{"vips": list{object{"name": "vip7", "mode": "arp", "addresses": list{}, "nodes": list{"n1"}}}}
	ctx, address, _ := open(t, answers)
	do(t, ctx, "open the VIP", chromedp.Navigate(address+"#/vip/vip7"))
	await(t, ctx, `document.getElementById("main").innerText.split("the configuration does not give the VIP to this node").length === 3`)
	lacks(t, ctx, "router")
}

func TestADoubleTapConfirmsNothing(t *testing.T) {
	ctx, address, _ := open(t, small())
	do(t, ctx, "open the pool", chromedp.Navigate(address+"#/pool/pool0"), chromedp.WaitVisible(`[data-server]`))
	const twice = `import("/ui/ask.js").then(async ({ question }) => {
		let acted = false;
		question({ title: "Drain?", button: "Drain", check: async () => ({ force: true }), act: async () => (acted = true, "") });
		await new Promise((resolve) => setTimeout(resolve));
		document.querySelector("#question button").click();
		return acted;
	})`
	if acted, err := chromedp.Run(ctx, chromedp.Evaluate[bool](twice, chromedp.EvalAwaitPromise)); err != nil || acted {
		t.Errorf("the second tap has confirmed the question (%v)", err)
	}
}

func TestKubernetesClustersInABrowser(t *testing.T) {
	answers := large()
	clusters := list{
		object{"name": "prod", "current": true, "failure": "", "services": 12, "pending": 1, "problems": list{"shop/web: " + hostile}},
		object{"name": "old", "current": false, "failure": "it cannot be read", "read": "2026-12-22T12:00:00Z", "services": 3, "pending": 0, "problems": list{}},
	}
	answers["/v1/status"].(object)["kubernetes"] = clusters
	answers["/v1/vips/vip7"] = object{"nodes": list{}, "services": list{"old/shop/web"}, "kubernetes": clusters[1:]}
	ctx, address, _ := open(t, answers)
	do(t, ctx, "open the overview", chromedp.Navigate(address))
	for _, want := range []string{"The data of Kubernetes cluster old is not current: it cannot be read", "shop/web: " + hostile, " ago)"} {
		sees(t, ctx, "main", want)
	}
	do(t, ctx, "open the VIP", chromedp.Navigate(address+"#/vip/vip7"))
	sees(t, ctx, "main", "Kubernetes Services: old/shop/web")
	sees(t, ctx, "main", "not current from ")
}
