package fsm

import (
	"fmt"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diff"
)

// ChangeConfig does the same as ApplyConfig, but has only what changes. The leader uses it
// for a large configuration, of which an ApplyConfig has several MB.
type ChangeConfig struct {
	// Of is the version that the Patch was made for. If the present version is another one, the
	// result is ErrConflict.
	Of    uint64     `json:"of"`
	Patch diff.Patch `json:"patch"`
	Seed  []byte     `json:"seed"` // see ApplyConfig
}

// largeConfig is the number of objects from which an ApplyConfig takes noticeably longer than a
// ChangeConfig.
const largeConfig = 500

// Change returns the ChangeConfig that does the same as an ApplyConfig in the state s. It returns
// false if that is not worth while, or if the ApplyConfig is based on another version.
func (s State) Change(c ApplyConfig) (*ChangeConfig, bool) {
	if c.Base != nil && *c.Base != s.Snapshot.Version || size(s.Snapshot.Config) < largeConfig {
		return nil, false
	}
	patch := diff.NewFinePatch(s.Snapshot.Config, c.Config)
	if size(config.Config(patch.Objects)) > size(c.Config)/4 {
		return nil, false
	}
	return &ChangeConfig{Of: s.Snapshot.Version, Patch: patch, Seed: c.Seed}, true
}

// size returns the number of objects in a configuration.
func size(c config.Config) int {
	n := len(c.VIPs) + len(c.Neighbors) + len(c.Certificates) + len(c.Listeners) + len(c.Pools)
	for _, l := range c.Listeners {
		n += len(l.Routes)
	}
	for _, p := range c.Pools {
		n += len(p.Servers)
	}
	return n
}

func (s State) changeConfig(c ChangeConfig, owner string, ordered bool, at time.Time) (State, error) {
	if c.Of != s.Snapshot.Version {
		return s, fmt.Errorf("%w: the change is based on version %d, and the current version is %d", ErrConflict, c.Of, s.Snapshot.Version)
	}
	config, err := c.Patch.Apply(s.Snapshot.Config)
	if err != nil {
		return s, invalid("%w", err)
	}
	return s.applyConfig(ApplyConfig{Config: config, Seed: c.Seed}, owner, ordered, at)
}
