package endtoend

import (
	"bufio"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// zonedServer starts a server on the machine b1, which answers HTTP and UDP with its zone and the node that asks.
// It returns the server's entry for a pool, and a function that makes it refuse all connections.
func (s *testbed) zonedServer(zone string, port int) (entry string, kill func()) {
	address := fmt.Sprintf("10.0.21.2:%d", port)
	var stream net.Listener
	var packets net.PacketConn
	var err error
	lost := s.inNetworkOf("b1", func() {
		if stream, err = net.Listen("tcp", address); err == nil {
			packets, err = net.ListenPacket("udp", address)
		}
	})
	if lost != nil || err != nil {
		s.t.Fatal(lost, err)
	}
	answer := func(node string) string {
		host, _, _ := net.SplitHostPort(node)
		return host + ">" + zone
	}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, answer(r.RemoteAddr)) })}
	server.SetKeepAlivesEnabled(false)
	go func() { _ = server.Serve(stream) }()
	go func() {
		for b := make([]byte, 100); ; {
			_, from, err := packets.ReadFrom(b)
			if err != nil {
				return
			}
			_, _ = packets.WriteTo([]byte(answer(from.String())), from)
		}
	}()
	kill = func() { _, _ = stream.Close(), packets.Close() }
	s.t.Cleanup(kill)
	return fmt.Sprintf("{name: %s%d, address: %q, zone: %s}", zone, port, address, zone), kill
}

// zonePaths returns the answers of zoned servers to 60 connections, which the router spreads over the nodes.
func (s *testbed) zonePaths(network string, port int) (string, error) {
	seen := map[string]bool{}
	ask := func() error {
		conn, err := s.dialFromClient(s.t.Context(), network, fmt.Sprintf("198.51.100.1:%d", port))
		if err != nil {
			return err
		}
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(10 * time.Second))
		if _, err := io.WriteString(conn, "GET / HTTP/1.1\r\nHost: a\r\n\r\n"); err != nil {
			return err
		}
		var body io.Reader = conn
		if network == "tcp" {
			response, err := http.ReadResponse(bufio.NewReader(conn), nil)
			if err != nil {
				return err
			}
			defer response.Body.Close()
			body = response.Body
		}
		answer := make([]byte, len(hop1+">east"))
		_, err = io.ReadFull(body, answer)
		seen[string(answer)] = true
		return err
	}
	for range 60 {
		if err := ask(); err != nil {
			return "", err
		}
	}
	return strings.Join(slices.Sorted(maps.Keys(seen)), " "), nil
}

func TestZones(t *testing.T) {
	patient(t)
	s := bringUp(t, "zones", "--topology", withPatientBFD(t))
	var east []string
	var kills []func()
	for i := range 20 { // more than a request may try
		entry, kill := s.zonedServer("east", 9100+i)
		east, kills = append(east, entry), append(kills, kill)
	}
	west, _ := s.zonedServer("west", 9200)
	text, err := os.ReadFile(s.clusterYAML("listeners:\n", `nodes: [{name: n1, zone: east}, {name: n2, zone: east}, {name: n3, zone: west}]
listeners:
  - {name: zhttp, vip: web, port: 9001, protocol: http, pool: checked}
  - {name: ztcp, vip: web, port: 9002, protocol: tcp, pool: unchecked}
  - {name: zudp, vip: web, port: 9003, protocol: udp, pool: datagrams}
  - {name: zkernel, vip: web, port: 9004, protocol: tcp, pool: checked, dataplane: kernel}
`))
	if err != nil {
		t.Fatal(err)
	}
	text = regexp.MustCompile(`, *"?2001:db8:100::1"?`).ReplaceAll(text, nil) // NAT needs servers of each family of the VIP.
	text = fmt.Appendf(text, `  - {name: checked, health_check: {interval: 500ms, timeout: 5s, fall: 2}, servers: [%[1]s, %[2]s]}
  - {name: unchecked, servers: [%[1]s, %[2]s]}
  - {name: datagrams, servers: [%[1]s, %[3]s]}
`, west, strings.Join(east, ", "), east[0])
	s.must("n1", "pharos", "apply", "--wait", "-f", s.write("zones.yaml", string(text)))
	s.awaitNextHops(hop1, hop2, hop3)

	goes := func(network string, port int, zones ...any) error {
		want := fmt.Sprintf(hop1+">%s "+hop2+">%s "+hop3+">%s", zones...)
		if got, err := s.zonePaths(network, port); err != nil || got != want {
			return fmt.Errorf("port %d: the paths are %q, want %q: %v", port, got, want, err)
		}
		return nil
	}
	expect := func(what string, zones ...any) {
		t.Helper()
		for i, network := range []string{"tcp", "tcp", "udp"} {
			if err := goes(network, 9001+i, zones...); err != nil {
				t.Errorf("%s: %v", what, err)
			}
		}
		s.await("the kernel to follow when "+what, func() error { return goes("tcp", 9004, zones...) })
	}
	shows := func(want string, argv ...string) {
		t.Helper()
		if out := s.must("n1", argv...); !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
			t.Errorf("%v lacks %q:\n%s", argv, want, out)
		}
	}
	expect("all is well", "east", "east", "west")
	shows("checked/west9200 west n1, n2 -", "pharos", "server", "list")
	shows("is in zone east", "pharos", "explain", "request", "http://198.51.100.1:9001/")

	s.must("n1", "pharos", "set", "--wait", "nodes.n2.zone", "west")
	expect("a node has changed its zone", "east", "west", "west")

	for _, kill := range kills {
		kill()
	}
	expect("a zone has died", "west", "west", "west")
	shows("checked/west9200 west - n1", "pharos", "server", "list")
	shows("less than half of zone east is available", "pharos", "status")

	s.must("n1", "pharos", "set", "--wait", "pools.checked.servers.west9200.zone", "east")
	s.must("n1", "pharos", "server", "add", "unchecked/new", "10.0.21.2:9300", "--zone", "west")
	shows("checked/west9200 10.0.21.2:9200 1 no east", "pharos", "get", "servers")
	shows("unchecked/new 10.0.21.2:9300 1 no west", "pharos", "get", "servers")
}
