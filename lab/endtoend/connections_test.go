package endtoend

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/lab/topo"
)

// listed is the output of "pharos connections".
type listed struct {
	Connections []struct {
		Client, Listener, Protocol, State, Pool, Server string
		Kernel                                          bool
		OldProcess                                      bool `json:"old_process"`
	}
	Total   int
	Unasked []struct{ Node, Reason string }
}

func (s *testbed) connections(flags ...string) (l listed) {
	s.t.Helper()
	out := s.must("n1", append([]string{s.binary, "connections", "-o", "json"}, flags...)...)
	if err := json.Unmarshal([]byte(out), &l); err != nil {
		s.t.Fatalf("%v: %s", err, out)
	}
	return l
}

// kinds describes the listed connections of some clients. It fails unless each is listed once.
func (l listed) kinds(t *testing.T, clients ...net.Conn) string {
	t.Helper()
	var all []string
	for _, client := range clients {
		before := len(all)
		for _, c := range l.Connections {
			if c.Client == client.LocalAddr().String() && (c.Protocol == "udp") == (client.LocalAddr().Network() == "udp") {
				all = append(all, fmt.Sprintf("%s %s %s %s/%.1s kernel=%v old=%v", c.Listener, c.Protocol, c.State, c.Pool, c.Server, c.Kernel, c.OldProcess))
			}
		}
		if len(all) != before+1 {
			t.Errorf("%s is listed %d times: %+v", client.LocalAddr(), len(all)-before, l)
		}
	}
	slices.Sort(all)
	return strings.Join(slices.Compact(all), "; ")
}

// TestListingConnections: a connection is listed wherever it is, from a cluster of the previous release on.
func TestListingConnections(t *testing.T) {
	var previous string
	building(t, func() { previous = buildPrevious(t) })
	patient(t)
	s := rolling{testbed: bringUpOf(t, "connections", topo.DefaultName, previous), runs: map[string]string{"n1": previous, "n2": previous, "n3": previous}}
	s.awaitNextHops(hop1, hop2, hop3)
	held := s.hold(12)
	s.upgradeTo(s.binary, "n1")
	if l := s.connections(); len(l.Unasked) != 0 || l.Total != len(held) {
		t.Errorf("with two nodes of the previous release, and %d connections: %+v", len(held), l)
	}
	s.upgradeTo(s.binary, "n2", "n3")
	s.echoDatagrams("b1", "10.0.21.2:8081")
	s.apply(s.write("more.yaml", strings.TrimSpace(s.must("n1", "cat", s.clusterYAML("protocol: tcp, pool: echo}", `protocol: tcp, pool: echo}
  - {name: fast, vip: web, port: 82, protocol: tcp, pool: both, dataplane: kernel}
  - {name: datagrams, vip: web, port: 83, protocol: udp, pool: one, dataplane: user}`)))+`
  - {name: one, servers: [{name: b1, address: "10.0.21.2:8081"}]}
  - {name: both, servers: [{name: b1, address: "10.0.21.2:8081"}, {name: b1-6, address: "[2001:db8:21::2]:8081"}]}
`))
	for node := range s.runs {
		s.awaitDataplane(node, "fast", "kernel (nat)")
	}
	fast, datagrams := s.flows("tcp", "198.51.100.1:82", 1)[0], s.flows("udp", "198.51.100.1:83", 1)[0]
	slow, err := (&http.Client{Transport: &http.Transport{DialContext: s.dialFromClient}}).Get(vip4 + "slow?ms=60000&stream=1")
	if err != nil {
		t.Fatal(err)
	}
	defer slow.Body.Close()
	const want = "datagrams udp open one/b kernel=false old=false; echo tcp open echo/b kernel=false old=true; fast tcp open both/b kernel=true old=false"
	if l := s.connections("--client", "10.0.31.0/24"); l.Total != 15 || l.kinds(t, append(held, fast, datagrams)...) != want {
		t.Errorf("want 15 connections, with %s: %+v", want, l)
	}
	if l := s.connections("--pool", "web"); l.Total != 1 || l.Connections[0].State != "responding" || l.Connections[0].Protocol != "HTTP/1.1" {
		t.Errorf("the slow request: %+v", l)
	}
	if l := s.connections("--client", "192.0.2.7"); l.Total != 0 {
		t.Errorf("another client: %+v", l)
	}
	table := s.must("n2", s.binary, "connections", "--listener", "echo", "--limit", "2")
	if strings.Count(table, "(old)") != 2 || !strings.Contains(table, "Total: 12, of which the oldest 2 are listed") {
		t.Errorf("the table is\n%s", table)
	}
	t.Log("\n" + s.must("n2", s.binary, "connections"))
	s.refused("n2", []string{s.binary, "connections", "--pool", "wbe"}, `there is no pool "wbe"`)
}
