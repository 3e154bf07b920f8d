package reconcile

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/incremental"
	"github.com/pharos-lb/pharos/cluster/config/nodeaddr"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/node/statefile"
	"github.com/pharos-lb/pharos/proxy"
)

// If a node cannot apply an owner's part of a configuration, it runs the rest with a substitute for that part. So one
// owner never blocks the changes of others.

// substitute says what runs in place of an owner's part. The node tries them in this order.
type substitute int

const (
	lastWorking      substitute = iota + 1
	withoutListeners            // the part without the owner's own listeners, as after a restart that finds their port in use
	nothing
)

func (s substitute) String() string {
	return [...]string{lastWorking: "the previous ones stay in effect", withoutListeners: "its own listeners are closed", nothing: "none is served"}[s]
}

// Substitutes has what runs in place of the parts of some owners, by owner. Each has only the part as its configuration,
// and the servers' states and rows of its pools.
type Substitutes map[string]fsm.Desired

// ownerParts is the state of the owners whose parts do not run.
type ownerParts struct {
	// substitutes outlast a drain, in which no port can fail, and a restart.
	substitutes Substitutes
	save        func(Substitutes)
	failures    map[string]error // by owner. A View shares it, so it is replaced and never changed.
	wanted      config.Config    // the configuration without substitutes
	// unbound has the temporary listeners for ACME challenges that are left out. Any owner's order can ask for one.
	unbound   []*proxy.BindError
	retryAt   time.Time
	ports     servicePorts
	validator incremental.Validator
}

// whole returns the state without substitutes for the one that runs. Other nodes and the next process must get that one.
func (o *ownerParts) whole(running fsm.Desired) fsm.Desired {
	if len(o.failures) > 0 {
		running.Snapshot.Config = o.wanted
	}
	return running
}

func (o *ownerParts) due(now time.Time) bool {
	return len(o.failures)+len(o.unbound) > 0 && !now.Before(o.retryAt) || o.ports.due(now)
}

// serveParts is like serve, but replaces the parts of the owners that make it fail. It returns the state that runs.
func (r *Reconciler) serveParts(ctx context.Context, desired fsm.Desired) (fsm.Desired, error) {
	o := &r.parts
	o.ports.follow(desired.Snapshot.Config, time.Now())
	if o.unbound = nil; len(desired.Snapshot.Config.Owners)+len(o.substitutes)+len(o.failures) == 0 {
		return desired, r.serve(ctx, desired)
	}
	o.retryAt, r.names.Wanted = time.Now().Add(retryInterval), nil
	mixed, translated := desired, r.translated
	used, causes, substitutes := map[string]substitute{}, map[string]error{}, Substitutes{}
	for err := r.serve(ctx, mixed); err != nil; err = r.serve(ctx, mixed) {
		if o.ports.leaveOut(err, mixed.Snapshot.Config, time.Now()) {
			continue
		}
		r.translated = translated // Otherwise the proxy would rebuild what continues to run.
		if bind, is := errors.AsType[*proxy.BindError](err); is && mixed.Snapshot.Config.Index().Listener(bind.Listener) == nil {
			o.unbound = append(o.unbound, bind)
			continue
		}
		owner, cause := r.culprit(mixed, err)
		if owner == config.Platform || used[owner] == nothing {
			return desired, err
		}
		wanted := partOf(desired, owner)
		if used[owner] == 0 {
			causes[owner] = cause
			if _, onNode := errors.AsType[*nodeaddr.Error](cause); !onNode { // Otherwise its resolver would be asked.
				r.names.Wanted = append(r.names.Wanted, wanted.Snapshot.Config.Pools...)
			}
		}
		substitutes[owner], used[owner] = r.nextSubstitute(used[owner], owner, wanted, mixed.Snapshot.Config)
		mixed = withPart(mixed, owner, substitutes[owner])
		if r.running != nil {
			mixed.Snapshot.Config = mixed.Snapshot.Config.Sharing(r.running.Snapshot.Config)
		}
	}
	for owner, err := range causes {
		before := o.failures[owner]
		if before != nil && errors.Unwrap(before).Error() == err.Error() && used[owner] == lastWorking {
			causes[owner] = before // It tells best what the substitute is.
			continue
		}
		causes[owner] = fmt.Errorf("%s: its newest objects cannot be applied, so %s: %w", config.OwnerName(owner), used[owner], err)
		r.logger.Error("an owner's part of the configuration could not be applied", "owner", owner, "version", desired.Snapshot.Version, "error", err)
	}
	o.failures, o.wanted = causes, desired.Snapshot.Config
	if !r.drained && len(substitutes)+len(o.substitutes) > 0 && !reflect.DeepEqual(substitutes, o.substitutes) {
		o.substitutes = substitutes
		o.save(substitutes)
	}
	return mixed, nil
}

// culprit returns the owner because of which a state was refused with an error, and a cause that concerns only that owner.
func (r *Reconciler) culprit(d fsm.Desired, err error) (owner string, cause error) {
	c := d.Snapshot.Config
	if bind, is := errors.AsType[*proxy.BindError](err); is {
		return c.Index().OwnerOf("listener", bind.Listener), err
	}
	if refused, is := errors.AsType[*nodeaddr.Error](err); is {
		return refused.Owner, err
	}
	alone := d
	alone.Snapshot.Config = config.Config{}
	if _, err := plan.Translate(alone, r.secrets); err != nil {
		return config.Platform, err // The node cannot even open the shared keys.
	}
	// Owners have no files, so all else that depends on the node is whether it can decrypt and load their secrets.
	for _, grant := range c.Owners {
		part := c.Part(grant.Name)
		if r.running != nil && r.parts.failures[grant.Name] == nil && reflect.DeepEqual(part, r.running.Snapshot.Config.Part(grant.Name)) {
			continue
		}
		alone.Snapshot.Config = config.Config{Owners: c.Owners}.With(grant.Name, config.Config{Certificates: part.Certificates, Pools: part.Pools})
		pc, err := plan.Translate(alone, r.secrets)
		if err == nil {
			_, err = r.secrets.OpenConfig(config.Config{Listeners: part.Listeners})
		}
		if refusals := pc.FieldErrors(); err == nil && len(refusals) > 0 {
			err = refusals[0]
		}
		if err != nil {
			return grant.Name, err
		}
	}
	return config.Platform, err
}

// nextSubstitute returns the substitute for an owner's part in c, after another one has failed.
func (r *Reconciler) nextSubstitute(failed substitute, owner string, wanted fsm.Desired, c config.Config) (fsm.Desired, substitute) {
	last, known := r.parts.substitutes[owner]
	if !known && r.running != nil {
		last, known = partOf(*r.running, owner), true
	}
	switch {
	// Since it last worked, its grant may have shrunk, and another owner may have taken its names.
	case failed < lastWorking && known && len(r.parts.validator.Validate(c.With(owner, last.Snapshot.Config), nil)) == 0:
		return last, lastWorking
	case failed < withoutListeners:
		part := &wanted.Snapshot.Config
		part.Listeners = slices.DeleteFunc(part.Listeners, func(l config.Listener) bool { return !l.Extends() })
		return wanted, withoutListeners
	}
	return fsm.Desired{}, nothing
}

// partOf returns an owner's part of a state, as in Substitutes.
func partOf(d fsm.Desired, owner string) fsm.Desired {
	part := fsm.Desired{Snapshot: config.Snapshot{Config: d.Snapshot.Config.Part(owner)}, Servers: map[string]fsm.Server{}, Rows: map[string]fsm.Rows{}}
	pools := map[string]bool{}
	for _, p := range part.Snapshot.Config.Pools {
		pools[p.Name] = true
		if rows, known := d.Rows[p.Source()]; known {
			part.Rows[p.Source()] = rows
		}
		if len(p.Services) > 0 {
			part.Endpoints = d.Endpoints
		}
	}
	for name, s := range d.Servers {
		if pool, _, _ := strings.Cut(name, "/"); pools[pool] {
			part.Servers[name] = s
		}
	}
	return part
}

// withPart returns a state with a substitute. What operators have set since then holds for it too.
func withPart(d fsm.Desired, owner string, part fsm.Desired) fsm.Desired {
	merged := withStateOf(part, d)
	d.Snapshot.Config, d.Servers, d.Rows = d.Snapshot.Config.With(owner, part.Snapshot.Config), merged.Servers, merged.Rows
	d.Endpoints = merged.Endpoints
	return d
}

// warnings returns the failures, sorted by owner.
func (o *ownerParts) warnings() (all []string) {
	for _, owner := range slices.Sorted(maps.Keys(o.failures)) {
		all = append(all, o.failures[owner].Error())
	}
	all = append(all, slices.Sorted(maps.Values(PortWarnings(o.ports.unbound)))...)
	for _, err := range o.unbound {
		all = append(all, "ACME challenges cannot be answered: "+err.Error())
	}
	return all
}

// substitutesFile has the Substitutes for the next start, since the configuration on disk is the cluster's.
const substitutesFile = "substitutes.json"

// LoadSubstitutes reads what SaveSubstitutes has written. It logs errors, and then returns none.
func LoadSubstitutes(dir string, logger *slog.Logger) (s Substitutes) {
	if err := statefile.Read(filepath.Join(dir, substitutesFile), &s); err != nil {
		logger.Warn("the last working objects of owners cannot be read", "file", filepath.Join(dir, substitutesFile), "error", err)
		return nil
	}
	return s
}

// SaveSubstitutes replaces the file as a whole. Without substitutes there is none.
func SaveSubstitutes(dir string, s Substitutes, logger *slog.Logger) {
	if err := statefile.Write(filepath.Join(dir, substitutesFile), s, len(s) == 0); err != nil {
		logger.Warn("could not save the last working objects of owners: after a restart, their own listeners may stay closed", "error", err)
	}
}
