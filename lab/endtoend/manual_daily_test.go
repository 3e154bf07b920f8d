package endtoend

import (
	"crypto/rand"
	"errors"
	"path/filepath"
	"strings"
	"syscall"
)

// These chapters of TestTheManualsCluster work with the document of install.md.

// asks has the client send a request to the VIP until the answer, with its head, has these texts.
func (r *reader) asks(request string, has ...string) string {
	r.t.Helper()
	return r.sees("client", "curl --silent --show-error --include --max-time 2 --connect-to ::198.51.100.1: "+request, has...)
}

func (r *reader) worksEveryDay() {
	r.look("n1", "pharos server list", "app1", "dns1")
	r.look("n1", "pharos get announcements web", "198.51.100.1", "2001:db8:100::1")
	r.await("the client to be shown", func() error { // only those of the last seconds are
		r.asks("http://www.example.com/", "200 OK")
		_, err := r.attempt("n1", r.command("pharos top clients"), "10.0.31.2")
		return err
	})
	r.look("n1", "pharos connections", "Total: ")
	r.manual.values["NODE"] = "n2"
	for _, undrain := range []string{r.command("pharos undrain n2"), r.manual.command(r.t, "reasons", "pharos undrain NODE")} {
		r.enter("n1", "pharos drain n2")
		r.awaitNextHops(hop1, hop3)
		r.does("n1", undrain)
		r.awaitNextHops(hop1, hop2, hop3)
	}

	lines, objects := r.leave("n2", r.command("pharos watch")), r.leave("n2", r.manual.command(r.t, "migration-keepalived", "pharos watch -o json"))
	r.await("a change to be shown", func() error { // the first ones may come before the commands have connected
		r.enter("n1", "pharos server drain app/app1", "DRAINING")
		r.enter("n1", "pharos server ready app/app1", "READY")
		return errors.Join(lines.printed("app1"), objects.printed(`"kind":`))
	})

	r.enter("n1", "pharos deny 192.0.2.7")
	r.does("n1", "pharos deny", "192.0.2.7")
	r.does("n1", "pharos allow 192.0.2.7")
	r.look("n1", "pharos audit --since", "app1", "192.0.2.7")
	r.remembersVersion("VERSION")
	r.does("n1", "pharos set pools.app.queue 7 -m 'a mistake'")
	r.enter("n1", "pharos history", "a mistake")
	r.enter("n1", "pharos rollback VERSION")
	r.does("n1", "pharos get -o yaml", "queue: 500")
	r.enter("n1", "pharos get neighbors", "tor-n1")
	r.page = "reasons"
	r.enter("n1", "pharos get announcements", "198.51.100.1")
	r.enter("n1", "pharos server list --node NODE", "app/app1", "HEALTHY")
}

func (r *reader) observes() {
	first := r.read(filepath.Join(r.home, "cluster.yaml"))
	logs := r.manual.document(r.t, "logs", "access_log:") + r.manual.document(r.t, "logs", "tracing:")
	r.applies(strings.NewReplacer("name: canary", "name: shop", "pool: canary", "pool: shop").Replace(first) + logs)
	r.does("b1", "ip address add 10.0.0.5/32 dev lo")
	r.does("tor1", "ip route add 10.0.0.5 via 10.0.21.2")
	collector := r.receive("b1", "10.0.0.5:4318")
	r.does("n1", "pharos set tracing.sample 1 --wait")
	r.asks("--referer https://shop.example/ http://api.example.com/v1/users/7", "200 OK")
	r.sees("n1", `cat "$PHAROS_DIR"/../n?/access.log`, `"referer":"https://shop.example/"`)
	r.does("n1", r.manual.command(r.t, "logs", "pharos logs --client"), "no entry matches")
	r.does("n1", r.manual.command(r.t, "logs", "pharos logs --route"), `"target":"/v1/users/7"`)
	r.does("n1", r.manual.command(r.t, "logs", "pharos logs"), "api.example.com/v1/users/7")
	follower := r.leave("n2", r.manual.command(r.t, "logs", "pharos logs --status error"))
	r.await("the first answer", func() error { return follower.printed("since it was started") })
	follower.interrupt("")

	r.look("n1", "pharos top", "n1", "n2", "n3")
	r.look("n1", "pharos top --view routes --limit", "api")
	r.look("n1", "pharos top --view routes --by", "api", "4XX/S")
	r.look("n1", "pharos top --view servers", "shop/next")
	r.enter("n1", "pharos explain request 'http", "api: selected", "192.0.2.7")
	r.put("new.yaml", strings.Replace(first, "path: /v1,", "path: /v2,", 1))
	r.look("n1", "pharos diff --requests new.yaml", "GET api.example.com/v1/users", "would go elsewhere")

	r.put("/etc/prometheus/alerts.yml", r.read("../../node/status/metrics/prometheus/alerts.yml"))
	r.put("prometheus.yml", r.document("scrape_configs:"))
	r.does("n1", "pharos token create --role view --name prometheus >pharos.token")
	r.does("client", "promtool check config prometheus.yml", "rules found")
	r.await("a trace", func() error { return collector.has("POST /v1/traces") })
	r.applies(first)
}

func (r *reader) changesSafely() {
	runs := func(text string) { r.t.Helper(); r.sees("n1", "pharos get -o yaml", text) }
	first := r.read(filepath.Join(r.home, "cluster.yaml"))
	r.remembersVersion("41")
	r.put("editor", "#!/bin/sh\nsed -i 's/least_conn/round_robin/; s/queue: 500/queue: 501/' \"$1\"\n")
	r.t.Setenv("EDITOR", filepath.Join(r.home, "editor"))
	r.enter("n1", "pharos edit")
	runs("queue: 501")
	r.enter("n1", "pharos set pools.app.balance")
	runs("least_conn")
	r.enter("n1", "pharos server add")
	runs("10.0.21.9:8080")
	r.enter("n1", "pharos history", "app4")
	r.enter("n1", "pharos diff -f", "app4")
	r.enter("n1", "pharos rollback 41")
	runs("queue: 500")

	r.put("cluster.yaml", strings.Replace(first, "path: /v1,", "path: /v2,", 1))
	r.enter("n1", "pharos diff --requests cluster.yaml", "would go elsewhere")
	canary := r.leave("n1", r.command("pharos apply -f cluster.yaml --canary"))
	r.look("n1", "pharos trial", "is on trial on n")
	r.enter("n1", "pharos trial abort")
	canary.ends(1, "")
	runs("path: /v1")
	r.enter("n1", "pharos apply -f cluster.yaml --confirm", "pharos confirm")
	r.enter("n1", "pharos confirm")
	r.look("n1", "pharos get -o yaml", "path: /v2")
	r.put("cluster.yaml", first)
	r.enter("n1", "pharos apply -f cluster.yaml --wait")
	runs("path: /v1")
}

func (r *reader) logsIn() {
	r.does("n1", r.command("pharos token create")+" >token")
	r.does("n1", r.command("pharos ca")+" >ca.pem")
	r.does("client", `curl --silent --show-error --fail --cacert ca.pem -H "Authorization: Bearer $(cat token)" https://10.0.1.2:7443/v1/status`, "n1")
	r.enter("n1", "pharos operator create")
	password := rand.Text()
	r.does("client", "printf '%s\\n' "+password+" "+password+" | setsid --wait "+r.command("openssl pkcs12"))
	r.does("client", "curl --silent --show-error --fail --cacert ca.pem --cert-type P12 --cert ann.p12:"+password+" https://10.0.1.2:7443/v1/status", "n1")
	r.does("n1", "rm ann.pem")
}

func (r *reader) secures() {
	r.enter("n1", "pharos operator create ann")
	const asAnn = "curl --silent --show-error --include --cacert ca.pem --cert ann.pem https://10.0.1.2:7443/v1/status"
	r.does("client", asAnn, " 200")
	r.enter("n1", "pharos operator list", "ann", "operate")
	r.enter("n1", "pharos operator revoke")
	r.sees("client", "! "+asAnn+" --fail")
	r.does("n1", r.command("pharos token create")+" >token; rm ann.pem")
	const asProgram = "pharos status --address 10.0.1.2 --token-file token"
	r.does("client", asProgram)
	r.enter("n1", "pharos token list", "deploy")
	r.enter("n1", "pharos token revoke")
	r.sees("client", "! "+asProgram)
	r.look("n1", "pharos audit", "deploy")

	r.does("client", "ip address add 10.0.31.9/24 dev eth1")
	r.enter("n1", "pharos deny 10.0.31.9")
	r.enter("n1", "pharos deny", "10.0.31.9", "floods the shop")
	r.sees("client", "! curl --silent --max-time 0.3 --interface 10.0.31.9 http://198.51.100.1/")
	r.enter("n1", "pharos allow")
	r.asks("--interface 10.0.31.9 http://www.example.com/", "200 OK")

	for _, line := range r.manual.block(r.t, r.page, "pharos secrets rotate") { // their order matters
		r.does("n1", line)
	}
	r.does("n1", "pharos ca | grep --count 'BEGIN CERTIFICATE'", "2")
	r.does("n1", "pharos ca rotate --grace 0s")
	r.does("n1", r.command("pharos get -o yaml")+" | pharos apply --wait -f -")
	r.enter("n1", "pharos audit", "rotate")
}

func (r *reader) drillsTheCluster() {
	r.enter("client", "pharos drill list", "node-kill")
	r.enter("client", "pharos drill describe", "SIGKILL")
	r.useRootDropIn()
	r.restartsAfter(`echo "drills: true" >>"$PHAROS_DIR/pharos.yaml"`)
	r.enter("n1", "pharos upgrade")
	r.leader("n1")
	r.enter("n1", "pharos operator create ann")
	r.does("client", "mkdir ann; mv ann.pem ann/operator.pem")
	r.t.Setenv("PHAROS_DIR", filepath.Join(r.home, "ann")) // of the client: the lab gives each node its own
	// The lab's machines have no server for SSH.
	r.put("/run/bin/ssh", "#!/bin/sh\nmachine=$1; shift\nexec "+r.binary+" lab exec --lab "+r.name+` "$machine" -- sh -c "$*"`+"\n")
	a := ann{testbed: r.testbed}
	drill := func(line string) string {
		r.t.Helper()
		a.awaitReady()
		return a.passes([]string{"sh", "-c", line})
	}
	if said := drill(r.command("pharos drill run node-kill --cluster 10.0.1.2 --node n2 --dry-run")); !strings.Contains(said, "n2") {
		r.t.Errorf("the dry run does not name the node:\n%s", said)
	}
	if said := drill(r.command("pharos drill run node-kill --cluster 10.0.1.2 --node n2 --router") + " " + onABusyMachine + " " + withAGap); !strings.Contains(said, "next hops n1 n3") {
		r.t.Errorf("the drill has not asked the router:\n%s", said)
	}
	r.enter("client", "pharos drill abort")

	webhook := r.receive("client", "10.0.31.2:443")
	r.does("client", r.command("pharos drill schedule add")+" "+onABusyMachine+" "+withAGap)
	a.awaitReady()
	a.passesAsScheduled([]string{"sh", "-c", r.command("pharos drill schedule run")})
	if err := webhook.has(`"schedule":"tuesday","drill":"node-kill","outcome":"passed"`); err != nil {
		r.t.Error(err)
	}
	r.enter("client", "pharos drill schedule list", "tuesday", "Europe/Berlin")
	r.enter("client", "pharos drill schedule remove")
	r.does("client", "pharos drill schedule list >shown; ! grep tuesday shown")
	r.enter("client", "pharos drill history", "node-kill")
	r.enter("client", "pharos drill show last~1", "PASSED")
	a.awaitReady()
	r.usePackagedUnit()
	r.restartsAfter(`sed -i '/^drills: true/d' "$PHAROS_DIR/pharos.yaml"`)
}

// restartsAfter runs a line on each node, and restarts it.
func (r *reader) restartsAfter(line string) {
	r.t.Helper()
	for _, n := range []string{"n1", "n2", "n3"} {
		r.does(n, line)
		r.stops(n, syscall.SIGTERM)
		r.starts(n)
		r.leader(n)
	}
}

// writesTheNodeFile gives n1 a file that has all examples of the page.
func (r *reader) writesTheNodeFile() {
	for _, program := range []string{"/etc/pharos/checks/well", "/etc/pharos/acme-dns"} {
		r.put(program, "#!/bin/sh\n")
	}
	r.put("/etc/pharos/server-hook", "#!/bin/sh\necho \"$4 by $(id -un)\" >>/var/log/hooked\n")
	r.put("/etc/pharos/vip-hook", "#!/bin/sh\necho \"$2 $3 by $(id -un)\" >>/var/log/hooked\n")
	r.does("n1", `for user in keepalived_script pharos-dns; do id $user || useradd --system --no-log-init $user; done
install -d --mode 1777 /var/log/pharos
printf '%s\n' 'keepalived_script /etc/pharos/server-hook' 'keepalived_script /etc/pharos/vip-hook' >/etc/pharos/hooks
echo pharos-dns /etc/pharos/acme-dns >>/etc/pharos/hooks
install --mode 666 /dev/null /var/log/hooked
cp `+certificateFile+` /etc/pharos/logs-ca.pem; cp `+certificateFile+` /etc/pharos/logs.pem; cp `+keyFile+` /etc/pharos/logs.key
cp "$PHAROS_DIR/pharos.yaml" before.yaml`)
	webhook := r.receive("tor1", "10.0.31.1:443")
	r.put("pharos.yaml", r.document("name: n1")+r.document("access_log_syslog:")+r.document("vip_hooks:")+r.document("server_hooks:")+r.document("acme_dns:"))
	r.does("n1", `cp pharos.yaml "$PHAROS_DIR"`)
	r.enter("n1", "pharos upgrade")
	r.leader("n1")
	r.sees("client", "curl --silent --max-time 2 http://198.51.100.1/; cat /var/log/pharos/access.log", `"client":"10.0.31.2:`)
	r.sees("client", "curl --silent --include http://10.0.1.2:9090/metrics", " 403") // no token, and not in metrics_from
	r.does("n1", "pharos drain n1; pharos undrain n1")
	r.sees("n1", "cat /var/log/hooked", "web MASTER by keepalived_script")
	r.sees("n1", "cat /var/log/hooked", "UP by keepalived_script")
	r.await("the webhook of the servers", func() error { return webhook.has("POST /servers") })
	r.await("the webhook of the VIP", func() error { return webhook.has("POST /vips") })
	r.does("n1", `cp before.yaml "$PHAROS_DIR/pharos.yaml"; pharos upgrade`)
	r.leader("n1")
}
