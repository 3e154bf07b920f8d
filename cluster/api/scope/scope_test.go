package scope

import (
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
)

var company = config.Config{
	Owners:       []config.Owner{{Name: "shop", Listeners: []string{"web"}}, {Name: "blog"}},
	Certificates: []config.Certificate{{Name: "wildcard"}},
	Listeners:    []config.Listener{{Name: "web"}, {Name: "db", VIP: "inner"}, {Name: "cart", VIP: "outer", Owner: "shop"}},
	Pools:        []config.Pool{{Name: "posts", Owner: "blog"}, {Name: "cart.v2", Owner: "shop"}},
}

func TestAnOwnerReadsOnlyMessagesAboutItsOwnObjects(t *testing.T) {
	const whole, hidden = "", "the node has a problem"
	for text, want := range map[string]string{
		"pool cart.v2: no server accepts connections":              whole,
		`listener "cart": address already in use`:                  whole,
		"no server is left in pool cart.v2.":                       whole,
		"the part of owner shop fails: listener web: no room":      whole,
		"the part of owner shop fails: blog has the port":          "the part of owner shop fails",
		"listener cart: it has the port of db":                     "listener cart",
		"listener cart: wildcard cannot be read":                   "listener cart",
		"the part of owner blog fails: listener cart has the port": hidden,
		"pool posts: no server accepts connections":                hidden,
		"pool cart.v2, posts: no server is usable":                 hidden,
		"listener web: 192.0.2.7 is paced":                         hidden,
		"the clock of n2 differs from this node's by 9s":           hidden,
	} {
		if want += details; want == details {
			want = text
		}
		if got := Of("shop", company).Reason("", text); got != want {
			t.Errorf("%q becomes %q, want %q", text, got, want)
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
