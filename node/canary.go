package node

import (
	"time"

	"github.com/pharos-lb/pharos/cluster/fsm"
)

// ownTrial is what a node knows of a trial: see fsm.Trial. The zero value is none.
type ownTrial struct {
	id    string
	of    fsm.Desired // the newest state of the cluster, with or without a trial
	here  bool        // this node takes part
	until time.Time   // by this node's monotonic clock; zero: the trial is not here
}

// over reports whether the node has to go back to the cluster's configuration by itself.
func (t *ownTrial) over(now time.Time) bool { return t.here && !now.Before(t.until) }

// own returns what this node has to carry out of a state of the cluster. The result has a Trial only if
// its configuration is the one on trial.
func (r *reconciler) own(d fsm.Desired, now time.Time) fsm.Desired {
	t := d.Trial
	r.trial.of = d
	if t == nil {
		r.trial.here, r.trial.until = false, time.Time{}
		return d
	}
	if t.ID != r.trial.id {
		// If this process has started since, the configuration on trial may have ended the one before.
		takesPart := (t.Canary == "" || t.Canary == r.self.Name) && !t.Began.Before(r.began)
		r.trial.id, r.trial.here, r.trial.until = t.ID, takesPart, time.Time{}
		if takesPart {
			// The clocks of the nodes are not compared: the time begins when the node hears of the trial.
			r.trial.until = now.Add(t.Expires.Sub(t.Began))
		}
	}
	if r.trial.over(now) {
		r.logger.Warn("the trial has timed out, so the node returns to the previous configuration", "version", d.Snapshot.Version, "by", t.By)
		r.trial.here, r.trial.until = false, time.Time{}
	}
	if r.trial.here {
		tried, err := d.Tried()
		if err == nil {
			return tried
		}
		r.logger.Error("could not build the trial configuration", "error", err)
	}
	d.Trial = nil
	return d
}

// agreed returns the state of the cluster for a state that own has returned. Other nodes and the next
// process of this node must not take a configuration on trial for that of the cluster.
func (r *reconciler) agreed(d fsm.Desired) fsm.Desired {
	if d.Trial == nil {
		return d
	}
	of := r.trial.of
	of.Revision, of.Trial = d.Revision, nil
	return of
}
