package prepare

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
)

func TestAnOwnerTakesAtMostHalfOfWhatTheOthersLeave(t *testing.T) {
	base := config.Config{
		Owners:    []config.Owner{{Name: "blog", Listeners: []string{"web"}}, {Name: "shop", Listeners: []string{"web"}}},
		Listeners: []config.Listener{{Name: "web", VIP: "web", Port: 80, Protocol: config.ProtocolHTTP}},
	}
	routes := func(route func(name string, i int) config.Route) func(string, int) config.Config {
		return func(owner string, n int) config.Config {
			l := config.Listener{Name: "web"}
			for i := range n {
				r := route(fmt.Sprintf("%s%04d", owner, i), i)
				r.Name = fmt.Sprint(owner, i)
				l.Routes = append(l.Routes, r)
			}
			return config.Config{Listeners: []config.Listener{l}}
		}
	}
	const memory = firewallBase + 200*ruleSetMemory
	for _, x := range []struct {
		resource    string
		first, next int // how many objects the first owner may have, and then the next one
		part        func(owner string, n int) config.Config
	}{
		{"certificates", 500, 250, func(owner string, n int) (part config.Config) {
			for i := range n {
				part.Certificates = append(part.Certificates, config.Certificate{Name: fmt.Sprint(owner, i)})
			}
			return part
		}},
		{"routes on listener web", 5000, 2500, routes(func(string, int) config.Route { return config.Route{} })},
		{"route limits", 500, 250, routes(func(name string, _ int) config.Route {
			return config.Route{Limits: []config.RouteLimit{{Zone: name}, {Zone: name}}}
		})},
		{"states of regular expressions", 495, 247, routes(func(name string, _ int) config.Route { return config.Route{PathRegex: name + ".{1000}"} })},
		{"WAF rule sets", 100, 50, routes(func(name string, _ int) config.Route {
			return config.Route{WAF: &config.WAF{Exclude: []config.WAFExclusion{{Tags: []string{"a"}, Path: name}}}}
		})},
		{"MiB for caches", 2, 2, routes(func(string, int) config.Route { return config.Route{Cache: &config.Cache{}} })},
	} {
		t.Run(x.resource, func(t *testing.T) {
			present := base
			change := func(owner string, n int, refused bool) {
				t.Helper()
				next := present.With(owner, x.part(owner, n))
				errs := exceededShares(present, next, owner, memory)
				if refused != (len(errs) > 0) || refused && !strings.Contains(errs.Error(), x.resource) {
					t.Fatalf("%d objects of %s give %v", n, owner, errs)
				}
				if !refused {
					present = next
				}
			}
			change("blog", x.first+1, true)
			change("blog", x.first, false)
			change("shop", x.next+1, true)
			change("shop", x.next, false)
			change("blog", x.first-1, false) // The other's growth does not take away what it has.
		})
	}
}
