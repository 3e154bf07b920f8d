package fsm

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/cluster/canary"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diff"
)

// Trial is a configuration that some nodes, or all of them, run for a limited time. The Snapshot of
// the state stays that of the cluster, so a node rolls back to it automatically when the time is over, even
// without a leader. If the trial is kept, its configuration becomes the next version. The platform and each owner can
// have one trial. It concerns only their own part of the configuration, so the others can make new versions meanwhile.
type Trial struct {
	ID      string `json:"id"`
	Owner   string `json:"owner,omitempty"`
	By      string `json:"by"`
	From    string `json:"from,omitempty"` // the address that the caller had
	Comment string `json:"comment,omitempty"`
	// Canary is the node that runs the trial while the others are compared with it. If it is empty,
	// all nodes run the trial until somebody confirms it.
	Canary  string        `json:"canary,omitempty"`
	For     time.Duration `json:"for"` // the time that the caller has chosen
	Began   time.Time     `json:"began"`
	Expires time.Time     `json:"expires"` // from then on, it counts as taken back
	// Patch changes the owner's part of the Snapshot, which stays the same meanwhile: see TrialPatch.
	Patch diff.Patch `json:"patch"`
	Seed  []byte     `json:"seed"` // see ApplyConfig
}

// TrialEnd is what became of a trial. It is kept until the next change by the same owner.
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
	// Version is the one that a kept trial has made. Without owners it is 0, since it is the present one.
	Version uint64 `json:"version,omitempty"`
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
	Owner  string        `json:"owner,omitempty"`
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
	ID    string `json:"id"`
	Owner string `json:"owner,omitempty"` // A trial of another owner counts as unknown.
	Keep  bool   `json:"keep,omitempty"`  // its configuration becomes the next version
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
	where, flag := cmp.Or(t.Canary, "all nodes"), ""
	if t.Owner != config.Platform {
		flag = " --owner " + t.Owner
	}
	return fmt.Sprintf(`%s is testing it on %s until %s at the latest: "pharos confirm%s" keeps it, and "pharos trial abort%[4]s" rolls it back`,
		t.By, where, t.Expires.Format(time.RFC3339), flag)
}

// RunsAt reports whether there is a trial, and whether it has not expired at the given time.
func (t *Trial) RunsAt(at time.Time) bool { return t != nil && at.Before(t.Expires) }

// TrialPatch returns the Patch of a trial that replaces an owner's part of a configuration.
func TrialPatch(c config.Config, owner string, part config.Config) diff.Patch {
	return diff.NewPatch(patchedPart(c, owner), part)
}

// patchedPart returns the part to which a trial's patch applies. A patch names objects by their positions, so the
// order in which the platform lists the shared listeners must not matter.
func patchedPart(c config.Config, owner string) config.Config {
	part := c.Part(owner)
	if owner != config.Platform {
		shared := func(l config.Listener) string {
			if l.Extends() {
				return l.Name
			}
			return ""
		}
		slices.SortStableFunc(part.Listeners, func(a, b config.Listener) int { return cmp.Compare(shared(a), shared(b)) })
	}
	return part
}

// Part returns the part that is on trial. c is any configuration that the cluster has had since the trial began.
func (t *Trial) Part(c config.Config) (config.Config, error) {
	return t.Patch.Apply(patchedPart(c, t.Owner))
}

// On returns what becomes of a configuration if this trial alone is kept.
func (t *Trial) On(c config.Config) (config.Config, error) {
	part, err := t.Part(c)
	if err != nil {
		return c, err
	}
	return c.With(t.Owner, part), nil
}

// TrialOf returns the trial of an owner or of the platform, or nil. It may have expired.
func (d Desired) TrialOf(owner string) *Trial {
	if owner == config.Platform {
		return d.Trial
	}
	return d.OwnerTrials[owner]
}

// Trials returns all trials: that of the platform, and then the others by their owners' names.
func (d Desired) Trials() (all []*Trial) {
	if d.Trial != nil {
		all = append(all, d.Trial)
	}
	for _, owner := range slices.Sorted(maps.Keys(d.OwnerTrials)) {
		all = append(all, d.OwnerTrials[owner])
	}
	return all
}

// Canaries returns the node that runs a trial alone, by owner.
func (d Desired) Canaries() map[string]string {
	nodes := map[string]string{}
	for _, t := range d.Trials() {
		if t.Canary != "" {
			nodes[t.Owner] = t.Canary
		}
	}
	return nodes
}

// WithTrials returns the state with only the given trials.
func (d Desired) WithTrials(trials ...*Trial) Desired {
	d.Trial, d.OwnerTrials = nil, nil
	for _, t := range trials {
		put(&d.Trial, &d.OwnerTrials, t.Owner, t)
	}
	return d
}

// LastTrialOf returns what became of the last trial of an owner or of the platform, or nil.
func (s State) LastTrialOf(owner string) *TrialEnd {
	if owner == config.Platform {
		return s.LastTrial
	}
	return s.LastOwnerTrials[owner]
}

// put sets or removes the value of an owner. The platform's has a field of its own, which the previous release can
// read. The map is replaced, since earlier states still use it.
func put[V any](platform **V, owners *map[string]*V, owner string, value *V) {
	switch {
	case owner == config.Platform:
		*platform = value
	case value != nil:
		*owners = with(*owners, owner, value)
	case (*owners)[owner] != nil:
		*owners = maps.Clone(*owners)
		if delete(*owners, owner); len(*owners) == 0 {
			*owners = nil
		}
	}
}

// Tried returns what a node carries out that takes part in all trials of d. Its configuration has the number
// that the next version will have, unless only canaries of owners run: for all other owners, such a node has
// the same version as the rest.
func (d Desired) Tried() (Desired, error) {
	tried := d
	for _, t := range d.Trials() {
		part, err := t.Part(d.Snapshot.Config)
		if err != nil {
			return d, fmt.Errorf("make the configuration of a trial: %w", err)
		}
		cfg := tried.Snapshot.Config.With(t.Owner, part)
		if !sameServers(tried.Snapshot.Config, cfg) {
			tried.Servers = serversOf(cfg, tried.Servers, t.Seed, t.Began)
		}
		if tried.Snapshot.Config = cfg; t.Owner == config.Platform || t.Canary == "" {
			tried.Snapshot.Version = d.Snapshot.Version + 1
		}
	}
	return tried, nil
}

// triedPools calls do with each pool that is on trial, or in the same part as one.
func (d Desired) triedPools(do func(*config.Pool)) {
	for _, t := range d.Trials() {
		if part, err := t.Part(d.Snapshot.Config); err == nil {
			for i := range part.Pools {
				do(&part.Pools[i])
			}
		}
	}
}

// Owner returns whose part of the configuration a command changes, or puts on trial.
func (c Command) Owner() string {
	switch {
	case c.BeginTrial != nil:
		return c.BeginTrial.Owner
	case c.EndTrial != nil:
		return c.EndTrial.Owner
	case c.Note != nil:
		return c.Note.Owner
	}
	return config.Platform
}

func (c Command) configures() bool {
	return c.ApplyConfig != nil || c.ChangeConfig != nil || c.BeginTrial != nil
}

// UncheckedTrial returns a trial of another owner against which the leader has not checked a change or a new trial, or nil.
func (d Desired) UncheckedTrial(c Command) *Trial {
	if !c.configures() {
		return nil
	}
	for _, t := range d.Trials() {
		if t.Owner != c.Owner() && !slices.Contains(c.CheckedTrials, t.ID) {
			return t
		}
	}
	return nil
}

// admit refuses a change or a new trial while its owner has a trial, or if it may conflict with that of another one.
func (d Desired) admit(c Command) error {
	switch own := d.TrialOf(c.Owner()); {
	case !c.configures():
	case own != nil && c.BeginTrial != nil && c.BeginTrial.ID == own.ID:
	case own != nil:
		return fmt.Errorf("%w: %s", ErrTrialRuns, own.Waits())
	case d.UncheckedTrial(c) != nil:
		return fmt.Errorf("%w: a trial of %s has just begun", ErrConflict, config.OwnerName(d.UncheckedTrial(c).Owner))
	}
	return nil
}

// keepsTrials refuses a configuration to which the trial of an owner would not apply any more. by is whose change it is.
func (d Desired) keepsTrials(next config.Config, by string) error {
	for _, t := range d.Trials() {
		if t.Owner != config.Platform && (next.Grant(t.Owner) == nil || !diff.Equal(patchedPart(d.Snapshot.Config, t.Owner), patchedPart(next, t.Owner))) {
			return fmt.Errorf("%w: this change by %s concerns the trial of %s: %s", ErrTrialRuns, config.OwnerName(by), config.OwnerName(t.Owner), t.Waits())
		}
	}
	return nil
}

// withoutOutcomes drops the last trial of an owner that has made a change, and those of the owners that are gone.
func (s State) withoutOutcomes(changed string) State {
	put(&s.LastTrial, &s.LastOwnerTrials, changed, nil)
	for owner := range s.LastOwnerTrials {
		if s.Snapshot.Config.Grant(owner) == nil {
			put(&s.LastTrial, &s.LastOwnerTrials, owner, nil)
		}
	}
	return s
}

func (s State) beginTrial(c BeginTrial, by string, at time.Time) (State, error) {
	switch {
	case s.TrialOf(c.Owner) != nil: // the same one: see admit
		return s, nil
	case c.ID == "":
		return s, invalid("a trial needs an id")
	case c.For < time.Second || c.For > MaxTrial:
		return s, invalid("the trial's duration %v is invalid: it must be at least 1s and at most %v", c.For, MaxTrial)
	case c.Of != s.Snapshot.Version:
		return s, fmt.Errorf("%w: the change is based on version %d, and the current version is %d", ErrConflict, c.Of, s.Snapshot.Version)
	case c.Owner != config.Platform && s.Snapshot.Config.Grant(c.Owner) == nil:
		return s, invalid("owner %q has no grant", c.Owner)
	case slices.ContainsFunc(s.Trials(), func(t *Trial) bool { return t.ID == c.ID }):
		return s, invalid("another trial has the id %q", c.ID)
	}
	trial := Trial{ID: c.ID, Owner: c.Owner, By: by, From: c.From, Comment: c.Comment, Canary: c.Canary, For: c.For, Began: at, Expires: at.Add(c.For), Patch: c.Patch, Seed: slices.Clone(c.Seed)}
	if c.Canary != "" {
		if _, ok := s.Members[c.Canary]; !ok {
			return s, fmt.Errorf("%w: %q", ErrMemberUnknown, c.Canary)
		}
		trial.Expires = trial.Expires.Add(TrialGrace)
	}
	if _, err := trial.Part(s.Snapshot.Config); err != nil {
		return s, invalid("%w", err)
	}
	put(&s.Trial, &s.OwnerTrials, c.Owner, &trial)
	put(&s.LastTrial, &s.LastOwnerTrials, c.Owner, nil)
	s.Revision++
	return s, nil
}

func (s State) endTrial(c EndTrial, ordered bool, by string, at time.Time) (State, error) {
	trial := s.TrialOf(c.Owner)
	if trial == nil || trial.ID != c.ID {
		switch last := s.LastTrialOf(c.Owner); {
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
	s = s.withoutTrial(trial, TrialEnd{EndedBy: by, Kept: c.Keep, Reason: c.Reason, Figures: slices.Clone(c.Figures)}, at)
	if !c.Keep {
		return s, nil
	}
	cfg, err := trial.On(s.Snapshot.Config)
	if err != nil {
		return s, invalid("%w", err)
	}
	last := *s.LastTrialOf(c.Owner)
	s, err = s.applyConfig(ApplyConfig{Config: cfg, Seed: trial.Seed}, c.Owner, ordered, trial.Began)
	if len(cfg.Owners) > 0 {
		last.Version = s.Snapshot.Version
	}
	put(&s.LastTrial, &s.LastOwnerTrials, c.Owner, &last)
	return s, err
}

// expireTrials rolls back the expired trials. The nodes have already done so.
func (s State) expireTrials(at time.Time) State {
	for _, t := range s.Trials() {
		if t.RunsAt(at) {
			continue
		}
		reason := fmt.Sprintf("nobody confirmed it within %v", t.For)
		if t.Canary != "" {
			reason = "the cluster had no leader to judge it in time"
		}
		s = s.withoutTrial(t, TrialEnd{Reason: reason}, t.Expires)
	}
	return s
}

func (s State) withoutTrial(t *Trial, end TrialEnd, at time.Time) State {
	end.ID, end.By, end.Comment, end.Canary, end.Began, end.Ended = t.ID, t.By, t.Comment, t.Canary, t.Began, at
	put(&s.Trial, &s.OwnerTrials, t.Owner, nil)
	put(&s.LastTrial, &s.LastOwnerTrials, t.Owner, &end)
	s.Revision++
	return s
}

// credited returns the command that keeps a trial with the name, the address and the comment of the one
// who has begun it, since the history is about the change.
func (d Desired) credited(c Command) Command {
	t := d.TrialOf(c.Owner())
	if c.EndTrial == nil || t == nil {
		return c
	}
	c.By = t.By
	if c.Note != nil {
		note := *c.Note
		note.From, note.Comment, note.Owner = t.From, t.Comment, t.Owner
		c.Note = &note
	}
	return c
}

// Kept returns the configuration that a command makes by keeping a trial. It returns false for any other command.
func (d Desired) Kept(c Command) (config.Config, bool) {
	t := d.TrialOf(c.Owner())
	if c.EndTrial == nil || !c.EndTrial.Keep || t == nil {
		return config.Config{}, false
	}
	cfg, err := t.On(d.Snapshot.Config)
	return cfg, err == nil
}
