package api

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/api/peers"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
)

func TestWhoSeesAKubernetesCluster(t *testing.T) {
	const owner = "kubernetes-prod"
	s := newTeams(t, "shop")
	version := s.applies("", platformOf("shop")+"\nkubernetes: [{name: prod, kubeconfig: /prod, addresses: [203.0.113.64/26]}]\n").GetVersion()
	part := config.Config{
		VIPs:      []config.VIP{{Name: "prod.vip", Addresses: []netip.Addr{netip.MustParseAddr("203.0.113.65")}}},
		Listeners: []config.Listener{{Name: "prod.db", VIP: "prod.vip", Port: 5432, Protocol: config.ProtocolTCP, Pool: "prod.db"}},
		Pools:     []config.Pool{{Name: "prod.db", Services: []config.ServiceServers{{Cluster: "prod", Service: "billing/db", Port: 5432}}}},
	}
	if err := s.members["n1"].server.ApplyPart(t.Context(), owner, version, part.WithDefaults(), ""); err != nil {
		t.Fatal(err)
	}
	s.as[owner] = s.client(t, "n1", "n1")
	s.as[owner].ActFor(owner)
	for who, sees := range map[string]bool{"": true, owner: true, "shop": false} {
		answer, err := s.as[who].Status(t.Context(), &pharosv1.StatusRequest{})
		warned := strings.Contains(fmt.Sprint(answer.GetNode().GetWarnings()), "cluster prod")
		if err != nil || len(answer.GetKubernetes()) == 1 != sees || warned != sees || !sees && strings.Contains(answer.String(), "prod") {
			t.Errorf("%q gets the status %v, %v", who, answer, err)
		}
		got, err := s.as[who].ConfigWith(t.Context(), nil, "vip", "")
		if err != nil || slices.ContainsFunc(got.Config.VIPs, func(v config.VIP) bool { return v.Name == "prod.vip" }) != sees {
			t.Errorf("%q gets the VIPs %v, %v", who, got.Config.VIPs, err)
		}
	}
	for _, vip := range []string{"prod.vip", "203.0.113.65"} {
		answer, err := s.as[""].Explain(t.Context(), &pharosv1.ExplainRequest{Vip: vip})
		if err != nil || answer.GetVip() != "prod.vip" || !slices.Equal(answer.GetServices(), []string{"prod/billing/db"}) || len(answer.GetKubernetes()) != 1 {
			t.Errorf("%s is explained as %v, %v", vip, answer, err)
		}
	}
}

func TestTheLeaderLearnsWhichPortsNodesCannotBind(t *testing.T) {
	c := newTeams(t)
	for name, unbound := range map[string]map[string]string{"n1": {"ssh": "taken"}, "n2": {"ssh": "taken", "dns": "taken"}} {
		node := c.members[name].node
		node.mu.Lock()
		node.listenerErrors = unbound
		node.mu.Unlock()
	}
	c.gossip.set(peers.Member{Name: "n2", Control: c.members["n2"].address, Alive: true, Ready: true, Partial: true})
	if got := c.members["n1"].server.UnboundListeners(t.Context()); !maps.Equal(got, map[string]string{"ssh": "on n1, n2: taken", "dns": "on n2: taken"}) {
		t.Errorf("got %q", got)
	}
}
