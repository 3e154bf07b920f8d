package endtoend

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// logLine is a line of "pharos logs -o json".
type logLine struct {
	Time                 time.Time
	Node, Target, Client string
	RequestID            string `json:"request_id"`
}

// logLines reads the lines of JSON in a command's output.
func logLines(t *testing.T, output string) (all []logLine) {
	t.Helper()
	for line := range strings.Lines(output) {
		if !strings.HasPrefix(line, "{") || !strings.HasSuffix(line, "\n") {
			continue
		}
		var l logLine
		if err := json.Unmarshal([]byte(line), &l); err != nil {
			t.Fatalf("%v in %q", err, line)
		}
		all = append(all, l)
	}
	return all
}

func targetsOf(lines []logLine) (all []string) {
	for _, l := range lines {
		all = append(all, l.Target)
	}
	return all
}

func TestOneLogForTheCluster(t *testing.T) {
	patient(t)
	s := bringUp(t, "logs", "--topology", withPatientBFD(t))
	s.awaitNextHops(hop1, hop2, hop3)
	s.must("n1", "pharos", "apply", "--wait", "-f", s.clusterYAML("protocol: http, pool: web}",
		"protocol: http, pool: web, request_id: new, routes: [{name: ok, path: /ok, pool: web}, {name: broken, path: /broken, respond: {status: 503}}]}"))
	r := newReader(s, nil)
	// Each request has a connection of its own, so the router spreads them over the nodes.
	send := func(prefix string) (targets []string) {
		for i := range 60 {
			targets = append(targets, fmt.Sprintf("%s/%d", prefix, i))
		}
		r.does("client", fmt.Sprintf("curl --silent --show-error -H 'Connection: close' 'http://198.51.100.1%s/[0-59]'", prefix))
		return targets
	}

	broken := send("/broken")
	send("/ok/first")
	found := logLines(t, r.does("n1", "pharos logs --client "+servedClient+" --status 5xx --since 10m -o json"))
	if !slices.Equal(targetsOf(found), broken) || !slices.ContainsFunc(found, func(l logLine) bool { return l.Node != "n1" }) {
		t.Fatalf("the errors are %+v", found)
	}
	if one := logLines(t, r.does("n2", "pharos logs -o json --request-id "+found[7].RequestID)); len(one) != 1 || one[0] != found[7] {
		t.Errorf("the ID of %+v finds %+v", found[7], one)
	}
	said := r.does("n3", "pharos logs --route web/broken --limit 5", "/broken/59", "--limit 5 has cut the list", found[55].Time.Format(time.RFC3339Nano))
	if strings.Contains(said, "lacks entries") {
		t.Errorf("the gaps are before the list:\n%s", said)
	}
	r.does("n3", "pharos logs --server web/b1 --route ok", "web/b1", "n2 lacks entries")
	r.does("n3", "pharos logs --client 192.0.2.0/24", "no entry matches")

	r.does("client", `curl --silent --show-error --user-agent $'caf\xe9\xc2\x9b' 'http://198.51.100.1/broken?key=secret'`)
	r.does("n1", "pharos logs --route broken --limit 1 -o wide", "/broken?key=secret", `caf\xE9\xC2\x9B`)
	r.does("n1", "pharos token create --role view --name reader >token")
	r.does("client", "pharos logs --address 10.0.1.2 --token-file token --route broken --limit 1", "/broken?***")

	if s.served(servedClient, 3) != 3 {
		t.Fatal("the TCP listener does not answer")
	}
	r.does("n1", "pharos logs --listener echo", "no entry matches")
	r.does("n1", "pharos set listeners.echo.access_log true --wait")
	s.served(servedClient, 1)
	r.sees("n1", "pharos logs --listener echo", servedClient, "tcp")

	// A route's name and host pass from one owner to another.
	for _, owner := range []string{"shop", "blog"} {
		r.does("n1", fmt.Sprintf("pharos set owners.%s '{listeners: [web], hosts: [team.example]}'", owner))
		r.put("team.yaml", "listeners: [{name: web, routes: [{name: home, hosts: [team.example], respond: {status: 500}}]}]\n")
		r.does("n1", "pharos apply --wait -f team.yaml --owner "+owner)
		r.does("client", "curl --silent --show-error -H 'Host: team.example' http://198.51.100.1/"+owner)
		r.does("n1", "pharos token create --role view --name "+owner+" --owner "+owner+" >token")
		for machine, flags := range map[string]string{"n2": "--owner " + owner, "client": "--address 10.0.3.2 --token-file token"} {
			if own := targetsOf(logLines(t, r.does(machine, "pharos logs -o json "+flags))); !slices.Equal(own, []string{"/" + owner}) {
				t.Errorf("%s sees %v with %s", owner, own, flags)
			}
		}
		r.does("n1", "echo '{}' | pharos apply --wait --allow-empty -f - --owner "+owner+"; pharos unset owners."+owner)
	}

	// The follower asks n1, and lives through a crash of n2 and an upgrade of n1.
	s.end("n3", syscall.SIGKILL)
	s.awaitNextHops(hop1, hop2)
	follower := r.leave("n1", "pharos logs --follow --route ok --since 0s -o json")
	s.await("the first answer", func() error { return follower.printed("n3 is not included") })
	var want []string
	follows := func(prefix string) {
		t.Helper()
		want = append(want, send(prefix)...)
		slices.Sort(want)
		s.await("each request once", func() error {
			output, err := os.ReadFile(follower.output)
			if got := slices.Sorted(slices.Values(targetsOf(logLines(t, string(output))))); err == nil && !slices.Equal(got, want) {
				err = fmt.Errorf("it has printed %d of %d:\n%s", len(got), len(want), output)
			}
			return err
		})
	}
	follows("/ok/two")
	s.start("n3")
	s.awaitNextHops(hop1, hop2, hop3)
	follows("/ok/three")
	s.end("n2", syscall.SIGKILL)
	s.awaitNextHops(hop1, hop3)
	s.await("a warning", func() error { return follower.printed("n2 is not included") })
	s.start("n2")
	s.awaitNextHops(hop1, hop2, hop3)
	s.await("a gap", func() error { return follower.printed("n2 lacks entries") })
	r.does("n1", "pharos upgrade")
	s.await("a gap", func() error { return follower.printed("n1 lacks entries") })
	follows("/ok/again")
	follower.interrupt("n3 is no longer missing")
}
