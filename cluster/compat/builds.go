package compat

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/config/vocab"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/cluster/pulse"
)

// Heartbeat is what gossip says about a member's build.
type Heartbeat struct {
	Name  string
	Alive bool
	Build uint64 // its OwnBuild; 0 if it sends none, which every build since the previous release does
}

// Cluster is the part of the replicated store that Builds uses.
type Cluster interface {
	State() fsm.State
	Leader() (name, address string)
	Voters() []string
}

// Config is the configuration of Builds. All fields are required.
type Config struct {
	Self    string // this node's name
	Dir     string // the data directory
	Cluster Cluster
	// Members returns the names of the members.
	Members func(fsm.State) []string
	// Heartbeats must leave out members whose metadata is missing or unreadable, or they would seem too old.
	Heartbeats func() []Heartbeat
	// Ask returns the lines of a member's vocabulary.
	Ask    func(ctx context.Context, member string) ([]string, error)
	Logger *slog.Logger
}

// Builds tracks what the build of each member can read in the cluster's log. Heartbeats carry a fingerprint of this
// vocabulary, and the node asks only once what a fingerprint stands for. For a member that is down, its last answer
// counts, since it will come back and read the log. A member that was never heard counts as the previous release.
type Builds struct {
	cfg  Config
	file buildsFile

	mu sync.Mutex
	saved
	unsaved  bool
	failures map[string]string // by member, why it could not be asked
	// tooOld has the members that were last heard with a build older than the previous release. It is not saved, since
	// they may be upgraded while this node is down. The exception is a member that last ran WithoutLeases.
	tooOld map[string]bool
	// registered has what each node has listed in its last registration. It is nil for this build. Heartbeats must not
	// replace it, since they may still be those of the node's earlier process.
	registered map[string]vocab.Vocabulary
}

// New loads what an earlier process has learned. It starts nothing.
func New(c Config) *Builds {
	b := &Builds{cfg: c, file: buildsIn(c.Dir), failures: map[string]string{}, tooOld: map[string]bool{}, registered: map[string]vocab.Vocabulary{}}
	var err error
	if b.saved, err = b.file.load(); err != nil {
		// Until the members have answered, this node may refuse a change that they could read.
		c.Logger.Warn("could not load the list of features that the members support, asking them again", "error", err)
	}
	for member, build := range b.ran {
		b.tooOld[member] = build == WithoutLeases && member != c.Self
	}
	return b
}

// pollEvery is how often the heartbeats are checked in the background. The fingerprint of a member must be known
// before the member goes down.
const pollEvery = time.Second

// Run follows the heartbeats until ctx ends.
func (b *Builds) Run(ctx context.Context) {
	for {
		b.refresh(ctx)
		select {
		case <-pulse.After(pollEvery):
		case <-ctx.Done():
			b.refresh(ctx) // A member that has just joined may be down when this node starts again.
			return
		}
	}
}

// refresh reads the fingerprints in the latest heartbeats, and asks the members for those that are unknown.
func (b *Builds) refresh(ctx context.Context) {
	for _, m := range b.cfg.Heartbeats() {
		// A member can go down between its first heartbeat and the next poll.
		if m.Name == b.cfg.Self || !m.Alive && (m.Build != OwnBuild() || b.heard(m.Name)) {
			continue
		}
		b.mu.Lock()
		reads, known := b.vocabulary(m.Build)
		b.mu.Unlock()
		if known {
			b.note(m.Name, m.Build, reads)
			continue
		}
		lines, err := b.cfg.Ask(ctx, m.Name)
		if err == nil {
			reads, err = vocab.Parse(lines)
		}
		if err != nil {
			b.mu.Lock()
			b.failures[m.Name], b.ran[m.Name] = status.Convert(err).Message(), m.Build
			delete(b.tooOld, m.Name) // This may be its upgrade.
			b.mu.Unlock()
			continue
		}
		b.note(m.Name, reads.Fingerprint(), reads)
	}
	b.save()
}

// askSilent asks those of the members for their builds from which no heartbeats arrive, since only the gossip port may be
// closed. It returns those that have answered.
func (b *Builds) askSilent(ctx context.Context, members []string) (answered []string) {
	heartbeats := b.cfg.Heartbeats()
	var asking sync.WaitGroup
	var mu sync.Mutex
	for _, name := range members {
		alive := slices.ContainsFunc(heartbeats, func(m Heartbeat) bool { return m.Name == name && m.Alive })
		if _, same, _ := b.of(name); same || alive {
			continue
		}
		asking.Go(func() {
			lines, err := b.cfg.Ask(ctx, name)
			if err != nil || len(lines) == 0 {
				return // The member counts with the build that it ran last.
			}
			if reads, err := vocab.Parse(lines); err == nil {
				b.note(name, reads.Fingerprint(), reads)
				mu.Lock()
				defer mu.Unlock()
				answered = append(answered, name)
			}
		})
	}
	asking.Wait()
	b.save()
	return answered
}

// vocabulary returns what a fingerprint stands for. The caller holds mu.
func (b *Builds) vocabulary(build uint64) (reads vocab.Vocabulary, known bool) {
	switch {
	case build == 0:
		return nil, true
	case build == OwnBuild():
		return fsm.Understood(), true
	case build == previousBuild():
		return fsm.Previous(), true
	}
	reads, known = b.reads[build]
	return reads, known
}

// note records the build that a member runs now.
func (b *Builds) note(member string, build uint64, reads vocab.Vocabulary) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.failures, member)
	if before, heard := b.ran[member]; !heard || before != build {
		b.ran[member], b.unsaved = build, true
	}
	if _, known := b.vocabulary(build); !known {
		b.reads[build], b.unsaved = reads, true
	}
	old := build != OwnBuild() && predates(reads)
	if old && !b.tooOld[member] {
		b.cfg.Logger.Error("a member's build is too old", "member", member, "error", tooOld(member))
	}
	b.tooOld[member] = old
}

func (b *Builds) save() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.unsaved {
		return
	}
	b.unsaved = false
	maps.DeleteFunc(b.reads, func(build uint64, _ vocab.Vocabulary) bool {
		return !slices.Contains(slices.Collect(maps.Values(b.ran)), build)
	})
	if err := b.file.save(b.saved); err != nil {
		b.cfg.Logger.Warn("could not save the list of features that the members support", "error", err)
	}
}

// of returns what a member can read. same says that the member can read all that this build can; reads is nil then.
// A member that is too old counts as the previous release, which it must become.
func (b *Builds) of(member string) (reads vocab.Vocabulary, same bool, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	build := b.ran[member]
	if member == b.cfg.Self || build == OwnBuild() {
		return nil, true, nil
	}
	switch reads, known := b.vocabulary(build); {
	case !known:
		return nil, false, errors.New(cmp.Or(b.failures[member], "the node has not answered yet"))
	case predates(reads):
		return fsm.Previous(), false, nil
	default:
		return reads, false, nil
	}
}

// heard reports whether a member has ever said which build it runs.
func (b *Builds) heard(member string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	_, ok := b.ran[member]
	return ok
}

// tooOldAmong returns those of some members that are older than the previous release.
func (b *Builds) tooOldAmong(members []string) []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(members), func(name string) bool { return !b.tooOld[name] })
}
