package route

import "time"

// Round is the time between two calls of [Mesh.Step]. Silence is counted in rounds and not by the clock, so the time in
// which this process did not run counts against nobody.
const Round = 100 * time.Millisecond

const (
	deadAfter  = 5  // rounds without a sign of life
	vouchFor   = 2  // rounds for which a sign of life is passed on to other nodes, and for which they rely on it
	holdFor    = 2  // rounds from a node's first packet to its first reset; a node that has just started to announce has heard no beacon yet
	warnAfter  = 20 // rounds without an acknowledgement
	pauseAfter = 3 * Round
)

// signs is what one round has shown about a node.
type signs struct {
	acked   bool // It has answered a ping.
	heard   bool // It has sent a ping or a beacon, or answered a heartbeat.
	vouched bool // Another node hears it.
	refused bool // Its kernel has answered with ICMP "port unreachable".
	wanted  bool // A client's packet was forwarded to it.
	listed  bool // Heartbeats count it as alive.
	gone    bool // see Peer.KernelSilent
	doubted bool // see Peer.KernelMissed
	company bool // Some node has answered, so this one is not isolated.
	paused  bool // The round began late, so this process may have missed signs.
}

// verdict decides whether another node is dead. The zero value is a node that was just heard.
type verdict struct {
	dead   bool // Clients whose packets come to this node are reset.
	killed bool // Its port is still closed after the silence. So even the clients that send nothing are reset.

	unacked int  // rounds since the last acknowledgement
	unheard int  // rounds since the last sign of life that this node has seen itself
	silent  int  // those of them in which this node could judge
	vouched int  // rounds for which another node's word still counts
	wanted  int  // rounds since the first packet that was forwarded in this silence
	refused bool // in this silence; after a burst, kernels send one ICMP error a second
	known   bool // It has answered a ping before.
}

// next returns the verdict after a round.
func (v verdict) next(s signs) verdict {
	if v.unacked++; s.acked {
		v.unacked, v.known = 0, true
	}
	if s.acked || s.heard {
		// A process is killed in the middle of a round, and its last heartbeat may be noticed in the next one.
		return verdict{unacked: v.unacked, known: v.known, refused: s.refused || v.refused && v.unacked == 1}
	}
	v.unheard++
	v.refused = v.refused || s.refused
	if v.vouched = max(v.vouched-1, 0); s.vouched {
		v.vouched = vouchFor
	}
	if v.wanted > 0 || s.wanted {
		v.wanted++
	}
	// The kernel of a killed process refuses the tunnel, but answers the probes. If these are lost too, a firewall is refusing.
	closed := v.refused && !s.doubted
	if v.silent++; s.paused || !s.company && !closed {
		v.silent = 0
	}
	// A frozen process is silent too, but its port is open and its kernel answers.
	ended := (closed || s.gone) && v.silent >= deadAfter && v.vouched == 0
	// If the tunnel has never worked, a firewall may be refusing it, and heartbeats reach each node only in turn.
	v.dead = ended && v.wanted >= holdFor && (v.known || !s.listed)
	// An earlier refusal may have come from the node's firewall while it was reloaded.
	v.killed = ended && closed && s.refused && v.known
	return v
}

// lately reports whether this node can vouch for the other.
func (v verdict) lately() bool { return v.unheard < vouchFor }
