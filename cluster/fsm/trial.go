package fsm

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/cluster/canary"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diff"
)

// Trial is a configuration that some nodes, or all of them, run for a limited time. The Snapshot of
// the state stays that of the cluster, so a node rolls back to it automatically when the time is over, even
// without a leader. If the trial is kept, its configuration becomes the next version.
type Trial struct {
	ID      string `json:"id"`
	By      string `json:"by"`
	From    string `json:"from,omitempty"` // the address that the caller had
	Comment string `json:"comment,omitempty"`
	// Canary is the node that runs the trial while the others are compared with it. If it is empty,
	// all nodes run the trial until somebody confirms it.
	Canary  string        `json:"canary,omitempty"`
	For     time.Duration `json:"for"` // the time that the caller has chosen
	Began   time.Time     `json:"began"`
	Expires time.Time     `json:"expires"` // from then on, it counts as taken back
	// Patch makes the configuration from that of the Snapshot, which stays the same meanwhile.
	Patch diff.Patch `json:"patch"`
	Seed  []byte     `json:"seed"` // see ApplyConfig
}

// TrialEnd is what became of a trial. It is kept until the next change of the configuration.
type TrialEnd struct {
	ID      string          `json:"id"`
	By      string          `json:"by"` // This operator began the trial.
	Comment string          `json:"comment,omitempty"`
	Canary  string          `json:"canary,omitempty"`
	Began   time.Time       `json:"began"`
	Ended   time.Time       `json:"ended"`
	EndedBy string          `json:"ended_by,omitempty"` // This operator confirmed or aborted it. It is empty if the cluster did.
	Kept    bool            `json:"kept"`
	Reason  string          `json:"reason,omitempty"`
	Figures []canary.Figure `json:"figures,omitempty"`
}

// The limits of BeginTrial.
const (
	MaxTrial = 24 * time.Hour
	// TrialGrace is how much later than it should be judged a canary rolls back automatically. In this time,
	// a new leader can be elected.
	TrialGrace = 15 * time.Second
)

// BeginTrial starts a trial. If the same one runs already, it changes nothing.
type BeginTrial struct {
	ID     string        `json:"id"`
	Of     uint64        `json:"of"` // the version that the Patch was made for; see ChangeConfig
	Patch  diff.Patch    `json:"patch"`
	Seed   []byte        `json:"seed"`
	Canary string        `json:"canary,omitempty"`
	For    time.Duration `json:"for" range:"1s..24h"`
	// From and Comment are for the history, if the trial is kept.
	From    string `json:"from,omitempty"`
	Comment string `json:"comment,omitempty"`
}

// EndTrial ends a trial. If the trial has already ended in the same way, it changes nothing.
type EndTrial struct {
	ID   string `json:"id"`
	Keep bool   `json:"keep,omitempty"` // its configuration becomes the next version
	// Judged says that the cluster decides, and not the caller.
	Judged  bool            `json:"judged,omitempty"`
	Reason  string          `json:"reason,omitempty"`
	Figures []canary.Figure `json:"figures,omitempty"`
}

// The refusals that concern trials.
var (
	ErrTrialRuns = errors.New("another configuration is on trial, and nothing can be changed until that has ended")
	ErrTrialOver = errors.New("this trial is not running")
)

// Waits explains to a waiting user how the trial will end.
func (t Trial) Waits() string {
	where := cmp.Or(t.Canary, "all nodes")
	return fmt.Sprintf("%s is testing it on %s until %s at the latest: \"pharos confirm\" keeps it, and \"pharos trial abort\" rolls it back", t.By, where, t.Expires.Format(time.RFC3339))
}

// TrialAt returns the trial that runs at the given time, or nil if there is none.
func (d Desired) TrialAt(at time.Time) *Trial {
	if d.Trial == nil || !at.Before(d.Trial.Expires) {
		return nil
	}
	return d.Trial
}

// Tried returns what the nodes that take part in the trial carry out. Its configuration has the number
// that the next version will have. There must be a trial.
func (d Desired) Tried() (Desired, error) {
	cfg, err := d.Trial.Patch.Apply(d.Snapshot.Config)
	if err != nil {
		return d, fmt.Errorf("make the configuration of a trial: %w", err)
	}
	if !sameServers(d.Snapshot.Config, cfg) {
		d.Servers = serversOf(cfg, d.Servers, d.Trial.Seed, d.Trial.Began)
	}
	d.Snapshot = config.Snapshot{Version: d.Snapshot.Version + 1, Config: cfg}
	return d, nil
}

func (s State) beginTrial(c BeginTrial, by string, at time.Time) (State, error) {
	switch {
	case s.Trial != nil && s.Trial.ID == c.ID:
		return s, nil
	case s.Trial != nil:
		return s, fmt.Errorf("%w: %s", ErrTrialRuns, s.Trial.Waits())
	case c.ID == "":
		return s, invalid("a trial needs an id")
	case c.For < time.Second || c.For > MaxTrial:
		return s, invalid("the trial's duration %v is invalid: it must be at least 1s and at most %v", c.For, MaxTrial)
	case c.Of != s.Snapshot.Version:
		return s, fmt.Errorf("%w: the change is based on version %d, and the current version is %d", ErrConflict, c.Of, s.Snapshot.Version)
	}
	trial := Trial{ID: c.ID, By: by, From: c.From, Comment: c.Comment, Canary: c.Canary, For: c.For, Began: at, Expires: at.Add(c.For), Patch: c.Patch, Seed: slices.Clone(c.Seed)}
	if c.Canary != "" {
		if _, ok := s.Members[c.Canary]; !ok {
			return s, fmt.Errorf("%w: %q", ErrMemberUnknown, c.Canary)
		}
		trial.Expires = trial.Expires.Add(TrialGrace)
	}
	if _, err := c.Patch.Apply(s.Snapshot.Config); err != nil {
		return s, invalid("%w", err)
	}
	s.Trial, s.LastTrial = &trial, nil
	s.Revision++
	return s, nil
}

func (s State) endTrial(c EndTrial, ordered bool, by string, at time.Time) (State, error) {
	if s.Trial == nil || s.Trial.ID != c.ID {
		switch last := s.LastTrial; {
		case last == nil || last.ID != c.ID:
			return s, ErrTrialOver
		case last.Kept != c.Keep:
			return s, fmt.Errorf("%w: it has ended: %s", ErrTrialOver, last.Reason)
		}
		return s, nil
	}
	if c.Judged {
		by = ""
	}
	trial := *s.Trial
	s = s.withoutTrial(TrialEnd{EndedBy: by, Kept: c.Keep, Reason: c.Reason, Figures: slices.Clone(c.Figures)}, at)
	if !c.Keep {
		return s, nil
	}
	config, err := trial.Patch.Apply(s.Snapshot.Config)
	if err != nil {
		return s, invalid("%w", err)
	}
	last := s.LastTrial
	s, err = s.applyConfig(ApplyConfig{Config: config, Seed: trial.Seed}, ordered, trial.Began)
	s.LastTrial = last
	return s, err
}

// expireTrial rolls back an expired trial. The nodes have already done so.
func (s State) expireTrial(at time.Time) State {
	if s.Trial == nil || s.TrialAt(at) != nil {
		return s
	}
	reason := fmt.Sprintf("nobody confirmed it within %v", s.Trial.For)
	if s.Trial.Canary != "" {
		reason = "the cluster had no leader to judge it in time"
	}
	return s.withoutTrial(TrialEnd{Reason: reason}, s.Trial.Expires)
}

func (s State) withoutTrial(end TrialEnd, at time.Time) State {
	t := s.Trial
	end.ID, end.By, end.Comment, end.Canary, end.Began, end.Ended = t.ID, t.By, t.Comment, t.Canary, t.Began, at
	s.Trial, s.LastTrial = nil, &end
	s.Revision++
	return s
}

// credited returns the command that keeps a trial with the name, the address and the comment of the one
// who has begun it, since the history is about the change.
func (s State) credited(c Command) Command {
	if c.EndTrial == nil || s.Trial == nil {
		return c
	}
	c.By = s.Trial.By
	if c.Note != nil {
		note := *c.Note
		note.From, note.Comment = s.Trial.From, s.Trial.Comment
		c.Note = &note
	}
	return c
}
