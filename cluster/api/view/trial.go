package view

import (
	"cmp"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/canary"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// The states of a trial in the API.
const (
	TrialRunning    = "running"
	TrialKept       = "kept"
	TrialRolledBack = "taken_back"
)

// Trial describes the trial that an owner or the platform runs, without figures, or else its last one; nil: there is none.
func Trial(state fsm.State, owner string) *pharosv1.Trial {
	if t := state.TrialOf(owner); t != nil {
		view := &pharosv1.Trial{
			Id: t.ID, Owner: owner, State: TrialRunning, Version: state.Snapshot.Version + 1, By: t.By, Comment: t.Comment, Canary: t.Canary,
			Began: timestamppb.New(t.Began), Ends: timestamppb.New(t.Began.Add(t.For)), For: durationpb.New(t.For),
		}
		if !t.RunsAt(time.Now()) { // there was no leader to write it down
			view.State, view.Reason = TrialRolledBack, "the trial timed out"
		}
		return view
	}
	t := state.LastTrialOf(owner)
	if t == nil {
		return nil
	}
	view := &pharosv1.Trial{
		Id: t.ID, Owner: owner, State: TrialKept, Version: cmp.Or(t.Version, state.Snapshot.Version), By: t.By, Comment: t.Comment, Canary: t.Canary,
		Began: timestamppb.New(t.Began), Ends: timestamppb.New(t.Ended), For: durationpb.New(t.Ended.Sub(t.Began)),
		EndedBy: t.EndedBy, Reason: t.Reason, Undecided: t.EndedBy == "" && canary.Undecided(t.Reason), Figures: Figures(t.Figures),
	}
	if !t.Kept {
		view.State, view.Version = TrialRolledBack, view.Version+1
	}
	return view
}

// RunningTrials describes the trial that an owner or the platform runs, if any. The platform also gets those of the owners.
func RunningTrials(state fsm.State, owner string) (own *pharosv1.Trial, owners []*pharosv1.Trial) {
	for _, t := range state.Trials() {
		switch {
		case !t.RunsAt(time.Now()):
		case t.Owner == owner:
			own = Trial(state, owner)
		case owner == config.Platform:
			owners = append(owners, Trial(state, t.Owner))
		}
	}
	return own, owners
}

// EndedTrial says for the audit log what became of a trial.
func EndedTrial(t *pharosv1.Trial) string {
	if t == nil {
		return ""
	}
	return strings.ReplaceAll(t.GetState(), "_", " ") + ": the change of " + t.GetBy()
}

// Figures converts the figures of a trial.
func Figures(figures []canary.Figure) []*pharosv1.TrialFigure {
	var views []*pharosv1.TrialFigure
	for _, f := range figures {
		views = append(views, &pharosv1.TrialFigure{Kind: f.Kind, Name: f.Name, Canary: measureView(f.Canary), Others: measureView(f.Others)})
	}
	return views
}

func measureView(m canary.Measured) *pharosv1.TrialMeasure {
	return &pharosv1.TrialMeasure{
		Requests: m.Requests, Errors: m.Errors, Median: durationpb.New(m.Median), P95: durationpb.New(m.P95), Healthy: int32(m.Healthy), Servers: int32(m.Servers),
	}
}
