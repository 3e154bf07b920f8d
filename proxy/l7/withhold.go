package l7

import (
	"slices"

	"github.com/pharos-lb/pharos/proxy/step"
)

// withhold takes the fields out of the request in view that earlier steps have removed, or that a step hides.
func (pl *pipeline) withhold(by step.Withholder) {
	req, p := pl.x.w.view.req, pl.effects
	kept := req.Fields[:0]
	for _, f := range req.Fields {
		value, shown := by.Shown(f)
		shown = shown && (p == nil || !p.requestEdits.Drops(f.Name))
		if (!shown || len(value) != len(f.Value)) && (p == nil || p.withheld == nil) {
			p = pl.wants()
			p.withheld = req.Clone().Fields // No field has moved yet.
		}
		if f.Value = value; shown {
			kept = append(kept, f)
		}
	}
	req.Fields = kept
}

// disclose gives the request in view its withheld fields back for more checks. It returns those checks, and then the step
// that withholds the fields again.
func (pl *pipeline) disclose(checks []step.Step) []step.Step {
	rule := pl.x.rule
	if rule == nil || rule.Withholder == nil {
		return checks
	}
	if fields := pl.effects.withheld; fields != nil {
		pl.x.w.view.req.Fields = slices.Clone(fields)
	}
	return append(checks, rule.Withholder)
}
