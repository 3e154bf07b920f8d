package drill

import (
	"context"
	"errors"
	"strings"
	"testing"
)

// oneCluster is an environment like that of --cluster.
type oneCluster struct{ *fakeEnvironment }

func (oneCluster) Watched() bool                            { return true }
func (oneCluster) AwaitReady(context.Context, string) error { return nil }

func TestDrillsOfSitesNeedASecondSite(t *testing.T) {
	east := map[string]string{"10.0.1.2": "east"}
	both := map[string]string{"10.0.1.2": "east", "10.0.2.2": "west"}
	for _, s := range []Scenario{siteLoss(), siteDrain()} {
		for want, env := range map[string]Environment{
			"fake has none":           &fakeEnvironment{},
			"one cluster cannot tell": oneCluster{&fakeEnvironment{}},
			"name each site":          &Commands{Peers: east},
		} {
			if _, _, err := newRun(t.Context(), env, s, DefaultOptions()); !errors.Is(err, ErrNoFault) || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: error %v, want %q", s.Name, err, want)
			}
		}
		if _, _, err := newRun(t.Context(), &Commands{Peers: both, Breaks: "true", Reverts: "true"}, s, DefaultOptions()); err != nil {
			t.Errorf("%s with the operator's commands: %v", s.Name, err)
		}
	}
}
