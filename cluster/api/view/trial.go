package view

import (
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/canary"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// The states of a trial in the API.
const (
	TrialRunning    = "running"
	TrialKept       = "kept"
	TrialRolledBack = "taken_back"
)

// Trial describes the trial that runs, without figures, or else the last one; nil: there is none.
func Trial(state fsm.State) *pharosv1.Trial {
	if t := state.Trial; t != nil {
		view := &pharosv1.Trial{
			Id: t.ID, State: TrialRunning, Version: state.Snapshot.Version + 1, By: t.By, Comment: t.Comment, Canary: t.Canary,
			Began: timestamppb.New(t.Began), Ends: timestamppb.New(t.Began.Add(t.For)), For: durationpb.New(t.For),
		}
		if state.TrialAt(time.Now()) == nil { // there was no leader to write it down
			view.State, view.Reason = TrialRolledBack, "the trial timed out"
		}
		return view
	}
	t := state.LastTrial
	if t == nil {
		return nil
	}
	view := &pharosv1.Trial{
		Id: t.ID, State: TrialKept, Version: state.Snapshot.Version, By: t.By, Comment: t.Comment, Canary: t.Canary,
		Began: timestamppb.New(t.Began), Ends: timestamppb.New(t.Ended), For: durationpb.New(t.Ended.Sub(t.Began)),
		EndedBy: t.EndedBy, Reason: t.Reason, Undecided: t.EndedBy == "" && canary.Undecided(t.Reason), Figures: Figures(t.Figures),
	}
	if !t.Kept {
		view.State, view.Version = TrialRolledBack, view.Version+1
	}
	return view
}

// RunningTrial describes the trial that runs; nil: none does.
func RunningTrial(state fsm.State) *pharosv1.Trial {
	if state.TrialAt(time.Now()) == nil {
		return nil
	}
	return Trial(state)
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
