package endtoend

import (
	"crypto/rand"
	"fmt"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// This chapter of TestTheManualsCluster follows the page about PostgreSQL.

// startsPostgreSQL runs the database "inventory" at db.internal until the chapter ends. psql finds it by itself.
func (r *reader) startsPostgreSQL() *background {
	r.t.Helper()
	r.put("/run/database/pg_hba.conf", "local all all trust\nhost all postgres all trust\nhostssl all pharos all scram-sha-256\n")
	const asPostgres = "setpriv --reuid postgres --regid postgres --clear-groups env --chdir /run/database "
	programs := strings.TrimSpace(r.does("b1", "ls -d /usr/lib/postgresql/*/bin | tail -n 1"))
	r.does("b1", "ip address add 10.0.21.5/24 dev eth1\ninstall --mode 600 "+keyFile+" /run/database/key\nchown --recursive postgres /run/database\n"+
		asPostgres+programs+"/initdb --pgdata=data --no-sync --encoding=UTF8 --locale=C")
	database := r.leave("b1", asPostgres+programs+"/postgres -D data -h 10.0.21.5 -k /run/database -F -l --hba_file=/run/database/pg_hba.conf "+
		"--dynamic_shared_memory_type=mmap --ssl_key_file=/run/database/key --ssl_cert_file="+certificateFile)
	r.t.Setenv("PGHOST", "db.internal")
	r.t.Setenv("PGUSER", "postgres")
	r.put("/run/home/.psqlrc", "\\set ON_ERROR_STOP on\n")
	r.manual.values["PASSWORD"] = rand.Text()
	r.sees("n1", "psql --command 'SELECT 1'")
	r.does("n1", fmt.Sprintf(`psql --command "CREATE DATABASE inventory" --command "CREATE USER pharos PASSWORD '%s' IN ROLE pg_read_all_data"`, r.manual.values["PASSWORD"]))
	return database
}

func (r *reader) keepsServersInATable() {
	database := r.startsPostgreSQL()
	r.enter("n1", "pharos export sql | psql", "CREATE TABLE")
	r.sql("UPDATE upstream_servers SET pool_name = 'payments' WHERE pool_name = 'app'", "UPDATE 3")
	r.sql("CREATE SCHEMA legacy; CREATE TABLE legacy.mail_servers AS SELECT 'E-mail' AS pool_name, '10.0.24.2' AS ip_address, 25 AS port")
	r.enter("n1", "pharos export sql --trigger")
	r.sql("SELECT tgname FROM pg_trigger WHERE tgrelid = 'legacy.mail_servers'::regclass", "pharos_notify")
	r.applies(r.document("mode: source"))
	r.sees("n1", "pharos server list", "10.0.21.2:8080", "10.0.24.2:25")
	r.look("n1", "pharos registry show", "payments", "mail")
	r.does("n1", r.command("pharos get")+" >shown; ! grep "+r.manual.values["PASSWORD"]+" shown")

	r.sql("DELETE FROM upstream_servers WHERE ip_address <> '10.0.21.2'")
	r.look("n1", "pharos status", "pharos registry accept payments")
	r.answer("n1", "pharos registry accept", "y")
	r.sees("n1", "pharos server list >servers; ! grep 10.0.22.2 servers")

	// The chapters that follow are not about BGP. With this route, they pass even while a session restarts.
	r.does("tor1", "ip route add 198.51.100.0/24 via "+hop1)
	r.applies(strings.Replace(r.document("mode: source"), "  - name: payments\n", "  - name: payments\n    health_check: {http: /healthz}\n", 1))
	r.insertsDrawTraffic("with the trigger")
	r.sql("DROP TRIGGER pharos_notify ON upstream_servers")
	r.insertsDrawTraffic("without it")
	r.crashesUnderLoad(database)
	r.mirrorsHealth()

	// This document needs the database, too.
	r.page = "tcp-udp"
	r.applies(r.document("name: postgres"))
	r.sees("client", "PGCONNECT_TIMEOUT=2 psql --host 198.51.100.1 --command 'SELECT current_database()' inventory", "inventory")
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
		r.sql("DELETE FROM upstream_servers WHERE ip_address = '10.0.22.2'")
		r.sees("n1", "pharos server list >servers; ! grep 10.0.22.2 servers")
	}
	r.t.Logf("from an INSERT to the server's first answer, %s: %v", how, took)
}

// crashesUnderLoad ends the database without a checkpoint and starts it again, while clients ask. No request may fail.
func (r *reader) crashesUnderLoad(database *background) {
	load := r.startLoad()
	if err := database.cmd.Process.Signal(syscall.SIGQUIT); err != nil {
		r.t.Fatal(err)
	}
	database.ends(0, "immediate shutdown")
	r.sees("n1", "pharos status", "as of ", " ago", "WARNING")
	r.leave("b1", database.line)
	r.sees("n1", "pharos status", "servers follow the database")
	r.sql("INSERT INTO upstream_servers (pool_name, ip_address, port, health_status) VALUES ('payments', '10.0.23.2', 8080, 'HEALTHY')")
	r.sees("n1", "pharos server list", "10.0.23.2:8080")
	load.stop()
	if load.answered.Load() == 0 {
		r.t.Error("no request was made")
	}
}

// mirrorsHealth has the cluster write the health of a living and a dead server into the table.
func (r *reader) mirrorsHealth() {
	r.sql("GRANT INSERT, UPDATE, DELETE ON upstream_servers TO pharos")
	r.applies(`registry: {mode: mirror, postgres: "postgres://pharos:` + r.manual.values["PASSWORD"] + `@db.internal/inventory?sslmode=verify-full"}
pools:
  - name: mirrored
    health_check: {http: /healthz}
    servers: [{name: living, address: "10.0.21.2:8080"}, {name: dead, address: "10.0.21.2:9"}]
`)
	r.sees("n1", `psql inventory --tuples-only --no-align --command "SELECT port, health_status FROM upstream_servers WHERE pool_name = 'mirrored'"`,
		"8080|HEALTHY", "9|UNHEALTHY")
}

// sql runs a statement in the database, which must print these texts.
func (r *reader) sql(statement string, says ...string) {
	r.t.Helper()
	r.does("n1", `psql inventory --command "`+statement+`"`, says...)
}
