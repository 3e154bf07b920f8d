package scope

import (
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
)

var company = config.Config{
	Certificates: []config.Certificate{{Name: "wildcard"}},
	Listeners:    []config.Listener{{Name: "db", VIP: "inner"}, {Name: "cart", VIP: "outer", Owner: "shop"}},
	Pools:        []config.Pool{{Name: "posts", Owner: "blog"}, {Name: "cart.v2", Owner: "shop"}},
}

func TestAnOwnerReadsOnlyMessagesAboutItsOwnObjects(t *testing.T) {
	for text, readable := range map[string]bool{
		"pool cart.v2: no server accepts connections":   true,
		`listener "cart": address already in use`:       true,
		"no server is left in pool cart.v2.":            true,
		"pool posts: no server accepts connections":     false,
		"listener cart: it has the port of db":          false,
		"listener cart: wildcard cannot be read":        false,
		"pool cart.v2, posts: no server is usable":      false,
		"pool cart: this is the name of a listener":     false,
		"the clock of n2 differs from this node's by 9": false,
	} {
		if got := Of("shop", company).Reason("", text); got == text != readable {
			t.Errorf("%q becomes %q", text, got)
		}
		if got := Of(config.Platform, company).Reason("", text); got != text {
			t.Errorf("without an owner, %q becomes %q", text, got)
		}
	}
}

func TestAnOwnerSeesWhetherItsVIPsAreAnnouncedButNotThePlatformsReasons(t *testing.T) {
	const secret = "zz"
	vip := func(name string) *pharosv1.VIPStatus {
		return &pharosv1.VIPStatus{
			Name: name, Announcing: true, Neighbors: []string{secret}, Reasons: []*pharosv1.Reason{{Code: "check_failed", Message: secret}},
			Arp: &pharosv1.ARPStatus{Holder: "n2", Message: secret, Addresses: []*pharosv1.ARPAddress{{Trouble: secret}}},
		}
	}
	got := Of("shop", company).Status(&pharosv1.NodeStatusResponse{
		Vips: []*pharosv1.VIPStatus{vip("inner"), vip("outer")}, ApplyError: secret, Warnings: []string{secret}, Connections: 9,
		Sessions: []*pharosv1.SessionStatus{{Neighbor: secret}}, Listeners: []*pharosv1.ListenerStatus{{Name: "db", Connections: 7}, {Name: "cart", Connections: 2}},
	})
	if text := got.String(); strings.Contains(text, secret) || strings.Contains(text, "inner") || got.GetConnections() != 2 || got.GetApplyError() == "" {
		t.Error(text)
	}
	if v := got.GetVips()[0]; !v.GetAnnouncing() || len(v.GetNeighbors()) == 0 || v.GetArp().GetHolder() != "n2" || !strings.HasPrefix(v.GetReasons()[0].GetMessage(), "check failed") {
		t.Error(v)
	}
}
