package fsm

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diff"
)

// platformPart shares two listeners with the owners blog and shop. n tells its versions apart, and decides the order of the listeners.
func platformPart(n int) config.Config {
	c := configOf("web")
	c.Pools = pools(fmt.Sprintf("platform/s%d", n))
	c.Listeners = []config.Listener{{Name: "a", VIP: "web", Port: 80, Protocol: "http"}, {Name: "b", VIP: "web", Port: 81, Protocol: "http"}}
	if n%2 == 1 {
		slices.Reverse(c.Listeners)
	}
	c.Owners = []config.Owner{{Name: "blog", Listeners: []string{"a", "b"}}, {Name: "shop", Listeners: []string{"a", "b"}}}
	return c
}

// partOf returns the nth document of an owner or the platform. An owner's route on listener a is always the same.
func partOf(owner string, n int) config.Config {
	if owner == config.Platform {
		return platformPart(n)
	}
	return config.Config{Pools: pools(fmt.Sprintf("%s/s%d", owner, n)), Listeners: []config.Listener{
		{Name: "a", Routes: []config.Route{{Name: owner, Pool: owner}}},
		{Name: "b", Routes: []config.Route{{Name: owner, Pool: owner, Path: fmt.Sprint("/", n)}}},
	}}
}

// checked is a command that the leader has checked against all trials of s.
func checked(s State, c Command) Command {
	for _, t := range s.Trials() {
		c.CheckedTrials = append(c.CheckedTrials, t.ID)
	}
	return c
}

func changeBy(s State, owner string, part config.Config) Command {
	return checked(s, Command{At: noon, Note: &Note{Keep: 99, Owner: owner}, ApplyConfig: &ApplyConfig{Config: s.Snapshot.Config.With(owner, part), Seed: []byte("seed")}})
}

func trialBy(s State, owner string, part config.Config, lasts time.Duration) Command {
	return checked(s, Command{At: noon, By: "ann", BeginTrial: &BeginTrial{
		ID: "of " + owner, Owner: owner, Of: s.Snapshot.Version, Patch: TrialPatch(s.Snapshot.Config, owner, part), Seed: []byte(owner + "!"), For: lasts,
	}})
}

func endBy(owner string, keep bool) Command {
	return Command{At: noon, By: "bob", Note: &Note{Keep: 99}, EndTrial: &EndTrial{ID: "of " + owner, Owner: owner, Keep: keep}}
}

var everybody = []string{config.Platform, "blog", "shop"}

func shared(t testing.TB) State {
	s := New()
	for _, owner := range everybody {
		s = applied(t, s, changeBy(s, owner, partOf(owner, 0)))
	}
	return s
}

// The model has two numbers for each owner, and knows nothing of the others.
func TestTheTrialsOfOwnersAreIndependent(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		s, current, tried := shared(t), map[string]int{}, map[string]int{}
		for n := 1; n <= 25; n++ {
			owner := rapid.SampledFrom(everybody).Draw(rt, "owner")
			before, runs := s, tried[owner] > 0
			var r Result
			var want error
			switch action := rapid.SampledFrom([]string{"change", "try", "keep", "abort"}).Draw(rt, "action"); {
			case action == "change":
				if s, r = s.Apply(changeBy(s, owner, partOf(owner, n))); runs {
					want = ErrTrialRuns
				} else {
					current[owner] = n
				}
			case action == "try" && !runs:
				s, r = s.Apply(trialBy(s, owner, partOf(owner, n), time.Hour))
				tried[owner] = n
			case action != "try" && runs:
				if s, r = s.Apply(endBy(owner, action == "keep")); action == "keep" {
					current[owner] = tried[owner]
					if last := s.History[len(s.History)-1]; last.Owner != owner || last.By != "ann" || s.LastTrialOf(owner).Version != last.Version {
						rt.Fatalf("the history has %+v, and the trial ended with %+v", last, s.LastTrialOf(owner))
					}
					all, _ := before.Tried()
					if name := ServerName(partOf(owner, 0).Pools[0].Name, fmt.Sprint("s", tried[owner])); s.Servers[name] != all.Servers[name] || s.Servers[name].ID == "" {
						rt.Fatalf("server %s was tried as %+v, and is kept as %+v", name, all.Servers[name], s.Servers[name])
					}
				}
				delete(tried, owner)
			}
			if !errors.Is(r.Err(), want) {
				rt.Fatalf("got %v, want %v", r.Err(), want)
			}
			var wantCurrent, wantTried config.Config
			for _, o := range everybody {
				wantCurrent, wantTried = wantCurrent.With(o, partOf(o, current[o])), wantTried.With(o, partOf(o, max(tried[o], current[o])))
				if o != owner && s.LastTrialOf(o) != before.LastTrialOf(o) {
					rt.Fatalf("%q has changed the last trial of %q", owner, o)
				}
			}
			all, err := s.Tried()
			if err != nil || !diff.Equal(s.Snapshot.Config, wantCurrent) || !diff.Equal(all.Snapshot.Config, wantTried) {
				rt.Fatalf("%v; the configuration differs by %v, and the tried one by %v", err, diff.Changes(wantCurrent, s.Snapshot.Config), diff.Changes(wantTried, all.Snapshot.Config))
			}
		}
	})
}

func TestWhatTheTrialOfAnOwnerRefuses(t *testing.T) {
	s := shared(t)
	early, earlyTrial := changeBy(s, "blog", partOf("blog", 1)), trialBy(s, "blog", partOf("blog", 1), time.Hour)
	s = applied(t, s, trialBy(s, "shop", partOf("shop", 1), time.Hour))
	with := func(c Command, edit func(*Command)) Command { edit(&c); return c }
	ungranted := platformPart(0)
	ungranted.Owners = ungranted.Owners[:1]
	for name, test := range map[string]struct {
		command Command
		err     error
		detail  string
	}{
		"its own change":                 {changeBy(s, "shop", partOf("shop", 2)), ErrTrialRuns, `"pharos trial abort --owner shop"`},
		"a change checked before it":     {early, ErrConflict, "a trial of owner shop has just begun"},
		"a trial checked before it":      {earlyTrial, ErrConflict, "a trial of owner shop has just begun"},
		"the removal of its grant":       {changeBy(s, "", ungranted), ErrTrialRuns, "by the platform concerns the trial of owner shop"},
		"another's change of its part":   {with(changeBy(s, "shop", partOf("shop", 2)), func(c *Command) { c.Note.Owner = "blog" }), ErrTrialRuns, "by owner blog concerns the trial of owner shop"},
		"another owner that ends it":     {with(endBy("shop", true), func(c *Command) { c.EndTrial.Owner = "blog" }), ErrTrialOver, ""},
		"an end without its owner":       {with(endBy("shop", false), func(c *Command) { c.EndTrial.Owner = "" }), ErrTrialOver, ""},
		"another trial with the same id": {with(trialBy(s, "blog", partOf("blog", 1), time.Hour), func(c *Command) { c.BeginTrial.ID = "of shop" }), ErrInvalid, "another trial"},
		"a trial without a grant":        {trialBy(s, "mail", config.Config{}, time.Hour), ErrInvalid, "no grant"},
	} {
		if _, r := s.Apply(test.command); !errors.Is(r.Err(), test.err) || !strings.Contains(r.Detail, test.detail) {
			t.Errorf("%s: got %v, want %v with %q", name, r.Err(), test.err, test.detail)
		}
	}
}

func TestWhatATrialUsesOutlastsTheChangesOfOthers(t *testing.T) {
	s, part := shared(t), partOf("shop", 1)
	part.Pools[0].Balance = config.BalanceActivePassive
	part.Certificates = []config.Certificate{{Name: "shop", Key: "sealed:v1:T0xE"}}
	s = applied(t, s, trialBy(s, "shop", part, time.Hour), Command{At: noon, Activate: &Activate{Pool: "shop", To: "s1", Trial: true}})
	before := s
	s = applied(t, s, changeBy(s, "blog", partOf("blog", 1)), Command{At: noon, Reseal: &Reseal{Secrets: map[string]string{"sealed:v1:T0xE": "sealed:v1:TkVX"}}}, endBy("shop", true))
	if key := s.Snapshot.Config.Certificates[0].Key; s.Active["shop"] != "s1" || key != "sealed:v1:TkVX" {
		t.Errorf("the active servers are %v, and the key is %q", s.Active, string(key))
	}
	if key := before.TrialOf("shop").Patch.Objects.Certificates[0].Key; key != "sealed:v1:T0xE" {
		t.Errorf("an earlier state has changed: its key is %q", string(key))
	}
}

// Each trial expires at its own time. The snapshot has format 10, and must stay readable: never write it again.
func TestASnapshotWithTheTrialsOfOwners(t *testing.T) {
	s := shared(t)
	for owner, lasts := range map[string]time.Duration{"": time.Hour, "blog": time.Minute, "shop": time.Hour} {
		s = applied(t, s, trialBy(s, owner, partOf(owner, 1), lasts))
	}
	keep := endBy("", true)
	keep.At = noon.Add(time.Minute)
	s = applied(t, s, keep)
	if l := s.LastTrialOf("blog"); len(s.Trials()) != 1 || s.TrialOf("shop") == nil || l == nil || l.Kept || s.LastTrial.Version != 4 {
		t.Fatalf("the trials are %+v, and blog's ended with %+v", s.Trials(), l)
	}
	data, err := os.ReadFile("testdata/owner-trials")
	stored, errStored := DecodeSnapshot(bytes.NewReader(data))
	if err := errors.Join(err, errStored); err != nil {
		t.Fatal(err)
	}
	s.Granted = nil // The file does not have these times.
	if formatOf(s) != previousFormat || !bytes.Equal(snapshotOf(t, stored), snapshotOf(t, s)) {
		t.Errorf("got\n%s\nwant\n%s", snapshotOf(t, stored), snapshotOf(t, s))
	}
}
