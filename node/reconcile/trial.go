package reconcile

import (
	"log/slog"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diff"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// ownTrials is what a node knows of the trials: see fsm.Trial.
type ownTrials struct {
	self   string
	logger *slog.Logger

	of   fsm.Desired           // the newest state of the cluster, with or without trials
	ran  fsm.Desired           // the state of the cluster that the running one was made from
	last map[string]heardTrial // by owner
}

// heardTrial is the last trial that an owner has started.
type heardTrial struct {
	id    string
	until time.Time // by this node's monotonic clock; zero: the node takes no part in it, or not any more
}

// next returns when the first trial ends that this node takes part in; zero: there is none.
func (o *ownTrials) next() (first time.Time) {
	for _, t := range o.last {
		if !t.until.IsZero() && (first.IsZero() || t.until.Before(first)) {
			first = t.until
		}
	}
	return first
}

// over reports whether the node has to roll back a trial automatically.
func (o *ownTrials) over(now time.Time) bool {
	next := o.next()
	return !next.IsZero() && !now.Before(next)
}

// own returns what this node has to carry out of a state of the cluster. The result has only the trials that are
// in its configuration. began is when this process started.
func (o *ownTrials) own(d fsm.Desired, began, now time.Time) fsm.Desired {
	known := o.last
	o.of, o.last = d, map[string]heardTrial{}
	for owner, t := range known {
		o.last[owner] = heardTrial{id: t.id}
	}
	var here []*fsm.Trial
	for _, t := range d.Trials() {
		var until time.Time
		switch {
		case known[t.Owner].id == t.ID:
			until = known[t.Owner].until
		case t.Began.Before(began): // The configuration on trial may have ended the process before this one.
		case t.Canary == "" || t.Canary == o.self:
			// The clocks of the nodes are not compared: the time begins when the node hears of the trial.
			until = now.Add(t.Expires.Sub(t.Began))
		}
		if now.Before(until) {
			here = append(here, t)
		} else if !until.IsZero() {
			o.logger.Warn("the trial has timed out, so the node returns to the previous configuration", "version", d.Snapshot.Version, "by", t.By, "owner", t.Owner)
			until = time.Time{}
		}
		o.last[t.Owner] = heardTrial{t.ID, until}
	}
	tried, err := d.WithTrials(here...).Tried()
	if err != nil {
		o.logger.Error("could not build the trial configuration", "error", err)
		return d.WithTrials()
	}
	return tried
}

// agreed returns the state of the cluster for the running one, which own has returned. Other nodes and the next
// process of this node must not take a configuration on trial for that of the cluster.
func (o *ownTrials) agreed(running fsm.Desired) fsm.Desired {
	if running.Revision == o.of.Revision {
		o.ran = o.of.WithTrials()
	}
	switch {
	case len(running.Trials()) == 0:
		return running
	case running.Revision == o.of.Revision:
		return o.ran
	}
	return withStateOf(o.ran, o.of) // The newest version has failed here, or waits.
}

// withoutEnded returns the running state without the trials that a newer one has rolled back. It is for a node that
// cannot apply the newer one, and must not continue with a bad change because of that.
func (o *ownTrials) withoutEnded(running, newer fsm.Desired) fsm.Desired {
	var stay []*fsm.Trial
	for _, t := range running.Trials() {
		cfg := running.Snapshot.Config
		if now := newer.TrialOf(t.Owner); now != nil && now.ID == t.ID || diff.Equal(cfg.Part(t.Owner), newer.Snapshot.Config.Part(t.Owner)) {
			stay = append(stay, t)
			continue
		}
		running = withStateOf(running, o.ran)
		running.Snapshot = config.Snapshot{Version: o.ran.Snapshot.Version, Config: cfg.With(t.Owner, o.ran.Snapshot.Config.Part(t.Owner))}
	}
	return running.WithTrials(stay...)
}
