package api

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	apiclient "github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/view"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// grantsFor returns the platform's document, whose server has a weight, with grants for some owners.
func grantsFor(weight int, owners ...string) string {
	text := weighted(weight) + "owners:\n"
	for _, o := range owners {
		text += fmt.Sprintf("  - {name: %s, listeners: [http], hosts: [%[1]s.example.com], networks: [10.0.0.0/16]}\n", o)
	}
	return text
}

// routeTo returns an owner's document with one route and its pool.
func routeTo(owner, pool string) string {
	return fmt.Sprintf(`listeners:
  - {name: http, routes: [{name: %s, host: %[1]s.example.com, pool: %s}]}
pools:
  - {name: %[2]s, servers: [{name: s, address: "10.0.22.2:8080"}]}
`, owner, pool)
}

func applyAs(owner, text string) *pharosv1.ApplyRequest {
	request := apply(text)
	request.Owner = owner
	return request
}

func tryAs(owner, text string) *pharosv1.BeginTrialRequest {
	request := try(text, time.Hour)
	request.Owner = owner
	return request
}

// clusterOfTeams has the owners blog and shop with a route each, and mail without any object. The client's node does not lead.
func clusterOfTeams(t *testing.T) (*testCluster, *apiclient.Client) {
	h := newTestCluster(t, "n2", "n3")
	c := h.client(t, "n2", "n2")
	mustApply(t, c, apply(grantsFor(1, "blog", "mail", "shop")))
	mustApply(t, c, applyAs("blog", routeTo("blog", "blog1")))
	mustApply(t, c, applyAs("shop", routeTo("shop", "shop1")))
	return h, c
}

func ownersOfTrials(own *pharosv1.Trial, owners []*pharosv1.Trial) (names []string) {
	for _, t := range append([]*pharosv1.Trial{own}, owners...) {
		if t != nil {
			names = append(names, config.OwnerName(t.GetOwner()))
		}
	}
	return names
}

func TestATrialBlocksOnlyItsOwner(t *testing.T) {
	h, c := clusterOfTeams(t)
	ctx := t.Context()
	shop := begin(t, c, tryAs("shop", routeTo("shop", "shop2"))).GetTrial()
	mustApply(t, c, apply(grantsFor(2, "blog", "mail", "shop")))
	begin(t, c, tryAs("", grantsFor(3, "blog", "mail", "shop")))
	begin(t, c, tryAs("blog", routeTo("blog", "blog2")))
	mustApply(t, c, applyAs("mail", routeTo("mail", "mail1")))
	_, err := c.Apply(ctx, applyAs("shop", routeTo("shop", "shop3")))
	failed(t, err, codes.FailedPrecondition, `"pharos confirm --owner shop"`)

	for owner, want := range map[string][]string{"": {"the platform", "owner blog", "owner shop"}, "shop": {"owner shop"}, "mail": nil} {
		got, errTrial := c.GetTrial(ctx, &pharosv1.GetTrialRequest{Owner: owner})
		status, errStatus := c.Status(ctx, &pharosv1.StatusRequest{Owner: owner})
		history, errHistory := c.History(ctx, &pharosv1.HistoryRequest{Owner: owner})
		for _, names := range [][]string{
			ownersOfTrials(got.GetTrial(), got.GetOwnerTrials()), ownersOfTrials(status.GetTrial(), status.GetOwnerTrials()), ownersOfTrials(history.GetTrial(), history.GetOwnerTrials()),
		} {
			if !slices.Equal(names, want) || errTrial != nil || errStatus != nil || errHistory != nil {
				t.Errorf("%q sees the trials of %q, want %q: %v, %v, %v", owner, names, want, errTrial, errStatus, errHistory)
			}
		}
		if changes := fmt.Sprint(got.GetChanges()); strings.Contains(changes, "blog") || strings.Contains(changes, "shop2") != (owner == "shop") {
			t.Errorf("%q sees the changes %s", owner, changes)
		}
	}

	for _, owner := range []string{"blog", "mail", ""} {
		_, err = c.EndTrial(ctx, &pharosv1.EndTrialRequest{Id: shop.GetId(), Owner: owner})
		failed(t, err, codes.FailedPrecondition, fsm.ErrTrialOver.Error())
	}
	for _, end := range []*pharosv1.EndTrialRequest{{Owner: "shop", Keep: true}, {Keep: true}} {
		if _, err := c.EndTrial(ctx, end); err != nil {
			t.Fatal(err)
		}
	}
	_, err = c.EndTrial(ctx, &pharosv1.EndTrialRequest{})
	failed(t, err, codes.FailedPrecondition, "the platform has no configuration on trial", "--owner blog")
	if _, err := c.EndTrial(ctx, &pharosv1.EndTrialRequest{Owner: "blog"}); err != nil {
		t.Fatal(err)
	}
	state, _ := h.watch()
	var pools []string
	for _, p := range state.Snapshot.Config.Pools {
		pools = append(pools, p.Name)
	}
	if !slices.Equal(pools, []string{"web", "blog1", "mail1", "shop2"}) || *state.Snapshot.Config.Pools[0].Servers[0].Weight != 3 || state.Snapshot.Version != 7 {
		t.Errorf("version %d has the pools %+v", state.Snapshot.Version, state.Snapshot.Config.Pools)
	}
	// The outcome outlasts the versions of others, so that a pipeline that asks late still gets it.
	if got, err := c.GetTrial(ctx, &pharosv1.GetTrialRequest{Owner: "shop"}); got.GetTrial().GetState() != view.TrialKept || got.GetTrial().GetVersion() != 6 {
		t.Errorf("the trial of shop is %v, %v", got, err)
	}
}

func TestAChangeMustFitHoweverTheTrialsEnd(t *testing.T) {
	withoutMail := grantsFor(1, "blog", "shop")
	for name, test := range map[string]struct{ tries, tried, changes, changed string }{
		"a name that a trial adds":                {"shop", routeTo("shop", "new"), "blog", routeTo("blog", "new")},
		"a name that the platform's trial adds":   {"", strings.ReplaceAll(strings.Replace(grantsFor(1, "blog", "mail", "shop"), "- name: web", "- name: new", 1), "pool: web", "pool: new"), "blog", routeTo("blog", "new")},
		"a grant that a trial uses":               {"mail", routeTo("mail", "mail1"), "", withoutMail},
		"a grant that the platform's trial drops": {"", withoutMail, "mail", routeTo("mail", "mail1")},
		"a listener that the platform's trial stops sharing": {
			"", strings.Replace(grantsFor(1, "blog", "mail", "shop"), "name: mail, listeners: [http]", "name: mail", 1), "mail", routeTo("mail", "mail1"),
		},
	} {
		t.Run(name, func(t *testing.T) {
			h, c := clusterOfTeams(t)
			begin(t, c, tryAs(test.tries, test.tried))
			before, _ := h.watch()
			dry := applyAs(test.changes, test.changed)
			dry.DryRun = true
			_, errDry := c.Apply(t.Context(), dry)
			_, errApply := c.Apply(t.Context(), applyAs(test.changes, test.changed))
			_, errTrial := c.BeginTrial(t.Context(), tryAs(test.changes, test.changed))
			for _, err := range []error{errDry, errApply, errTrial} {
				if want := "the change by " + config.OwnerName(test.changes) + " conflicts with the trial of " + config.OwnerName(test.tries); err == nil || !strings.Contains(err.Error(), want) {
					t.Errorf("got %v, want %q", err, want)
				}
			}
			if after, _ := h.watch(); after.Revision != before.Revision {
				t.Error("something has changed")
			}
			if _, err := c.EndTrial(t.Context(), &pharosv1.EndTrialRequest{Owner: test.tries}); err != nil {
				t.Fatal(err)
			}
			mustApply(t, c, applyAs(test.changes, test.changed))
		})
	}
}

func TestATrialThatBeginsAfterTheLeadersCheck(t *testing.T) {
	for pool, refused := range map[string]bool{"new": true, "blog2": false} {
		h, c := clusterOfTeams(t)
		h.mu.Lock()
		h.onSubmit = func(fsm.Command) error { // Submit holds the lock.
			part := h.state.Snapshot.Config.Part("shop")
			part.Pools = append(part.Pools, part.Pools[0])
			part.Pools[1].Name = "new"
			h.state, _ = h.state.Apply(fsm.Command{At: time.Now(), BeginTrial: &fsm.BeginTrial{
				ID: "t", Owner: "shop", Of: h.state.Snapshot.Version, Patch: fsm.TrialPatch(h.state.Snapshot.Config, "shop", part), For: time.Hour,
			}})
			return nil
		}
		h.mu.Unlock()
		_, err := c.Apply(t.Context(), applyAs("blog", routeTo("blog", pool)))
		if (err != nil) != refused || refused && !strings.Contains(err.Error(), "conflicts with the trial of owner shop") {
			t.Errorf("pool %s: %v", pool, err)
		}
	}
}

func TestThePlatformsCanaryAvoidsThoseOfOwners(t *testing.T) {
	_, c := clusterOfTeams(t)
	nodes := map[string]string{}
	for _, request := range []*pharosv1.BeginTrialRequest{tryAs("shop", routeTo("shop", "shop2")), tryAs("", grantsFor(2, "blog", "mail", "shop")), tryAs("blog", routeTo("blog", "blog2"))} {
		request.Canary = true
		nodes[request.GetOwner()] = begin(t, c, request).GetTrial().GetCanary()
	}
	if nodes[""] == nodes["shop"] || nodes[""] == nodes["blog"] {
		t.Errorf("the canaries are %v", nodes)
	}
}
