package endtoend

import (
	"errors"
	"strings"
	"testing"
)

// TestTheReadme pastes the README's document and command on machines with ordinary host names, whose services wait as
// after an installation. The user makes two mistakes first, and has forgotten a firewall.
func TestTheReadme(t *testing.T) {
	tight(t)
	r := newReader(bringUpManual(t, "readme", "frr", filesIn(section(t, page, "## The router's kernel", "## BIRD"))), openManual(t))
	r.page = "README"
	r.put("cluster.yaml", r.document("neighbors:"))
	r.does("client", "openssl rand -hex 32 >secret")
	named := func(node, line string) string {
		return "unshare --uts sh -c 'hostname lb" + node[1:] + ".example.com; exec " + line + "'"
	}
	for _, node := range []string{"n1", "n2", "n3"} {
		r.start(node)
		r.sees(outside, "cat "+r.lab.LogFile(node, "main"), "waiting for")
	}
	line := r.command("pharos init --peers")
	r.does("n3", "nft 'table inet wall { chain in { type filter hook input priority 0; udp dport 7946 drop; }; }'")
	r.does("n1", named("n1", "pharos init"), "The service has started the node")
	r.leave("n2", named("n2", strings.Replace(line, "10.0.3.2", "10.0.3.3", 1))).ends(1, "10.0.1.2 is already a member")

	r.leave("n1", named("n1", line)).ends(1, "10.0.2.2 has the peers 10.0.1.2,10.0.2.2,10.0.3.3")
	second := r.leave("n2", named("n2", line+" --timeout 2m"))
	r.does("n3", named("n3", line+" --timeout 2m"), "is a member of the new cluster")
	second.ends(0, "is a member of the new cluster")

	r.sees("n1", "pharos member list", "lb3 runs, but does not answer lb1 on UDP port 7946")
	r.does("n3", "nft delete table inet wall")
	r.awaitNextHops(hop1, hop2, hop3)
	r.await("BFD with all three nodes", func() error {
		if peers := r.on("tor1", "vtysh", "-c", "show bfd peers").stdout; strings.Count(peers, "Status: up") != 3 {
			return errors.New(peers)
		}
		return nil
	})
	r.await("the VIP to answer", func() error {
		_, err := r.fetch("http://198.51.100.1/")
		return err
	})
}
