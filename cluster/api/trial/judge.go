package trial

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/peers"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/view"
	"github.com/pharos-lb/pharos/cluster/audit"
	"github.com/pharos-lb/pharos/cluster/canary"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/cluster/pulse"
)

const (
	// judgeEvery is the time between two looks at a trial.
	judgeEvery = time.Second
	// lostPatience is how long a canary may be silent, or not run the configuration.
	lostPatience = 10 * time.Second
	// mostFigures limits what the cluster keeps of a trial.
	mostFigures = 20
)

// askedTrial is what the nodes say of a trial.
type askedTrial struct {
	canary canary.Node
	others []canary.Node
	silent map[string]string // It says why a node gave no answer, by node.
}

// askTrial asks the live nodes what has become of requests since the trial began.
func (s *Service) askTrial(ctx context.Context, t fsm.Trial) askedTrial {
	live := s.Peers.Live()
	answers, silent := peers.AskLive(ctx, s.Peers, live,
		peers.Question(s.Peers, &pharosv1.NodeTrialRequest{Id: t.ID}, s.NodeTrial, pharosv1.PeerClient.NodeTrial))
	asked := askedTrial{canary: canary.Node{Name: t.Canary}, silent: silent}
	for _, m := range live {
		switch answer := answers[m.Name]; {
		case answer == nil:
		case m.Name == t.Canary:
			asked.canary = canaryNode(m.Name, answer)
		default:
			asked.others = append(asked.others, canaryNode(m.Name, answer))
		}
	}
	reason := ""
	switch answer := answers[t.Canary]; {
	case answer.GetRuns():
		return asked
	case answer != nil:
		reason = "it does not run the configuration, or has restarted since the trial began"
	case silent[t.Canary] != "":
		reason = silent[t.Canary]
	default:
		reason = "no heartbeats arrive from it"
	}
	if asked.canary.Troubles == nil {
		asked.canary.Troubles = map[string]canary.Trouble{}
	}
	asked.canary.Troubles["node "+t.Canary] = canary.Trouble{Reason: reason, Patience: lostPatience}
	return asked
}

// scopeOf returns the traffic that a running trial touches.
func scopeOf(state fsm.State, t *fsm.Trial) canary.Scope {
	tried, _ := t.On(state.Snapshot.Config) // The state machine has checked the patch, and a canary that cannot apply it is rolled back.
	return canary.ScopeOf(state.Snapshot.Config, tried)
}

func (a askedTrial) figures(scope canary.Scope) []canary.Figure {
	all := scope.Figures(a.canary, a.others)
	return all[:min(len(all), mostFigures)]
}

// judging is a trial that this node judges as the leader.
type judging struct {
	judge *canary.Judge
	scope canary.Scope
	since time.Time     // when this node began to judge
	spent time.Duration // the time that the trial had run by then
}

// JudgeTrials ends trials while this node is the leader. A new leader continues where the last one was: the
// nodes have the counts.
func (s *Service) JudgeTrials(ctx context.Context) {
	var judges sync.WaitGroup
	defer judges.Wait()
	var judged sync.Map // the IDs of the trials that have a judge
	for {
		state := s.Cluster.State()
		for _, t := range state.Trials() {
			if !s.judges(t) {
				continue
			}
			if _, has := judged.LoadOrStore(t.ID, true); !has {
				judges.Go(func() {
					defer judged.Delete(t.ID)
					s.judge(ctx, state, t)
				})
			}
		}
		select {
		case <-pulse.After(judgeEvery):
		case <-ctx.Done():
			return
		}
	}
}

// judges reports whether a trial still runs, and this node leads.
func (s *Service) judges(t *fsm.Trial) bool {
	leader, _ := s.Cluster.Leader()
	now := s.Cluster.State().TrialOf(t.Owner)
	return leader == s.Identity.Name() && now != nil && now.ID == t.ID
}

// judge looks at one trial of a state regularly, until it has ended or another node leads.
func (s *Service) judge(ctx context.Context, state fsm.State, t *fsm.Trial) {
	tick := time.NewTicker(judgeEvery)
	defer tick.Stop()
	j := &judging{scope: scopeOf(state, t), judge: canary.NewJudge(int(t.For / judgeEvery)), since: time.Now(), spent: min(max(time.Since(t.Began), 0), t.For)}
	for s.judges(t) {
		if end := s.decide(ctx, j, *t); end != nil && ctx.Err() == nil {
			s.end(ctx, *t, *end)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// decide returns how a trial ends; nil: it continues.
func (s *Service) decide(ctx context.Context, j *judging, t fsm.Trial) *fsm.EndTrial {
	ran := j.spent + time.Since(j.since)
	if !time.Now().Before(t.Expires) {
		return &fsm.EndTrial{Reason: "the trial timed out"} // there was no leader, and the nodes have gone back
	}
	if t.Canary == "" {
		if ran < t.For {
			return nil
		}
		return &fsm.EndTrial{Reason: fmt.Sprintf("nobody confirmed it within %v", t.For)}
	}
	asked := s.askTrial(ctx, t)
	end := &fsm.EndTrial{Figures: asked.figures(j.scope)}
	if end.Keep, end.Reason = j.judge.Decide(ran, t.For, j.scope, asked.canary, asked.others); end.Reason == "" {
		return nil
	}
	return end
}

// end submits the judgement. If that fails, the next look decides again.
func (s *Service) end(ctx context.Context, t fsm.Trial, end fsm.EndTrial) {
	end.ID, end.Owner, end.Judged = t.ID, t.Owner, true
	ctx, cancel := context.WithTimeout(ctx, s.Leader.LeaderWait)
	defer cancel()
	result, err := s.Leader.ProposeHere(ctx, fsm.Command{By: s.Identity.Name(), Note: &fsm.Note{}, EndTrial: &end})
	if err := cmp.Or(err, result.Err()); err != nil {
		s.Logger.Warn("a trial could not be ended", "id", t.ID, "error", err)
		return
	}
	s.Auditor.Log().Add(audit.Record{
		By: s.Identity.Name(), Role: "node", Action: "end-trial", Owner: t.Owner, Object: view.EndedTrial(view.Trial(s.Cluster.State(), t.Owner)), Outcome: audit.Done, Comment: end.Reason,
	})
	level := s.Logger.Info
	if !end.Keep {
		level = s.Logger.Warn
	}
	level("a trial has ended", "id", t.ID, "owner", t.Owner, "by", t.By, "kept", end.Keep, "reason", end.Reason, "version", result.Version)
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
