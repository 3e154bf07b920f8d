package fsm

import (
	"fmt"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diff"
)

// Note is what the leader adds to a change for the history.
type Note struct {
	From    string `json:"from,omitempty"`    // the address that the caller had
	Comment string `json:"comment,omitempty"` // the caller's own words
	Owner   string `json:"owner,omitempty"`   // whose objects change; empty: the platform's
	// Keep is how many records the history may have afterwards; 0: it is deleted. The leader counts
	// them, since the limits are about the time and the memory that they take.
	Keep int `json:"keep"`
	// Size is about how many bytes the record takes.
	Size int `json:"size,omitempty"`
	// Fine says that the record gets a fine patch: see diff.NewFinePatch. All members must be able to read that.
	Fine bool `json:"fine,omitempty"`
	// Merge has the earlier records that become one, before Keep applies. All members must be able to read that.
	Merge []Merge `json:"merge,omitempty"`
}

// Record is one change of the configuration, or of what operators have set for servers.
type Record struct {
	Version  uint64    `json:"version"`  // The configuration has this version after the change.
	Revision uint64    `json:"revision"` // State.Desired has this revision after the change.
	At       time.Time `json:"at"`
	By       string    `json:"by,omitempty"`
	From     string    `json:"from,omitempty"`
	Comment  string    `json:"comment,omitempty"`
	Owner    string    `json:"owner,omitempty"`
	Size     int       `json:"size,omitempty"`
	// Undo makes the configuration before the change from the one after it; nil: the configuration
	// did not change.
	Undo    *diff.Patch     `json:"undo,omitempty"`
	Servers *OperateServers `json:"servers,omitempty"`
	// Merged, if not nil, says that the record stands for several changes. Then it has no caller and no owner.
	Merged *Merged `json:"merged,omitempty"`
}

// record adds a change to the history of next, the state after the change. Once there is a history,
// each change belongs to it: without one of them, the earlier configurations could not be made from
// the present one.
func (s State) record(next State, c Command, at time.Time) State {
	if next.Revision == s.Revision || c.Note == nil && len(s.History) == 0 {
		return next
	}
	r := Record{Version: next.Snapshot.Version, Revision: next.Revision, At: at, By: c.By}
	if c.OperateServers != nil {
		o := c.OperateServers
		r.Servers = &OperateServers{Servers: slices.Clone(o.Servers), State: copyOf(o.State), Weight: copyOf(o.Weight), ResetWeight: o.ResetWeight}
	}
	if next.Snapshot.Version != s.Snapshot.Version {
		newPatch := diff.NewPatch
		if c.Note != nil && c.Note.Fine {
			newPatch = diff.NewFinePatch
		}
		r.Undo = new(newPatch(next.Snapshot.Config, s.Snapshot.Config))
	} else if r.Servers == nil {
		return next // The history does not show other changes, such as those of shared keys.
	}
	keep := len(s.History) + 1
	if n := c.Note; n != nil {
		r.From, r.Comment, r.Owner, r.Size, keep = n.From, n.Comment, n.Owner, n.Size, n.Keep
		s.History = withMerges(s.History, n.Merge)
	}
	all := append(s.History[:len(s.History):len(s.History)], r)
	next.History = all[len(all)-min(max(keep, 0), len(all)):]
	if len(next.History) == 0 {
		next.History = nil
	}
	return next
}

func copyOf[T any](p *T) *T {
	if p == nil {
		return nil
	}
	return new(*p)
}

// Oldest returns the version of the oldest configuration that Config can give.
// The history may have a gap before it: a node that has just started runs a newer version than its log has given it
// so far, and a recovery keeps that state. The patches before a gap do not fit the configurations after it.
func (s State) Oldest() uint64 {
	version := s.Snapshot.Version
	for i := len(s.History) - 1; i >= 0 && s.History[i].Version == version; i-- {
		version -= s.History[i].Versions()
	}
	return version
}

// Config returns the configuration that a version had. The history must go back so far.
func (s State) Config(version uint64) (config.Snapshot, error) {
	switch oldest := s.Oldest(); {
	case version < oldest && len(s.History) > 0 && s.History[0].Version < oldest:
		return config.Snapshot{}, fmt.Errorf("version %d cannot be restored, since this node's history has a gap before version %d: if the node has just started, try again or ask another node", version, oldest)
	case version < oldest || version > s.Snapshot.Version:
		return config.Snapshot{}, fmt.Errorf("there is no version %d: the history has the versions %d to %d", version, oldest, s.Snapshot.Version)
	}
	var undos []diff.Patch
	now := s.Snapshot.Version
	for i := len(s.History) - 1; now > version; i-- {
		if r := s.History[i]; r.Undo != nil {
			undos = append(undos, *r.Undo)
			now -= r.Versions()
		}
	}
	if now < version {
		return config.Snapshot{}, fmt.Errorf("version %d is no longer in the history, to make room for the versions of other owners: "+
			`"pharos history" lists those that are`, version)
	}
	rewind := diff.NewRewind(s.Snapshot.Config)
	if err := rewind.Skip(undos); err != nil {
		return config.Snapshot{}, fmt.Errorf("make version %d from the history: %w", version, err)
	}
	return config.Snapshot{Version: version, Config: rewind.Config()}, nil
}
