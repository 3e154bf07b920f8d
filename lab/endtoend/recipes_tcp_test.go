package endtoend

import (
	"crypto/rand"
	"fmt"
	"io"
	"log"
	"net/http"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
)

// These chapters of TestTheManualsRecipes are about TCP listeners.

// followsThePrimary has a real primary with a streaming standby. The primary crashes, the standby is promoted, and the old primary returns.
func (c cook) followsThePrimary() {
	programs := strings.TrimSpace(c.does("b1", "ls -d /usr/lib/postgresql/*/bin | tail -n 1"))
	asPostgres := "setpriv --reuid postgres --regid postgres --clear-groups env --chdir /run/database " + programs
	c.put("/run/database/pg_hba.conf", "host all,replication postgres all trust\nhost all pharos all scram-sha-256\n")
	sql := func(host, statement string) string {
		return fmt.Sprintf("psql -h %s -U postgres -Atc %q", host, statement)
	}
	start := func(machine, address string) *background {
		server := c.leave(machine, asPostgres+"/postgres -D "+machine+" -h "+address+" -k '' -F --hba_file=/run/database/pg_hba.conf --dynamic_shared_memory_type=mmap")
		c.sees("client", sql(address, "SELECT 1"))
		return server
	}
	c.does("b1", "chown --recursive postgres /run/database\n"+asPostgres+"/initdb --pgdata=b1 --no-sync --encoding=UTF8 --locale=C")
	primary := start("b1", "10.0.21.2")
	c.manual.values["SECRET"] = rand.Text()
	c.does("client", sql("10.0.21.2", c.command("CREATE USER")))
	c.does("b2", asPostgres+"/pg_basebackup --host 10.0.21.2 --pgdata=b2 --write-recovery-conf --checkpoint=fast --no-sync")
	start("b2", "10.0.22.2")

	c.prepares("role: primary")
	reaches := func(server string) {
		c.t.Helper()
		c.look("client", "psql ", server+"|f")
		for range 4 {
			c.enter("client", "psql ", server+"|f")
		}
	}
	reaches("10.0.21.2")
	c.does("client", sql("198.51.100.1", "CREATE TABLE orders AS SELECT 'before' AS made"))
	c.sees("client", sql("10.0.22.2", "TABLE orders"), "before")

	if err := primary.cmd.Process.Signal(syscall.SIGQUIT); err != nil {
		c.t.Fatal(err)
	}
	primary.ends(0, "immediate shutdown")
	c.awaitState("UNHEALTHY", "primary/pg1")
	c.does("client", "! "+c.command("psql ")) // The standby gets no client.
	c.does("client", sql("10.0.22.2", "SELECT pg_promote()"))
	reaches("10.0.22.2")
	c.does("client", sql("198.51.100.1", "INSERT INTO orders VALUES ('after'); TABLE orders"), "before", "after")

	start("b1", "10.0.21.2")
	c.awaitState("HEALTHY", "primary/pg1")
	reaches("10.0.22.2")
}

// frontsKubernetes has servers that answer /readyz as kube-apiserver does: it fails that check while it still serves.
func (c cook) frontsKubernetes() {
	c.does(outside, "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj /CN=kube-apiserver "+
		"-addext subjectAltName=IP:198.51.100.1 -out ca.crt -keyout apiserver.key")
	var unready [3]atomic.Bool
	var servers [3]*http.Server
	for i := range servers {
		servers[i] = &http.Server{ErrorLog: log.New(io.Discard, "", 0), Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.URL.Path != "/readyz":
				fmt.Fprintln(w, "cp"+fmt.Sprint(i+1))
			case unready[i].Load():
				http.Error(w, "readyz check failed", http.StatusInternalServerError)
			default:
				fmt.Fprint(w, "ok")
			}
		})}
		socket := c.listen(fmt.Sprint("b", i+1), ":6443")
		c.t.Cleanup(func() { _ = servers[i].Close() })
		go func() {
			_ = servers[i].ServeTLS(socket, filepath.Join(c.home, "ca.crt"), filepath.Join(c.home, "apiserver.key"))
		}()
	}
	c.prepares("/readyz")
	c.awaitState("HEALTHY", "control-plane/cp1", "control-plane/cp2", "control-plane/cp3")
	c.look("client", "curl -sS --cacert", "ok")
	const twelveConnections = "curl --silent --show-error --cacert ca.crt --http1.1 -H 'Connection: close' 'https://198.51.100.1:6443/version?[1-12]'"
	c.does("client", twelveConnections, "cp1", "cp2", "cp3")

	unready[0].Store(true)
	c.awaitState("UNHEALTHY", "control-plane/cp1")
	_ = servers[1].Close() // No client fails, even before the health check has noticed.
	c.counts(c.does("client", twelveConnections), "cp3", 12, 12)
}
