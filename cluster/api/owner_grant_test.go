package api

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
)

func TestTheClusterKeepsAnOwnerWithinItsGrant(t *testing.T) {
	s := newTeams(t, "shop", "blog")
	shop := teamDocument("shop", 1)
	s.applies("shop", shop)
	var greedy strings.Builder
	for i := range 501 {
		fmt.Fprintf(&greedy, "  - {name: c%d, acme: {domains: [shop.example.com], terms_agreed: true}}\n", i)
	}
	for name, c := range map[string]struct{ owner, text, want string }{
		"another's host":   {"shop", strings.Replace(shop, "shop.example", "blog.example", 1), `cluster.yaml:4:28: listeners[0].routes[0].hosts[0]: is "blog.example.com", which is granted to owner blog, not to owner shop`},
		"another network":  {"shop", strings.Replace(shop, "10.1.0.1", "10.2.0.1", 1), "cluster.yaml:8:28: pools[0].servers[0].address: has the address 10.2.0.1, which is not granted"},
		"a narrower grant": {"", strings.Replace(platformOf("shop", "blog"), "10.1.0.0/16", "10.1.1.0/24", 1), `conflicts with pool "shop" of owner shop`},
		"most of a limit":  {"shop", shop + "certificates:\n" + greedy.String(), "owner shop would have 501 certificates, but may take only half of the 1000"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := s.as[c.owner].Apply(t.Context(), apply(c.text))
			if got := failed(t, err, codes.InvalidArgument).FieldErrors.Error(); !strings.Contains(got, c.want) {
				t.Errorf("the errors are\n%s\nwant %s", got, c.want)
			}
		})
	}
}
