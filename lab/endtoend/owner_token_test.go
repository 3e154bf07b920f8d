package endtoend

import (
	"os"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

const (
	shopGrant    = "\nowners: [{name: shop, listeners: [web], hosts: [shop.example.com], networks: [10.0.0.0/16]}]\n"
	shopDocument = `
listeners: [{name: web, routes: [{name: cart, hosts: [shop.example.com], pool: cart}]}]
pools: [{name: cart, servers: [{name: a, address: "10.0.21.2:8080"}, {name: b, address: "10.0.22.2:8080"}]}]
`
)

// The shop's servers are on the machines of the platform's pools web and echo.
func TestATeamWorksWithItsToken(t *testing.T) {
	s := bringUp(t, "team", "--topology", withPatientBFD(t))
	platform, err := os.ReadFile(s.lab.ClusterFile())
	if err != nil {
		t.Fatal(err)
	}
	s.refused("n1", strings.Fields("pharos token create --role operate --owner shop"), "has no grant")
	s.must("n1", "pharos", "apply", "-f", s.write("platform.yaml", string(platform)+shopGrant))
	s.must("n2", "pharos", "apply", "--owner", "shop", "--wait", "-f", s.write("shop.yaml", shopDocument))
	token := strings.TrimSpace(s.must("n1", strings.Fields("pharos token create --role operate --owner shop --name deploy")...))
	if out := s.must("n1", "pharos", "token", "list"); !strings.Contains(out, "operate for shop") {
		t.Errorf("the list of tokens:\n%s", out)
	}
	file := s.write("token", token)
	team := func(command string) []string {
		return append(strings.Fields("pharos "+command), "--address", controlAddress("n3"), "--token-file", file)
	}
	s.awaitNextHops(hop1, hop2, hop3)
	s.must("client", "curl", "--silent", "--fail", "-H", "Host: shop.example.com", vip4)
	foreign := []string{"echo", "web/b1", "tor1"}
	for command, want := range map[string]string{
		"status": "cart", "server list": "cart/a", "server drain 10.0.21.2 --idle": "cart/a", "top --view pools": "cart", "audit": "owner shop",
		"explain request http://shop.example.com/": "cart", "explain request http://www.example.com/": "no route of owner shop",
	} {
		out := s.must("client", team(command)...)
		if !strings.Contains(out, want) || strings.Contains(out, "refused") {
			t.Errorf("%s does not show %q, or has been refused something:\n%s", command, want, out)
		}
		for _, name := range foreign {
			if strings.Contains(out, name) {
				t.Errorf("%s shows %s:\n%s", command, name, out)
			}
		}
	}
	s.refused("client", team("server maintenance web/b1"), `there is no server "web/b1"`)
	s.refused("client", team("deny 192.0.2.7"), "acts only for owner shop")
	s.refused("client", team("server list --owner blog"), "acts only for owner shop")
	if out := s.must("n1", "pharos", "server", "list", "--pool", "web"); strings.Contains(out, "DRAINING") || strings.Contains(out, "MAINTENANCE") {
		t.Errorf("the shop has changed the platform's servers:\n%s", out)
	}

	v := s.browse(t).newTab(t)
	v.opens("n1")
	v.logsIn(token)
	v.sees(navigation, "deploy (operate for shop)")
	v.lacks(navigation, "Drills")
	for _, view := range [][2]string{
		{"Overview", "1 of 2 healthy"}, {"Traffic", "Requests/s"}, {"Log", "cart"}, {"Connections", "Data from"}, {"History", "Version"}, {"Servers", "10.0.22.2"},
	} {
		v.click(navigation, view[0])
		v.sees("self::h1", view[0])
		v.sees(content, view[1])
		v.lacks(wholePage, append(foreign, "whole cluster")...)
		v.pictured("owner-" + view[0])
	}
	v.click(`@data-server="cart/a"`, "Put back")
	v.confirms("Put back", "cart/a was put back")
	v.click(`@data-server="cart/b"`, "Drain")
	v.sees(question, "cart/a takes its traffic")
	v.confirms("Drain", "cart/b was set to drain")
	v.opensCard("listener", "web")
	v.sees(content, "web/cart")
	v.opensCard("node", "n1")
	v.sees(content, "Requests per second")
	v.lacks(wholePage, "Drain it", "whole cluster")
	v.do("open a view of the platform", chromedp.Navigate("https://"+controlAddress("n1")+"/ui/#/drills"))
	v.sees("self::h1", "Overview")
	// The page has asked for nothing that the token may not have. The three refusals are those of the commands above.
	if out := s.must("n1", "pharos", "audit", "--owner", "shop", "-o", "json"); strings.Count(out, `"refused"`) != 3 {
		t.Errorf("the audit log of the shop:\n%s", out)
	}
}
