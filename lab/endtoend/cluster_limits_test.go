package endtoend

import (
	"io"
	"net"
	"net/http"
	"os"
	"testing"
	"time"
)

// clusterLimits sends a client's requests through a router that spreads them over three nodes. Its limits
// hold for all of them together.
func clusterLimits(t *testing.T, s *site) {
	s.awaitNextHops(hop1, hop2, hop3)
	doc := s.clusterYAML("listeners:\n", `listeners:
  - {name: limited, vip: web, port: 8095, protocol: http, pool: web, client_limit: {rate: 1, burst: 20}}
  - {name: few, vip: web, port: 8096, protocol: tcp, pool: few}
`)
	text, err := os.ReadFile(doc)
	if err != nil {
		t.Fatal(err)
	}
	doc = s.write("limits.yaml", string(text)+"  - {name: few, max_requests_per_server: 6, servers: [{name: b1, address: \"10.0.21.2:8081\"}]}\n")
	s.must("n1", "pharos", "apply", "--wait", "-f", doc)
	s.awaitNextHops(hop1, hop2, hop3)

	transport := &http.Transport{DisableKeepAlives: true, DialContext: s.dialFromClient}
	client := &http.Client{Transport: transport, Timeout: 10 * time.Second}
	began, answers := time.Now(), map[int]int{}
	for range 100 { // each by a connection of its own, for which the router chooses a node
		response, err := client.Get("http://198.51.100.1:8095/")
		if err != nil {
			t.Fatal(err)
		}
		_ = response.Body.Close()
		answers[response.StatusCode]++
		time.Sleep(10 * time.Millisecond) // the pace of the client, not a wait
	}
	want := 20 + time.Since(began).Seconds()
	if got := float64(answers[200]); got < 0.9*want-1 || got > 1.3*want {
		t.Errorf("of a burst of 100 requests, %v were served, want %.0f: %v", got, want, answers)
	}
	t.Logf("of 100 requests within %v, %d were served, of %.0f that are allowed", time.Since(began).Round(time.Millisecond), answers[200], want)

	open := 0
	for range 40 {
		conn, err := s.dialFromClient(t.Context(), "tcp", "198.51.100.1:8096")
		if err != nil {
			continue
		}
		defer conn.Close()
		if echoes(conn) {
			open++
			time.Sleep(200 * time.Millisecond) // the pace of the client: what comes to several nodes at once is served by each
		}
	}
	if open < 6 || open > 8 { // each of the other two nodes may always have one
		t.Errorf("a server with a limit of 6 has %d connections", open)
	}
	t.Logf("of 40 connections to a server that may have 6, %d were served", open)
	s.must("n1", "pharos", "apply", "--wait", "-f", s.lab.ClusterFile())
}

func echoes(conn net.Conn) bool {
	_ = conn.SetDeadline(time.Now().Add(10 * time.Second))
	if _, err := conn.Write([]byte("x")); err != nil {
		return false
	}
	_, err := io.ReadFull(conn, make([]byte, 1))
	return err == nil
}
