package endtoend

import (
	"crypto/rand"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/lab/deploy"
)

// TestTwoUplinks follows "Nodes with two uplinks" in routers.md. The nodes reach each other only by their own announcements.
func TestTwoUplinks(t *testing.T) {
	patient(t)
	r := newReader(bringUp(t, "uplinks", "--topology", withSlowBFD(t, "fabric", 7)), openManual(t))
	nodes := []string{"n1", "n2", "n3"}
	original, err := os.ReadFile(r.lab.ClusterFile())
	if err != nil {
		t.Fatal(err)
	}
	document := strings.Replace(string(original), "protocol: tcp, pool: echo}", "protocol: tcp, pool: echo, dataplane: auto}\n  - {name: push, vip: web, port: 82, protocol: tcp, pool: push, dataplane: auto}", 1)
	document += "  - {name: push, servers: [{name: b1, address: \"10.0.0.21:8082\"}]}\n"
	r.put("cluster.yaml", document)
	r.put("secret", rand.Text())
	wipe := func(node string) {
		r.end(node, syscall.SIGKILL)
		r.does(node, `find "$PHAROS_DIR" -mindepth 1 -delete; ip addr flush dev lo to 198.51.100.1/32; ip addr flush dev lo to 2001:db8:100::1/128`)
	}
	whole := func() {
		r.t.Helper()
		r.sees("n1", "pharos get announcements", "24 of 24 are announced", "(node)")
	}

	r.chapter("routers", "a machine is prepared, and the cluster is formed", func() {
		for _, node := range nodes {
			wipe(node)
		}
		for _, leaf := range []string{"leaf1", "leaf2"} {
			r.does(leaf, "ip addr add fe80::1/64 dev eth1 nodad")
		}
		r.does("n1", "ip route del default; ip route del ::/0 metric 100; ip addr flush dev lo scope global; sysctl -w net.ipv4.conf.all.rp_filter=1")
		r.does("n1", strings.Join(r.manual.block(r.t, r.page, "ip address add 10.0.0.11"), "\n"))
		var inits []*background
		for _, node := range nodes {
			inits = append(inits, r.leave(node, r.command("pharos init --peers 10.0.0.11")+" --name "+node))
		}
		for _, init := range inits {
			init.ends(0, "is a member of the new cluster")
		}
		r.start(nodes...)
		whole()
		r.awaitSteering(nodes...)
	})
	r.chapter("routers", "connections outlive an uplink", func() {
		for _, node := range nodes {
			r.awaitDataplane(node, "push", "kernel (nat)")
		}
		for _, spine := range []string{"spine1", "spine2"} {
			r.sees(spine, "ip route show 198.51.100.1", "proto bgp")
		}
		flows := r.flows("tcp", "198.51.100.1:81", 24)
		// The server speaks first after the failure, so the node cannot learn the new way from the client.
		server := r.listen("b1", "10.0.0.21:8082")
		var clients, served []net.Conn
		for range 24 {
			c, err := r.dialFromClient(r.t.Context(), "tcp", "198.51.100.1:82")
			if err != nil {
				r.t.Fatal(err)
			}
			s, err := server.Accept()
			if err != nil {
				r.t.Fatal(err)
			}
			r.t.Cleanup(func() { _, _ = c.Close(), s.Close() })
			clients, served = append(clients, c), append(served, s)
		}
		r.does("leaf1", "ip link set eth1 down; ip link set eth2 down; ip link set eth3 down")
		for _, s := range served {
			_, _ = s.Write([]byte("x"))
		}
		for _, c := range clients {
			_ = c.SetDeadline(time.Now().Add(patience))
			if _, err := c.Read(make([]byte, 1)); err != nil {
				r.t.Fatalf("a client that only receives: %v", err)
			}
		}
		r.whole("after the loss of an uplink", flows)
		r.does("leaf1", "ip link set eth1 up; ip link set eth2 up; ip link set eth3 up; ip addr add fe80::1/64 dev eth1 nodad")
		whole()
	})
	r.chapter("routers", "a drained node stays reachable, and no VIP is a source address", func() {
		r.does("n2", "ip route del ::/0 metric 100; ip route add ::/0 metric 100 via fe80::ff:fe00:1 dev eth1")
		r.does("n2", "ip route get 2001:db8:100::99", "src 2001:db8::12")
		sessions := func() string {
			return r.does("leaf2", "vtysh -c 'show bgp neighbors eth2 json' | grep connectionsEstablished")
		}
		before := sessions()
		r.does("n2", "pharos drain n2; pharos upgrade")
		if after := sessions(); after != before {
			r.t.Errorf("the upgrade restarted the session: %s, then %s", before, after)
		}
		r.sees("n1", "pharos get announcements", "20 of 24 are announced")
		r.does("n1", "pharos undrain n2")
	})
	r.chapter("routers", "no change cuts the cluster off", func() {
		r.put("none.yaml", strings.Replace(document, "asn: external", "asn: external, announce_node: false", 2))
		r.put("wrong.yaml", strings.Replace(document, "asn: external", "asn: 64999", 2))
		r.does("n1", "! pharos apply -f wrong.yaml --wait", "64999")
		r.sees("n1", "pharos get announcements", "20 of 24 are announced")
		r.does("n1", "pharos apply -f cluster.yaml --wait")
		whole()
		r.does("n1", "pharos apply -f none.yaml --wait")
		r.sees("n2", "pharos status", "keeps the previous settings of neighbor uplink1, uplink2")
		r.does("n1", "pharos apply -f cluster.yaml --wait")
		r.leave("n1", "pharos apply -f none.yaml --confirm 5s")
		r.sees("leaf2", `[ -z "$(ip route show 10.0.0.11)" ]`)
		whole()
	})
	r.chapter("routers", "all nodes start at once, and one recovers its log", func() {
		for _, node := range nodes {
			r.end(node, syscall.SIGKILL)
		}
		r.start("n1", "n2")
		r.leader("n1")
		r.does("n3", "pharos recover", "has rejoined")
		r.start("n3")
		whole()
	})
	r.chapter("routers", "a node leaves and joins", func() {
		r.end("n3", os.Interrupt)
		if err := deploy.Remove(r.t.Context(), r.lab, "n3"); err != nil {
			r.t.Fatal(err)
		}
		join, err := deploy.ParseJoinCommand(r.sees("n1", "pharos token create"))
		if err != nil {
			r.t.Fatal(err)
		}
		r.manual.values["TOKEN"] = join.Token
		r.does("n3", r.command("pharos join 10.0.0.11")+" --name n3", "has joined")
		r.start("n3")
		whole()
	})
}
