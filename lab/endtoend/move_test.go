package endtoend

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// The manual's plan for a move from HAProxy and keepalived is followed word for word, there and back,
// while a client keeps sending requests. A few may be reset, but their retries succeed. Then the plan for nginx is followed.
func TestTheManualsMove(t *testing.T) {
	sandboxed(t, func() {
		m := &move{newReader(&testbed{t: t, binary: build(t, false)}, openManual(t))}
		m.page = "migration"
		m.leavesHAProxy(t)
		m.leavesNginx(t)
	})
}

func (m *move) leavesHAProxy(t *testing.T) {
	if err := os.CopyFS(m.home, os.DirFS("testdata/move")); err != nil {
		t.Fatal(err)
	}
	step := func(words string) { m.follow(t, strings.Join(m.manual.block(t, m.page, words), "\n")) }
	m.put("/etc/haproxy/haproxy.cfg", m.read("testdata/move/haproxy.cfg"))
	m.put("/etc/keepalived/keepalived.conf", m.read("testdata/move/keepalived.conf"))
	step("pharos import /etc/haproxy/")
	m.follow(t, "grep 192.0.2.10 cluster.yaml; rm cluster.yaml")
	step("pharos import haproxy.cfg keepalived.conf --write")
	// The lab begins with the free address, as step 4 has it.
	m.put("move/cluster.yaml", strings.ReplaceAll(m.read(filepath.Join(m.home, "cluster.yaml")), "192.0.2.10", "192.0.2.11"))
	m.testbed = bringUpBy(t, m.binary, "move", "--topology", filepath.Join(m.home, "move.clab.yml"))
	m.install(t)
	m.servesAlike("b1")
	m.servesAlike("b2")
	m.follow(t, "ssh lb1 systemctl start haproxy; ssh lb1 systemctl start keepalived")
	m.enter("lb1", "pharos import", "192.0.2.10", "192.0.2.21:8080") // it finds the files of what runs
	m.follow(t, "ssh lb2 systemctl start haproxy; ssh lb2 systemctl start keepalived")
	m.await("the old load balancer to answer", func() error { _, err := m.fetch("http://192.0.2.10"); return err })
	step("pharos import haproxy.cfg keepalived.conf --document")
	m.put("/var/log/haproxy.log", `Dec 22 11:52:03 lb1 haproxy[7]: 192.0.2.40:51922 [22/Dec/2026:11:52:03.126] www app/b1 0/0/0/1/1 200 612 - - ---- 1/1/0/0/0 0/0 "GET /cart HTTP/1.1"`+"\n")
	step("pharos import haproxy.cfg --verify")
	step("sed ") // serve at the free address

	stop := m.ask(t)
	step("ssh lb2 systemctl stop")
	m.await("Pharos to answer at the VIP", func() error { return m.answersBy("192.0.2.31", "192.0.2.32", "192.0.2.33") })
	step("ssh lb1 systemctl start")
	m.await("HAProxy to answer again", func() error { return m.answersBy("192.0.2.2") })
	asked, cut, failed := stop()
	t.Logf("%d requests, of which %d were cut and sent again", asked, cut)
	if len(failed) > 0 || asked < 100 || cut > 5 {
		t.Errorf("%d requests failed, and %d were cut, of %d: %v", len(failed), cut, asked, failed)
	}
}

// leavesNginx goes on in the same lab, in which nginx takes the place of HAProxy on lb1.
func (m *move) leavesNginx(t *testing.T) {
	m.follow(t, `pharos apply -f trial.yaml --wait
rm cluster.yaml
for node in n1 n2 n3; do pharos undrain $node; done
for machine in lb2 lb1; do ssh $machine systemctl stop keepalived; ssh $machine systemctl stop haproxy; done`)
	m.makeCertificate()
	m.put("/etc/nginx/nginx.conf", m.read("testdata/move/nginx.conf"))
	m.does("lb1", "ip address add 192.0.2.10/24 dev eth1; mkdir /var/log/nginx; nginx 2>/var/log/nginx/error.log")
	const request = "curl --silent --show-error --fail --max-time 2 --connect-to ::192.0.2.10: http://www.example.com/cart"
	m.sees("client", "ip neighbor flush all; "+request)

	m.enter("lb1", "pharos import /etc/nginx/nginx.conf --vip")
	m.enter("lb1", "pharos import /etc/nginx/nginx.conf --verify")
	shadow := m.leave("lb1", m.command("pharos import nginx.conf --verify"))
	m.await("a request of a client to be compared", func() error {
		m.does("client", request+"/live")
		_, err := m.attempt("lb1", "grep '^192.0.2.2 .*/cart/live' /var/log/nginx/access.log") // from lb1 itself
		return err
	})
	shadow.interrupt("agree")
	m.enter("n1", "pharos apply -f cluster.yaml")
	m.look("client", "curl --resolve", `"backend":`)
}

// move follows the plans.
type move struct{ *reader }

// servesAlike replaces a server of the lab, whose answers name the load balancer that has asked: --verify would find
// a difference in each of them. This one names it only on request.
func (m *move) servesAlike(server string) {
	m.end(server, syscall.SIGTERM)
	m.serve(server, ":8080", func(w http.ResponseWriter, r *http.Request) {
		peer := ""
		if r.URL.Query().Has("peer") {
			peer = r.RemoteAddr
		}
		fmt.Fprintf(w, `{"backend":"app","peer":%q}`, peer)
	})
}

// install writes what stands in for ssh, systemctl and curl's names, on machines that have neither.
func (m *move) install(t *testing.T) {
	t.Helper()
	programs := map[string]string{
		"pharos": `[ "$1" != import ] || exec nsenter --net=/run/netns/` + m.lab.Namespace("n1") + ` ` + m.binary + ` "$@"
exec ` + m.binary + ` lab exec --lab ` + m.name + ` n1 pharos "$@"`,
		"curl": `exec nsenter --net=/run/netns/` + m.lab.Namespace("client") + ` /usr/bin/curl --fail --silent --show-error "$@"`,
		"ssh": `machine=$1; shift
exec nsenter --net=/run/netns/` + strings.Replace(m.lab.Namespace("lb1"), "lb1", "$machine", 1) + ` env MACHINE=$machine "$@"`,
		"systemctl": `dir=` + m.home + `/$MACHINE; mkdir -p $dir
case "$1 $2" in
"start haproxy") haproxy -D -f ` + m.home + `/haproxy.cfg -p $dir/haproxy.pid ;;
"start keepalived")
	case $MACHINE in lb1) other= ;; *) other='s/MASTER/BACKUP/; s/priority 101/priority 100/' ;; esac
	sed "$other" ` + m.home + `/keepalived.conf > $dir/keepalived.conf
	keepalived --use-file=$dir/keepalived.conf --pid=$dir/keepalived.pid --vrrp_pid=$dir/vrrp.pid --checkers_pid=$dir/checkers.pid >/dev/null 2>&1 </dev/null
	until [ -s $dir/keepalived.pid ]; do :; done ;;
"stop keepalived" | "stop haproxy")
	pid=$(cat $dir/$2.pid); kill $pid
	tail --pid=$pid --sleep-interval=0.05 -f /dev/null; rm -f $dir/$2.pid ;;
*) echo "systemctl $*: not known here" >&2; exit 1 ;;
esac`,
	}
	if err := os.MkdirAll(filepath.Join(m.home, "bin"), 0o755); err != nil {
		t.Fatal(err)
	}
	for name, text := range programs {
		if err := os.WriteFile(filepath.Join(m.home, "bin", name), []byte("#!/bin/sh\nset -e\n"+text+"\n"), 0o700); err != nil { // #nosec G306
			t.Fatal(err)
		}
	}
}

// follow runs commands of the plan on n1.
func (m *move) follow(t *testing.T, commands string) {
	t.Helper()
	commands = strings.ReplaceAll(commands, "-I eth0", "-I eth1") // the lab's only interface
	output, err := os.Create(filepath.Join(t.TempDir(), "output"))
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close()
	cmd := exec.Command("sh", "-ec", commands) // #nosec G204
	cmd.Dir, cmd.Stdout, cmd.Stderr = m.home, output, output
	cmd.Env = append(os.Environ(), "PATH="+filepath.Join(m.home, "bin")+":"+filepath.Dir(m.binary)+":"+os.Getenv("PATH"))
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	err = cmd.Run()
	t.Cleanup(func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }) // what it has left in the background
	if text, _ := os.ReadFile(output.Name()); err != nil {
		t.Fatalf("%v\n%s%s", err, commands, text)
	}
}

// answersBy wants the server to see one of these addresses, from which the load balancer connects.
func (m *move) answersBy(addresses ...string) error {
	peer, err := m.fetch("http://192.0.2.10/?peer")
	if host, _, _ := strings.Cut(peer, ":"); err == nil && !slices.Contains(addresses, host) {
		err = fmt.Errorf("%s has connected to the server", peer)
	}
	return err
}

// ask has a client send requests until the function that it returns is called. One that is cut is sent
// again, as browsers do (RFC 9110 section 9.2.2). When a node announces the VIP, keepalived answers at once with an
// announcement of its own. So the client changes over twice within milliseconds, which can reset the second try too.
func (m *move) ask(t *testing.T) (stop func() (asked, cut int, failed []error)) {
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	asked, cut, failed := 0, 0, []error(nil)
	go func() {
		defer close(ended)
		pace := time.NewTicker(5 * time.Millisecond)
		defer pace.Stop()
		for ctx.Err() == nil {
			asked++
			if _, first := m.fetch("http://192.0.2.10"); first != nil {
				cut++
				_, again := m.fetch("http://192.0.2.10")
				if errors.Is(again, syscall.ECONNRESET) {
					cut++
					_, again = m.fetch("http://192.0.2.10")
				}
				if again != nil {
					failed = append(failed, errors.Join(first, again))
				}
			}
			select {
			case <-pace.C:
			case <-ctx.Done():
			}
		}
	}()
	return func() (int, int, []error) { cancel(); <-ended; return asked, cut, failed }
}
