package fsm

import (
	"errors"
	"testing"
)

func TestPhasesOfASiteDrain(t *testing.T) {
	s := New()
	for i, step := range []struct {
		ask, want SitePhase
		revision  uint64
		err       error
	}{
		{SiteDrained, SiteServing, 0, ErrInvalid}, // Somebody has undrained the site while its clients were finishing.
		{"paused", SiteServing, 0, ErrInvalid},
		{SiteFinishing, SiteFinishing, 1, nil},
		{SiteDrained, SiteDrained, 2, nil},
		{SiteFinishing, SiteDrained, 2, nil},
		{SiteDrained, SiteDrained, 2, nil},
		{SiteServing, SiteServing, 3, nil},
	} {
		var result Result
		s, result = s.Apply(Command{DrainSite: &SiteDrain{Phase: step.ask}})
		if s.SiteDrain.Phase != step.want || s.Revision != step.revision || !errors.Is(result.Err(), step.err) {
			t.Fatalf("step %d: phase %q, revision %d, error %v", i, s.SiteDrain.Phase, s.Revision, result.Err())
		}
	}
}
