package pool

import (
	"slices"

	"github.com/pharos-lb/pharos/proxy/policy/balance"
	"github.com/pharos-lb/pharos/proxy/policy/health"
)

// ZoneUse says how a node uses a server of another zone. It is empty for all other servers, and for unusable ones.
type ZoneUse string

// The uses of a server in another zone.
const (
	Reserve  ZoneUse = "reserve"  // it gets only what the node's own zone refuses or has no room for
	Crossing ZoneUse = "crossing" // it gets a share of the node's new requests
)

// IsRemote reports whether a server is in another zone than a node. Without a zone, either of them is in all zones.
func IsRemote(nodeZone, serverZone string) bool {
	return nodeZone != "" && serverZone != "" && nodeZone != serverZone
}

// localize limits the choice of v to the node's zone, if enough of that is available. ramps has the slow-start factor of each member.
//
// A slow start only delays the return to the zone. If it could also cause the departure, new servers in a healthy zone would do that.
func (p *planner) localize(old, v *view, ramps []float64) {
	if v.zone == "" || v.active != nil {
		return
	}
	warmth := pickOut(ramps, v.choice.Active)
	health.Level(warmth)
	placed := make([]balance.Placed, len(v.members))
	for i, m := range v.members {
		placed[i].Remote = IsRemote(v.zone, m.Zone)
		if m.Backup == (v.choice.Tier == balance.Backup) && v.usabilities[i] != unknown {
			placed[i].Weight = m.Weight
		}
	}
	for k, i := range v.choice.Active {
		switch {
		case v.usabilities[i] != up:
		case old.crossing:
			placed[i].Available = warmth[k]
		default:
			placed[i].Available = 1
		}
	}
	v.choice = balance.Localize(v.choice, placed)
	v.crossing = slices.ContainsFunc(v.choice.Active, func(i int) bool { return placed[i].Remote })
	v.weakZone = v.crossing && v.choice.Tier == balance.Primary && slices.ContainsFunc(placed, func(s balance.Placed) bool { return !s.Remote && s.Weight > 0 })
	switch {
	case v.weakZone && !old.weakZone:
		p.log.Warn("too few servers of the node's zone are available: using all zones", "zone", v.zone)
	case old.crossing && len(v.choice.Remote) > 0:
		p.log.Info("pool is served by the node's zone again", "zone", v.zone)
	}
}

// pickOut returns the values at some indexes.
func pickOut(values []float64, at []int) []float64 {
	out := make([]float64, len(at))
	for k, i := range at {
		out[k] = values[i]
	}
	return out
}

// Spills reports whether new requests go to the servers in [Reserve], since each server of the node's zone is full or has
// refused its last connection. A pool without health checks leaves its zone only in this way.
func (p *Pool) Spills() bool { return p.view.Load().spills() }

func (v *view) spills() bool {
	return len(v.choice.Remote) > 0 && !slices.ContainsFunc(v.choice.Active, func(i int) bool {
		return v.members[i].refused.Load() == 0 && !v.members[i].Full()
	})
}

// localAttempts is how many servers of the node's zone a request tries before the first of another zone. One dead server
// thus sends nothing across, and a dead zone costs at most two connect timeouts.
const localAttempts = 2

// across is walk for a pool with servers in reserve. After localAttempts, other zones and the node's own take turns,
// so that neither can use up maxAttempts. It returns nil when only servers that have just refused a connection are left.
func (s *Selection) across() *Server {
	v := s.view
	away := s.tried > localAttempts && (s.tried-localAttempts)%2 == 1
	for range 2 {
		var next *Server
		if away {
			next = s.remote.next(s, v.remotePicker, v.choice.Remote)
		} else {
			next = s.local.next(s, v.picker, v.choice.Active)
		}
		if next != nil {
			if next.Full() && next != s.preferred {
				s.tried-- // It costs no time, and must not hide a server that has room.
			}
			return next
		}
		away = !away
	}
	return nil
}
