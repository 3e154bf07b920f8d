package fsm

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
)

// Row is the database row of one server.
type Row struct {
	Weight int      `json:"weight,omitempty"` // 1 to 256; 0 means 1, which most have
	Backup bool     `json:"backup,omitempty"`
	State  RowState `json:"state,omitempty"`
}

// RowState is the health_status of a row.
type RowState string

// The states.
const (
	RowHealthy   RowState = ""
	RowDraining  RowState = "draining"
	RowUnhealthy RowState = "unhealthy"
)

// Rows are the rows of one config.Pool.Source, which all nodes use.
type Rows struct {
	Servers map[string]Row `json:"servers"` // by address with port
	Changed time.Time      `json:"changed"`
	Version uint64         `json:"version"` // counts the changes of this source
}

// RowChange is a change of Rows.
type RowChange struct {
	Set  map[string]Row `json:"set,omitempty"`
	Gone []string       `json:"gone,omitempty"`
}

// Follow says whether the leader can read the registry's database, and what is wrong there.
type Follow struct {
	Read    time.Time `json:"read,omitzero"`     // The database was last read at this time, accurate to a minute.
	Failure string    `json:"failure,omitempty"` // It says why reading has failed since then, or is empty.
	// Skipped names the first rows that cannot be used, each with the reason. Bad counts all such rows.
	Skipped []string `json:"skipped,omitempty"`
	Bad     int      `json:"bad,omitempty"`
	// Waiting has the changes that an operator has to accept, by source.
	Waiting map[string]Waiting `json:"waiting,omitempty"`
	// Tried has the nodes that have led and could not reach the database since it was last read.
	Tried []string `json:"tried,omitempty"`
	// Origins says where the rows were last found, by source.
	Origins map[string]Origin `json:"origins,omitempty"`
}

// Origin has the values that reveal a restored database. Restoring a dump creates the table again,
// and restoring the server's files lowers its transaction number.
type Origin struct {
	Table       uint32 `json:"table"`       // its OID
	Transaction uint64 `json:"transaction"` // all that have written the rows have lower numbers
}

// Continues reports whether o is the same table as an earlier one, at the same time or later.
func (o Origin) Continues(earlier Origin) bool {
	return o.Table == earlier.Table && o.Transaction >= earlier.Transaction
}

// Waiting is a change of Rows that is not carried out unasked: it removes too many servers, or comes
// from a backup.
type Waiting struct {
	ID     string    `json:"id"` // names the change, so that nobody accepts another one
	Since  time.Time `json:"since"`
	Change RowChange `json:"change"`
	// Restored says that the table does not continue the one that the servers are from.
	Restored bool `json:"restored,omitempty"`
}

// FollowRows has the changes that the leader has found in the registry's database.
type FollowRows struct {
	Sources map[string]RowsFound `json:"sources,omitempty"`
	Follow  *Follow              `json:"follow,omitempty"` // replaces State.Follow; nil: it stays
}

// RowsFound is the result of reading one source.
type RowsFound struct {
	Of     uint64    `json:"of,omitempty"` // the version that the change was made for; 0: there was none
	Change RowChange `json:"change,omitzero"`
	Forget bool      `json:"forget,omitempty"` // no pool has this source any more
}

// AcceptRows carries out a change that waits.
type AcceptRows struct {
	Source string `json:"source"`
	ID     string `json:"id"`
}

// ErrRowsChanged is the refusal of an AcceptRows for a change that does not wait (any more).
var ErrRowsChanged = fmt.Errorf("this change of servers is not waiting to be accepted")

// Apply returns the rows after a change. It does not change m.
func (c RowChange) Apply(m map[string]Row) map[string]Row {
	next := make(map[string]Row, len(m)+len(c.Set))
	maps.Copy(next, m)
	for _, a := range c.Gone {
		delete(next, a)
	}
	maps.Copy(next, c.Set)
	return next
}

func (s State) followRows(c FollowRows, at time.Time) (State, error) {
	rows := maps.Clone(s.Rows)
	for source, found := range c.Sources {
		was := rows[source]
		if was.Version != found.Of {
			return s, fmt.Errorf("%w: the rows of %s have version %d, and the change is based on version %d", ErrConflict, source, was.Version, found.Of)
		}
		if found.Forget {
			delete(rows, source)
			continue
		}
		if rows == nil {
			rows = map[string]Rows{}
		}
		rows[source] = was.after(found.Change, at)
	}
	if len(c.Sources) > 0 {
		s.Revision++
		if s.Rows = rows; len(rows) == 0 {
			s.Rows = nil
		}
	}
	if c.Follow != nil {
		s.Follow = c.Follow.own()
	}
	return s, nil
}

// own returns a copy that shares no memory with f; nil: it says nothing.
func (f Follow) own() *Follow {
	if f.Read.IsZero() && f.Failure == "" && f.Bad == 0 && len(f.Waiting) == 0 && len(f.Tried) == 0 {
		return nil
	}
	f.Read, f.Skipped, f.Tried = normal(f.Read), slices.Clone(f.Skipped), slices.Clone(f.Tried)
	waiting := maps.Clone(f.Waiting)
	for source, w := range waiting {
		w.Since, w.Change = normal(w.Since), RowChange{Set: maps.Clone(w.Change.Set), Gone: slices.Clone(w.Change.Gone)}
		waiting[source] = w
	}
	f.Waiting, f.Origins = waiting, maps.Clone(f.Origins)
	return &f
}

func (r Rows) after(c RowChange, at time.Time) Rows {
	return Rows{Servers: c.Apply(r.Servers), Changed: at, Version: r.Version + 1}
}

func (s State) acceptRows(c AcceptRows, at time.Time) (State, error) {
	if s.Follow == nil {
		return s, ErrRowsChanged
	}
	waiting, ok := s.Follow.Waiting[c.Source]
	if !ok || waiting.ID != c.ID {
		return s, fmt.Errorf("%w for %s with the id %s", ErrRowsChanged, c.Source, c.ID)
	}
	s.Rows = with(s.Rows, c.Source, s.Rows[c.Source].after(waiting.Change, at))
	follow := *s.Follow
	follow.Waiting = maps.Clone(follow.Waiting)
	delete(follow.Waiting, c.Source)
	s.Follow = &follow
	s.Revision++
	return s, nil
}

// Sources returns the sources of all pools that nodes run: those of the configuration, and of the
// trials.
func (d Desired) Sources() map[string]bool {
	all := map[string]bool{}
	note := func(p *config.Pool) {
		if source := p.Source(); source != "" {
			all[source] = true
		}
	}
	for i := range d.Snapshot.Config.Pools {
		note(&d.Snapshot.Config.Pools[i])
	}
	d.triedPools(note)
	return all
}
