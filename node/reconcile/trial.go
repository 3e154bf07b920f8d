package reconcile

import (
	"log/slog"
	"time"

	"github.com/pharos-lb/pharos/cluster/fsm"
)

// ownTrial is what a node knows of a trial: see fsm.Trial.
type ownTrial struct {
	self   string
	logger *slog.Logger

	id    string
	of    fsm.Desired // the newest state of the cluster, with or without a trial
	here  bool        // this node takes part
	until time.Time   // by this node's monotonic clock; zero: the trial is not here
}

// over reports whether the node has to roll back to the cluster's configuration automatically.
func (o *ownTrial) over(now time.Time) bool { return o.here && !now.Before(o.until) }

// own returns what this node has to carry out of a state of the cluster. The result has a Trial only if
// its configuration is the one on trial. began is when this process started.
func (o *ownTrial) own(d fsm.Desired, began, now time.Time) fsm.Desired {
	t := d.Trial
	o.of = d
	if t == nil {
		o.here, o.until = false, time.Time{}
		return d
	}
	if t.ID != o.id {
		// If this process has started since, the configuration on trial may have ended the one before.
		takesPart := (t.Canary == "" || t.Canary == o.self) && !t.Began.Before(began)
		o.id, o.here, o.until = t.ID, takesPart, time.Time{}
		if takesPart {
			// The clocks of the nodes are not compared: the time begins when the node hears of the trial.
			o.until = now.Add(t.Expires.Sub(t.Began))
		}
	}
	if o.over(now) {
		o.logger.Warn("the trial has timed out, so the node returns to the previous configuration", "version", d.Snapshot.Version, "by", t.By)
		o.here, o.until = false, time.Time{}
	}
	if o.here {
		tried, err := d.Tried()
		if err == nil {
			return tried
		}
		o.logger.Error("could not build the trial configuration", "error", err)
	}
	d.Trial = nil
	return d
}

// agreed returns the state of the cluster for a state that own has returned. Other nodes and the next
// process of this node must not take a configuration on trial for that of the cluster.
func (o *ownTrial) agreed(d fsm.Desired) fsm.Desired {
	if d.Trial == nil {
		return d
	}
	of := o.of
	of.Revision, of.Trial = d.Revision, nil
	return of
}
