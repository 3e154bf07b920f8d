package fsm

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
)

// Activate makes a server the active one of a pool with balance active_passive. The names are
// those that the proxies use, so a server with a host name has its address in its name.
type Activate struct {
	Pool string `json:"pool"`
	// From is the server that was active when the choice was made, or empty if none was. If
	// another one is active now, the result is ErrConflict.
	From string `json:"from,omitempty"`
	To   string `json:"to"`
	// Trial means that the pool has this balance only in the configuration on trial.
	Trial bool `json:"trial,omitempty"`
}

func (s State) activate(c Activate) (State, error) {
	cfg := s.Snapshot.Config
	if c.Trial {
		tried, err := s.Tried()
		if err != nil {
			return s, err
		}
		cfg = tried.Snapshot.Config
	}
	switch present := s.Active[c.Pool]; {
	case c.To == "":
		return s, invalid("the request names no server")
	case !cfg.ActivePassive()[c.Pool]:
		return s, fmt.Errorf("%w: there is no pool %q with balance %s", ErrConflict, c.Pool, config.BalanceActivePassive)
	case present == c.To:
		return s, nil
	case present != c.From:
		return s, fmt.Errorf("%w: the active server of pool %q is %q, not %q", ErrConflict, c.Pool, present, c.From)
	}
	s.Active = with(s.Active, c.Pool, c.To)
	s.Revision++
	return s, nil
}

// activeIn returns the active servers of those pools that still need one in the next configuration, or in a trial.
// Without any, snapshots can have an older format again.
func (d Desired) activeIn(c config.Config) map[string]string {
	if len(d.Active) == 0 {
		return nil
	}
	active, pools, tried := maps.Clone(d.Active), c.ActivePassive(), map[string]bool{}
	d.triedPools(func(p *config.Pool) { tried[p.Name] = p.Balance == config.BalanceActivePassive })
	maps.DeleteFunc(active, func(pool, _ string) bool { return !pools[pool] && !tried[pool] })
	if len(active) == 0 {
		return nil
	}
	return active
}

// ActiveClaim says that the active servers are still those of a revision. A node without a leader asks the voters to confirm it.
type ActiveClaim struct {
	Revision uint64
	Digest   string   // the ActiveDigest of that revision
	Voters   []string // sorted; the quorums of other voters need not overlap with theirs
}

// ActiveDigest is the same for two states if they send the clients of all pools with balance active_passive to the same servers.
// Nodes of different releases compare it, so its input must stay the same.
func (d Desired) ActiveDigest() string {
	var lines []string
	add := func(c config.Config, canary string) {
		for i := range c.Pools {
			p := &c.Pools[i]
			if p.Balance != config.BalanceActivePassive {
				continue
			}
			active, address := d.Active[p.Name], ""
			for _, s := range p.AllServers() {
				if s.Name == active {
					address = string(s.Address)
				}
			}
			lines = append(lines, fmt.Sprintf("%q %q %q %q", p.Name, canary, active, address))
		}
	}
	add(d.Snapshot.Config, "")
	for _, t := range d.Trials() {
		if part, err := t.Part(d.Snapshot.Config); err == nil { // Otherwise, no node runs the trial.
			add(part, t.Canary)
		}
	}
	slices.Sort(lines)
	sum := sha256.Sum256([]byte(strings.Join(slices.Compact(lines), "\n")))
	return hex.EncodeToString(sum[:])
}
