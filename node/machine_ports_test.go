package node

import (
	"fmt"
	"net"
	"os/exec"
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/vip/netnstest"
)

func TestAListenerSharesItsPortInEitherOrderOfStart(t *testing.T) {
	netnstest.NeedRoot(t)
	listen := func() net.Listener {
		l, err := net.Listen("tcp", ":1000")
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	other := listen()
	s := newSharedNode(t)
	s.apply("shop", s.document("shop", "shop", 1000))
	s.wants(map[string]string{"shop.example:1000/": "shop"})
	s.stop()
	_ = other.Close()
	s.start()
	s.apply("blog", s.document("blog", "blog", 0))
	other = listen()
	defer func() { _ = other.Close() }()
	s.wants(map[string]string{"shop.example:1000/": "shop"})
}

func TestApplyNamesAFirewallThatBlocksANewPort(t *testing.T) {
	netnstest.NeedRoot(t)
	netnstest.IP(t, "link", "add", "lan", "up", "type", "veth", "peer", "name", "switch")
	t.Cleanup(func() { netnstest.IP(t, "link", "del", "lan") })
	netnstest.IP(t, "link", "set", "switch", "up")
	netnstest.IP(t, "address", "add", "198.51.100.2/24", "dev", "lan")
	nft := func(commands string) {
		if out, err := exec.Command("nft", commands).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	nft("add table inet fw; add chain inet fw c { type filter hook input priority 0; }; add rule inet fw c iif != lo tcp dport 1000 drop")
	t.Cleanup(func() { nft("delete table inet fw") })
	s := newSharedNode(t)
	s.apply("", strings.Replace(fmt.Sprintf(platformOfOwners, ""), "addresses:", "mode: arp, addresses:", 1))
	for _, c := range []struct {
		owner string
		port  int
	}{{"shop", 1000}, {"blog", 0}} {
		request := &pharosv1.ApplyRequest{Owner: c.owner, Document: []byte(s.document(c.owner, "", c.port)), Wait: true}
		request.WaitTimeout = durationpb.New(patience)
		answer, err := s.api.Apply(t.Context(), request)
		warnings := strings.Join(answer.GetWarnings(), "\n")
		if err != nil || strings.Contains(warnings, "firewall blocks clients of TCP 198.51.100.1:1000 on lan: accept") != (c.port != 0) {
			t.Errorf("%s is warned of %q: %v", c.owner, warnings, err)
		}
	}
}
