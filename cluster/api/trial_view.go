package api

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
	TrialRunning   = "running"
	TrialKept      = "kept"
	TrialTakenBack = "taken_back"
)

// trialView describes the trial that runs, without figures, or else the last one; nil: there is none.
func trialView(state fsm.State) *pharosv1.Trial {
	if t := state.Trial; t != nil {
		view := &pharosv1.Trial{
			Id: t.ID, State: TrialRunning, Version: state.Snapshot.Version + 1, By: t.By, Comment: t.Comment, Canary: t.Canary,
			Began: timestamppb.New(t.Began), Ends: timestamppb.New(t.Began.Add(t.For)), For: durationpb.New(t.For),
		}
		if state.TrialAt(time.Now()) == nil { // there was no leader to write it down
			view.State, view.Reason = TrialTakenBack, "the trial timed out"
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
		EndedBy: t.EndedBy, Reason: t.Reason, Figures: figureViews(t.Figures),
	}
	if !t.Kept {
		view.State, view.Version = TrialTakenBack, view.Version+1
	}
	return view
}

// runningTrial describes the trial that runs; nil: none does.
func runningTrial(state fsm.State) *pharosv1.Trial {
	if state.TrialAt(time.Now()) == nil {
		return nil
	}
	return trialView(state)
}

// endedTrial says for the audit log what became of a trial.
func endedTrial(t *pharosv1.Trial) string {
	if t == nil {
		return ""
	}
	return strings.ReplaceAll(t.GetState(), "_", " ") + ": the change of " + t.GetBy()
}

func figureViews(figures []canary.Figure) []*pharosv1.TrialFigure {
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

// canaryNode converts the answer of a node.
func canaryNode(name string, answer *pharosv1.NodeTrialResponse) canary.Node {
	n := canary.Node{Name: name, Counts: map[canary.Subject]canary.Counts{}, Pools: map[string]canary.Servers{}, Troubles: map[string]canary.Trouble{}}
	for _, c := range answer.GetCounts() {
		counts := canary.Counts{Requests: c.GetRequests(), Errors: c.GetErrors()}
		for _, b := range c.GetLatency() {
			counts.Latency = append(counts.Latency, canary.Bucket{From: b.GetFrom().AsDuration(), To: b.GetTo().AsDuration(), Count: b.GetCount()})
		}
		n.Counts[canary.Subject{Kind: c.GetKind(), Name: c.GetName()}] = counts
	}
	for _, p := range answer.GetPools() {
		n.Pools[p.GetPool()] = canary.Servers{Healthy: int(p.GetHealthy()), All: int(p.GetServers())}
	}
	for _, t := range answer.GetTroubles() {
		n.Troubles[t.GetWhat()] = canary.Trouble{Reason: t.GetReason(), Patience: t.GetPatience().AsDuration()}
	}
	return n
}
