package api

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"google.golang.org/grpc/codes"

	apiclient "github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/peers"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
)

// platformOf returns a document that grants each team a host on the shared listener, and a network.
func platformOf(teams ...string) string {
	text := document + "owners:\n"
	for _, team := range teams {
		text += fmt.Sprintf("  - {name: %s, listeners: [http], hosts: [%[1]s.example.com], networks: [10.1.0.0/16]}\n", team)
	}
	return text
}

func teamDocument(team string, weight int) string {
	return fmt.Sprintf(`listeners:
  - name: http
    routes:
      - {name: %[1]s, host: %[1]s.example.com, pool: %[1]s}
pools:
  - name: %[1]s
    servers:
      - {name: a, address: "10.1.0.1:80", weight: %[2]d}
`, team, weight)
}

// teams is a cluster with owners, and a client for each. That of the platform has the empty name.
type teams struct {
	*testCluster
	t  *testing.T
	as map[string]*apiclient.Client
}

func newTeams(t *testing.T, names ...string) teams {
	s := teams{newTestCluster(t, "n2"), t, map[string]*apiclient.Client{}}
	s.as[""] = s.client(t, "n1", "n1")
	s.applies("", platformOf(names...))
	for i, name := range names {
		s.as[name] = s.client(t, "n1", []string{"n2", "n1"}[i%2])
		s.as[name].ActFor(name)
	}
	return s
}

func (s teams) applies(owner, text string) *pharosv1.ApplyResponse {
	s.t.Helper()
	request := apply(text)
	request.AllowEmpty = true
	answer, err := s.as[owner].Apply(s.t.Context(), request)
	if err != nil {
		s.t.Fatalf("apply for %q: %v %v", owner, err, err.(*apiclient.Error).FieldErrors)
	}
	return answer
}

func (s teams) document(owner string) string {
	s.t.Helper()
	text, err := s.as[owner].Document(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}
	return string(text)
}

func (s teams) weight(pool string) int {
	state, _ := s.watch()
	if p := state.Snapshot.Config.Index().Pool(pool); p != nil {
		return *p.Servers[0].Weight
	}
	return 0
}

func TestEachOwnerReplacesOnlyItsOwnObjects(t *testing.T) {
	s := newTeams(t, "shop", "blog")
	s.applies("shop", teamDocument("shop", 2))
	s.applies("blog", teamDocument("blog", 3))
	s.applies("", strings.Replace(platformOf("shop", "blog"), "weight: 1", "weight: 4", 1))
	if got := []int{s.weight("shop"), s.weight("blog"), s.weight("web")}; !slices.Equal(got, []int{2, 3, 4}) {
		t.Fatalf("the weights are %v", got)
	}
	for owner, foreign := range map[string]string{"shop": "blog", "blog": "shop", "": "10.1.0.1"} {
		text := s.document(owner)
		if strings.Contains(text, foreign) {
			t.Errorf("the document of %q has %s:\n%s", owner, foreign, text)
		}
		if answer := s.applies(owner, text); len(answer.GetChanges()) > 0 {
			t.Errorf("the document of %q changes %v", owner, answer.GetChanges())
		}
	}
	if answer := s.applies("shop", ""); len(answer.GetChanges()) != 3 || s.weight("shop") != 0 || s.weight("blog") != 3 {
		t.Errorf("an empty document has made the changes %v", answer.GetChanges())
	}
}

func TestConflictsNameBothOwners(t *testing.T) {
	s := newTeams(t, "shop", "blog")
	s.applies("shop", teamDocument("shop", 2))
	blog := teamDocument("blog", 1)
	for name, c := range map[string]struct{ owner, text, want string }{
		"a pool's name":           {"blog", blog + "  - {name: shop, servers: [{name: a, address: \"10.1.0.2:80\"}]}\n", `cluster.yaml:9:12: pools[1].name: pool "shop" belongs to owner shop, so owner blog cannot`},
		"a route's name":          {"blog", strings.Replace(blog, "{name: blog, host", "{name: shop, host", 1), `route "http/shop" belongs to owner shop, so owner blog cannot`},
		"the platform's name":     {"blog", strings.ReplaceAll(strings.Replace(blog, "pool: blog", "pool: web", 1), "- name: blog", "- name: web"), "belongs to the platform, so owner blog cannot"},
		"an owner's name":         {"", strings.Replace(platformOf("shop", "blog"), "owners:", "  - {name: shop, servers: [{name: a, address: \"10.1.0.2:80\"}]}\nowners:", 1), "belongs to owner shop, so the platform cannot"},
		"another's pool":          {"blog", strings.Replace(blog, "pool: blog", "pool: shop", 1), `there is no pool "shop"`},
		"another's label":         {"blog", strings.Replace(blog, "- name: blog", "- name: blog\n    owner: shop", 1), "is shop, but the document is applied for owner blog"},
		"a grant in use":          {"", platformOf("blog"), "lacks shop, which still has"},
		"a setting":               {"blog", blog + "steering: {enabled: false}\n", "steering: belongs in the platform's document"},
		"its own grant":           {"blog", blog + "owners: [{name: blog, networks: [0.0.0.0/0]}]\n", "owners: belongs in the platform's document"},
		"a shared setting":        {"blog", strings.Replace(blog, "    routes:", "    allow: [10.0.0.0/8]\n    routes:", 1), "listeners[0].allow: cannot be set on a shared listener"},
		"a listener not shared":   {"blog", strings.Replace(blog, "name: http", "name: other", 1), `shares no listener "other"`},
		"a shared listener taken": {"blog", strings.Replace(blog, "    routes:", "    vip: web\n    port: 80\n    protocol: http\n    routes:", 1), `listener "http" belongs to the platform`},
		"a VIP that is not there": {"blog", strings.Replace(blog, "- name: http\n", "- name: own\n    vip: none\n    port: 80\n    protocol: http\n", 1), `cluster.yaml:3:10: listeners[0].vip: there is no VIP`},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := s.as[c.owner].Apply(t.Context(), apply(c.text))
			if got := failed(t, err, codes.InvalidArgument).FieldErrors.Error(); !strings.Contains(got, c.want) {
				t.Errorf("the errors are\n%s\nwant %s", got, c.want)
			}
		})
	}
	if state, _ := s.watch(); state.Snapshot.Version != 2 {
		t.Errorf("a refused document has made version %d", state.Snapshot.Version)
	}
}

func TestOwnersApplyAtTheSameTime(t *testing.T) {
	var names []string
	for i := range 12 {
		names = append(names, fmt.Sprintf("team%d", i))
	}
	s := newTeams(t, names...)
	var group sync.WaitGroup
	for i, name := range names {
		group.Go(func() {
			request := apply(teamDocument(name, i+1))
			if i%3 == 0 {
				request.Base = new(uint64(1))
			}
			if _, err := s.as[name].Apply(t.Context(), request); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
	group.Wait()
	for i, name := range names {
		if got := s.weight(name); got != i+1 {
			t.Errorf("the server of %s has the weight %d", name, got)
		}
	}
	if state, _ := s.watch(); state.Snapshot.Version != uint64(1+len(names)) {
		t.Errorf("the version is %d", state.Snapshot.Version)
	}
}

func TestOnlyAnOwnersOwnChangesOutdateItsDocument(t *testing.T) {
	s := newTeams(t, "shop", "blog")
	s.applies("shop", teamDocument("shop", 2))
	old := s.document("shop")
	s.applies("blog", teamDocument("blog", 1))
	s.applies("shop", strings.Replace(old, "weight: 2", "weight: 3", 1))
	_, err := s.as["shop"].Apply(t.Context(), apply(strings.Replace(old, "weight: 2", "weight: 4", 1)))
	if e := failed(t, err, codes.FailedPrecondition, "would undo"); strings.Contains(e.Message, "blog") {
		t.Errorf("the refusal names another owner's change: %s", e.Message)
	}
	based := apply(teamDocument("shop", 5))
	based.Base = new(uint64(3))
	_, err = s.as["shop"].Apply(t.Context(), based)
	failed(t, err, codes.FailedPrecondition, "based on version 3")
}

func TestHistoryAndRollbackOfOneOwner(t *testing.T) {
	s := newTeams(t, "shop", "blog")
	first := s.applies("shop", teamDocument("shop", 2)).GetVersion()
	s.applies("blog", teamDocument("blog", 3))
	s.applies("shop", teamDocument("shop", 4))
	answer, err := s.as[""].Apply(t.Context(), &pharosv1.ApplyRequest{OfVersion: &first})
	if err != nil || s.weight("shop") != 4 || !strings.Contains(fmt.Sprint(answer.GetWarnings()), "later changes of blog") {
		t.Fatalf("the platform's rollback: %v, %v", answer, err)
	}
	if _, err := s.as["shop"].Apply(t.Context(), &pharosv1.ApplyRequest{OfVersion: &first}); err != nil || s.weight("shop") != 2 || s.weight("blog") != 3 {
		t.Fatalf("after the rollback, the weights are %d and %d: %v", s.weight("shop"), s.weight("blog"), err)
	}
	_, err = s.as["shop"].Apply(t.Context(), &pharosv1.ApplyRequest{OfVersion: new(first - 1)})
	failed(t, err, codes.InvalidArgument, "would remove all")
	page, err := s.as["shop"].History(t.Context(), &pharosv1.HistoryRequest{})
	if err != nil || len(page.GetRecords()) != 3 || strings.Contains(page.String(), "blog") {
		t.Errorf("the history of shop is %v, %v", page, err)
	}
}

// secretOf returns the sealed credential in a document.
func secretOf(t *testing.T, text string) string {
	cfg, err := config.ParsePart(nil, "", []byte(text), config.Config{})
	if err != nil {
		t.Fatal(err)
	}
	return cfg.Listeners[0].Routes[0].Rewrite.RequestHeaders.Set["Authorization"]
}

func withHeader(team, value string) string {
	return strings.Replace(teamDocument(team, 1), "pool: "+team, fmt.Sprintf("pool: %s, rewrite: {request_headers: {set: {Authorization: %q}}}", team, value), 1)
}

func TestAnOwnerCannotUseAnothersSealedSecret(t *testing.T) {
	s := newTeams(t, "shop", "blog")
	s.applies("shop", withHeader("shop", "Bearer "+t.Name()))
	sealed := secretOf(t, s.document("shop"))
	refused := func(owner string) {
		t.Helper()
		_, err := s.as[owner].Apply(t.Context(), apply(withHeader(owner, sealed)))
		if got := failed(t, err, codes.InvalidArgument).FieldErrors.Error(); !strings.Contains(got, "no secret that owner "+owner) {
			t.Errorf("the errors are %s", got)
		}
	}
	refused("blog")
	s.applies("shop", teamDocument("shop", 1))
	s.applies("shop", withHeader("shop", sealed)) // The history still has it.

	// Another team gets the name.
	had := s.applies("shop", "").GetVersion() - 1
	s.applies("", platformOf("blog"))
	s.applies("", platformOf("blog", "shop"))
	refused("shop")
	_, err := s.as["shop"].DocumentOf(t.Context(), &had)
	failed(t, err, codes.NotFound)
	_, err = s.as["shop"].Apply(t.Context(), &pharosv1.ApplyRequest{OfVersion: &had})
	failed(t, err, codes.NotFound)
}

func TestOperateMovesOnlyTheWeightsOfASplit(t *testing.T) {
	s := newTeams(t, "shop")
	s.applies("shop", strings.Replace(teamDocument("shop", 1), "pool: shop", "split: [{pool: shop, weight: 9}, {pool: next, weight: 1}]", 1)+
		"  - {name: next, servers: [{name: a, address: \"10.1.0.2:80\"}]}\n  - {name: third, servers: [{name: a, address: \"10.1.0.3:80\"}]}\n")
	made, err := s.as["shop"].CreateAPIToken(t.Context(), &pharosv1.CreateAPITokenRequest{Role: "operate"})
	if err != nil {
		t.Fatal(err)
	}
	operator, err := apiclient.DialToken(made.GetToken(), s.members["n2"].address, apiclient.Patient)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = operator.Close() }()
	set := func(c *apiclient.Client, path, value string) error {
		_, err := c.Set(t.Context(), &pharosv1.SetRequest{Path: path, Value: &value})
		return err
	}
	const split = "listeners.http.routes.shop.split"
	if err := set(operator, split, "[{pool: next, weight: 7}, {pool: shop, weight: 0}]"); err != nil || !strings.Contains(s.document("shop"), "weight: 7") {
		t.Fatalf("move the weights: %v", err)
	}
	if err := set(operator, split+".shop.weight", "6"); err != nil || !strings.Contains(s.document("shop"), "weight: 6") {
		t.Fatalf("move one weight: %v", err)
	}
	failed(t, set(operator, split, "[{pool: third, weight: 7}, {pool: shop, weight: 0}]"), codes.PermissionDenied, "only the weights")
	failed(t, set(operator, "pools.shop.servers.a.weight", "2"), codes.PermissionDenied, `"admin"`)
	failed(t, set(s.as[""], "pools.shop.servers.a.weight", "2"), codes.InvalidArgument, "add --owner shop")
}

func TestAClientForAnOwnerRefusesWhatAffectsTheCluster(t *testing.T) {
	s := newTeams(t, "shop")
	_, err := s.as["shop"].Deny(t.Context(), &pharosv1.DenyRequest{Clients: []string{"192.0.2.7"}})
	failed(t, err, codes.InvalidArgument, "affects the whole cluster")
	nobody := s.client(t, "n1", "n1")
	nobody.ActFor("nobody")
	_, err = nobody.Apply(t.Context(), apply(teamDocument("nobody", 1)))
	failed(t, err, codes.NotFound, "has no grant")
}

func TestAForgottenOwnerDoesNotReplaceThePlatform(t *testing.T) {
	s := newTeams(t, "shop")
	_, err := s.as[""].Apply(t.Context(), apply("pools: [{name: shop, servers: [{name: a, address: \"10.1.0.1:80\"}]}]"))
	failed(t, err, codes.InvalidArgument, "add --owner")
}

func TestALaterOwnerOfTheSameNameCannotOpenValuesFromGit(t *testing.T) {
	s := newTeams(t, "shop", "blog")
	sealed, err := s.as["shop"].Seal(t.Context(), &pharosv1.SealRequest{Value: "Bearer " + t.Name()})
	if err != nil {
		t.Fatal(err)
	}
	s.applies("shop", withHeader("shop", sealed.GetSealed()))
	s.applies("shop", "")
	s.applies("", platformOf("blog"))
	if page, err := s.as["shop"].History(t.Context(), &pharosv1.HistoryRequest{}); err != nil || len(page.GetRecords()) != 2 {
		t.Errorf("the history of a former owner is %v, %v", page, err)
	}
	s.applies("", platformOf("blog", "shop"))
	_, err = s.as["shop"].Apply(t.Context(), apply(withHeader("shop", sealed.GetSealed())))
	if got := failed(t, err, codes.InvalidArgument).FieldErrors.Error(); !strings.Contains(got, "was not sealed by this cluster for owner shop") {
		t.Errorf("the errors are %s", got)
	}
}

func TestAnOwnerSeesItsGrant(t *testing.T) {
	s := newTeams(t, "shop", "blog")
	got, err := s.as["shop"].ConfigWith(t.Context(), nil, "owner", "")
	if err != nil || len(got.Config.Owners) != 1 || got.Config.Owners[0].Name != "shop" {
		t.Errorf("got %s, %v", got.Config.Excerpt(), err)
	}
}

func TestStatusOnAnyNodeShowsThatAnOwnersPartDoesNotRun(t *testing.T) {
	s := newTeams(t, "blog", "shop")
	n2 := s.members["n2"]
	n2.node.mu.Lock()
	n2.node.ownerErrors = map[string]string{"shop": "owner shop: the port is in use", "blog": "owner blog: the port is in use"}
	n2.node.mu.Unlock()
	s.gossip.set(peers.Member{Name: "n2", Control: n2.address, Alive: true, Ready: true, Partial: true})
	for owner, want := range map[string]int{"": 2, "shop": 1} {
		answer, err := s.as[owner].Status(t.Context(), &pharosv1.StatusRequest{})
		if got := answer.GetNode().GetWarnings(); err != nil || strings.Count(fmt.Sprint(got), "in use") != want || !slices.Contains(got, "on n2, owner shop: the port is in use") {
			t.Errorf("%q gets the warnings %q, %v", owner, got, err)
		}
	}
}
