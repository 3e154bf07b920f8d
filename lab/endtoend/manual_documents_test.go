package endtoend

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// These chapters of TestTheManualsCluster apply the other documents of the manual, and try what they are about.

// shortPEM finds where a page has left a certificate or a key out.
var shortPEM = regexp.MustCompile(`( +)-----BEGIN (CERTIFICATE|PRIVATE KEY)-----\n +…\n +-----END [A-Z ]+-----\n`)

// applies has all nodes run a document.
func (r *reader) applies(document string) {
	r.t.Helper()
	r.put("example.yaml", shortPEM.ReplaceAllStringFunc(document, func(block string) string {
		part := shortPEM.FindStringSubmatch(block)
		pem := r.read(map[string]string{"CERTIFICATE": certificateFile, "PRIVATE KEY": keyFile}[part[2]])
		return part[1] + strings.ReplaceAll(strings.TrimSpace(pem), "\n", "\n"+part[1]) + "\n"
	}))
	r.does("n1", "pharos apply --wait --wait-timeout 1m -f example.yaml")
}

// startsPostgreSQL runs the database "inventory" at db.internal until the chapter ends. psql finds it by itself.
func (r *reader) startsPostgreSQL() {
	r.t.Helper()
	r.put("/run/database/pg_hba.conf", "local all all trust\nhost all postgres all trust\nhostssl all pharos all scram-sha-256\n")
	const asPostgres = "setpriv --reuid postgres --regid postgres --clear-groups env --chdir /run/database "
	programs := strings.TrimSpace(r.does("b1", "ls -d /usr/lib/postgresql/*/bin | tail -n 1"))
	r.does("b1", "ip address add 10.0.21.5/24 dev eth1\ninstall --mode 600 "+keyFile+" /run/database/key\nchown --recursive postgres /run/database\n"+
		asPostgres+programs+"/initdb --pgdata=data --no-sync --encoding=UTF8 --locale=C")
	r.leave("b1", asPostgres+programs+"/postgres -D data -h 10.0.21.5 -k /run/database -F -l --hba_file=/run/database/pg_hba.conf "+
		"--dynamic_shared_memory_type=mmap --ssl_key_file=/run/database/key --ssl_cert_file="+certificateFile)
	r.t.Setenv("PGHOST", "db.internal")
	r.t.Setenv("PGUSER", "postgres")
	r.put("/run/home/.psqlrc", "\\set ON_ERROR_STOP on\n")
	r.manual.values["PASSWORD"] = rand.Text()
	r.sees("n1", "psql --command 'SELECT 1'")
	r.does("n1", fmt.Sprintf(`psql --command "CREATE DATABASE inventory" --command "CREATE USER pharos PASSWORD '%s' IN ROLE pg_read_all_data"`, r.manual.values["PASSWORD"]))
}

func (r *reader) keepsServersInATable() {
	r.startsPostgreSQL()
	sql := func(statement string, says ...string) {
		r.t.Helper()
		r.does("n1", `psql inventory --command "`+statement+`"`, says...)
	}
	r.enter("n1", "pharos export sql | psql", "CREATE TABLE")
	sql("UPDATE upstream_servers SET pool_name = 'payments' WHERE pool_name = 'app'", "UPDATE 3")
	sql("CREATE SCHEMA legacy; CREATE TABLE legacy.mail_servers AS SELECT 'E-mail' AS pool_name, '10.0.24.2' AS ip_address, 25 AS port")
	r.enter("n1", "pharos export sql --trigger")
	sql("SELECT tgname FROM pg_trigger WHERE tgrelid = 'legacy.mail_servers'::regclass", "pharos_notify")
	r.applies(r.document("mode: source"))
	r.sees("n1", "pharos server list", "10.0.21.2:8080", "10.0.24.2:25")
	r.look("n1", "pharos registry show", "payments", "mail")
	r.does("n1", r.command("pharos get")+" >shown; ! grep "+r.manual.values["PASSWORD"]+" shown")

	sql("DELETE FROM upstream_servers WHERE ip_address <> '10.0.21.2'")
	r.look("n1", "pharos status", "pharos registry accept payments")
	r.answer("n1", "pharos registry accept", "y")
	r.sees("n1", "pharos server list >servers; ! grep 10.0.22.2 servers")

	// The documents that follow have no neighbors, so the router gets a route by hand.
	r.does("tor1", "ip route add 198.51.100.0/24 via "+hop1)
	r.applies(strings.Replace(r.document("mode: source"), "  - name: payments\n", "  - name: payments\n    health_check: {http: /healthz}\n", 1) +
		"vips: [{name: web, addresses: [198.51.100.1]}]\nlisteners: [{name: web, vip: web, port: 80, protocol: http, pool: payments}]\n")
	r.insertsDrawTraffic("with the trigger")
	sql("DROP TRIGGER pharos_notify ON upstream_servers")
	r.insertsDrawTraffic("without it")

	// This document needs the database, too.
	r.page = "configuration"
	r.applies(r.document("name: postgres"))
	r.sees("client", "PGCONNECT_TIMEOUT=2 psql --host 198.51.100.2 --command 'SELECT current_database()' inventory", "inventory")
}

// insertsDrawTraffic adds a row and deletes it again, several times. It logs how long it took from each INSERT until the
// new server had answered a client, who asks without a pause.
func (r *reader) insertsDrawTraffic(how string) {
	var took []time.Duration
	for range 5 {
		r.sees("client", "curl --silent --max-time 2 http://198.51.100.1/", `"backend":"b1"`)
		said := r.does("n1", `psql inventory --quiet --tuples-only --command "INSERT INTO upstream_servers (pool_name, ip_address, port, health_status) `+
			`VALUES ('payments', '10.0.22.2', 8080, 'HEALTHY') RETURNING (1000 * extract(epoch FROM clock_timestamp()))::bigint"`)
		milliseconds, err := strconv.ParseInt(strings.TrimSpace(said), 10, 64)
		if err != nil {
			r.t.Fatal(err)
		}
		inserted := time.UnixMilli(milliseconds)
		for backend := ""; backend != "b2"; {
			if backend, _, err = r.fetchFrom("http://198.51.100.1/"); err != nil || time.Since(inserted) > patience {
				r.t.Fatalf("%s, the new row draws no traffic: %v", how, err)
			}
		}
		took = append(took, time.Since(inserted).Round(time.Millisecond))
		r.does("n1", `psql inventory --command "DELETE FROM upstream_servers WHERE ip_address = '10.0.22.2'"`)
		r.sees("n1", "pharos server list >servers; ! grep 10.0.22.2 servers")
	}
	r.t.Logf("from an INSERT to the server's first answer, %s: %v", how, took)
}

func (r *reader) appliesConfigurations() {
	// The reference begins with a whole document. Its other blocks are parts of one, which cluster/registry tests.
	r.applies(yamlBlock.FindStringSubmatch(r.does("client", "pharos docs reference", "```yaml"))[1])
	r.does("n1", "pharos get neighbors", "10.0.1.1")

	r.applies(r.document("redirect_https"))
	r.asks("--location http://www.example.com/", "https://www.example.com/", "HTTP/2 200", "max-age=31536000")
	r.does("n1", r.manual.command(r.t, "operations", "pharos explain request https"), "app1")

	r.applies(r.document("path_regex"))
	r.asks("http://api.example.com/v1/x", `"backend":"b2"`)
	r.asks("http://www.example.com/old/x", " 301 ", "/new/x")
	r.asks("http://www.example.com/u/7", `"path":"/user/7"`)
	r.asks("http://www.example.com/internal", " 403 ")

	r.applies(r.document("servers_from"))
	r.sees("n1", "pharos server list | grep found", "10.0.22.2:8080")

	r.put("/srv/www/assets/site.css", strings.Repeat("p { color: teal }\n", 200))
	r.applies(r.document("compress:"))
	r.asks("--compressed http://www.example.com/assets/site.css", "Content-Encoding", "color: teal")
	r.does("n1", r.manual.command(r.t, "operations", "pharos cache purge --path"))

	r.applies(r.document("client_limit"))
	r.asks("http://www.example.com/staff", " 401 ")
	r.asks("'http://www.example.com/login?[1-9]'", " 200 ", " 429 ")
}

// appliesCertificates shows that the nodes run these documents while no authority can be reached.
// TestCertificatesOutliveTheLeader has one.
func (r *reader) appliesCertificates() {
	r.applies(r.document("www.shop.example.com"))
	r.asks("--insecure https://shop.example.com/", `"backend":"b1"`)
	r.look("n1", "pharos certificate list", "shop.example.com")
	r.enter("n1", "pharos certificate renew")

	r.applies(r.document("dns-01"))
	r.look("n1", "pharos certificate list", "all", "example.com")

	for file, source := range map[string]string{
		"/etc/ssl/shop.pem": certificateFile, "/etc/letsencrypt/live/www/fullchain.pem": certificateFile,
		"/etc/ssl/shop.key": keyFile, "/etc/letsencrypt/live/www/privkey.pem": keyFile,
	} {
		r.put(file, r.read(source))
	}
	r.applies(r.document("/etc/letsencrypt/live"))
	r.look("n1", "pharos certificate list", "shop", "others", "*.example.com")
}

func (r *reader) appliesTheFirewall() {
	r.does("tor1", "ip address add 10.0.1.10/24 dev eth1")
	r.serve("tor1", "10.0.1.10:8080", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "the blog") })
	const search = "http://www.example.com/search?q=2%27+or+%272%27%3D%272"
	detects := r.document("mode: detect")
	r.applies(detects)
	r.asks(search, "the blog")
	r.look("n1", "pharos waf report", "942100", "/search")

	// blocks puts a part of the page into waf.
	blocks := func(part string) {
		r.t.Helper()
		r.applies(regexp.MustCompile(`waf: .*`).ReplaceAllLiteralString(detects, "waf:"+strings.ReplaceAll("\nmode: block\n"+strings.TrimSpace(part), "\n", "\n      ")))
	}
	blocks(r.document("exclude:"))
	r.asks(search, "the blog")
	r.manual.values["ID"] = regexp.MustCompile(`[0-9a-f]{32}`).FindString(r.asks(strings.Replace(search, "/search", "/other", 1), " 403 "))
	r.look("n1", "pharos waf report ID", "/other")
	blocks(r.document("SecRule"))
	r.asks("http://www.example.com/old", " 410 ")
}

func (r *reader) forwardsInTheKernel() {
	r.serve("b1", ":25", func(w http.ResponseWriter, request *http.Request) { fmt.Fprintln(w, "from", request.RemoteAddr) })
	nat := r.document("mode: nat")
	r.applies(nat)
	r.awaitDataplane("n1", "mail", "kernel (nat)")
	r.asks("http://mail.example.com:25/", "from "+hop1)

	r.enter("b1", "ip address add")
	decap := r.leave("b1", r.command("pharos decap --from"))
	r.applies(strings.Replace(nat, "mode: nat", "mode: tunnel", 1))
	r.asks("http://mail.example.com:25/", "from 10.0.31.2")
	decap.interrupt("")
	r.does("b1", "ip address del 198.51.100.1/32 dev lo")
}
