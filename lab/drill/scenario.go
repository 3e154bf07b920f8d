package drill

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/lab/drill/oracle"
	"github.com/pharos-lb/pharos/lab/drill/service"
	"github.com/pharos-lb/pharos/lab/traffic"
)

// Scenario describes one drill: a fault, and how it is reverted.
type Scenario struct {
	Name    string
	Aliases []string // other names that Find accepts
	Summary string   // description in one line
	Story   string   // It says what the drill does and how it is judged, for "pharos drill describe".
	Kind    Kind
	Plan    Planner // chooses the nodes that get the fault; nil: the chosen one
	Picks   bool    // Plan chooses the node if the user has not, so repeated runs do not take turns
	Splits  bool    // Options.Split and OneWay apply
	Inject  string  // name of the step that injects the fault
	Revert  string  // name of the step that reverts it; empty: there is nothing to revert
	Abrupt  bool    // the node dies at once: see oracle.Step
	// Stays means that the router must keep all its next hops during the whole drill.
	Stays bool
	// Sudden is the time in which the fault must reach all nodes: see oracle.Step.
	Sudden time.Duration
	// Free means that the router may change its next hops or keep them. That is not judged.
	Free bool
	// Empties means that the router loses all next hops, and must get them all back.
	Empties bool
	// Alike means that the drill does the same where one node has the VIP. That node must
	// keep it.
	Alike bool
	// Rolls means that each step of the plan is injected and reverted before the next one.
	Rolls bool
	// Staged means that the drill needs servers with a known capacity: see Stager.
	Staged bool
	// Servers means that the drill breaks servers behind the nodes, not nodes.
	Servers bool
	// Sites means that the drill breaks a whole site: see AcrossSites.
	Sites bool
	// OneSite is the reason why the drill cannot run beside another site. It is empty if it can.
	OneSite string
	// Drifts means, together with Stays, that next hops may change after the fault was
	// reverted, as long as no client notices.
	Drifts bool
	// LosesQuorum means that the drill leaves no majority on purpose. The precondition for the
	// majority then does not refuse it.
	LosesQuorum bool
	// Passing means that the node comes back by itself once the router has dropped it.
	// Reverting the fault then changes nothing.
	Passing bool
	// Meanwhile and Afterwards are checks during and after the fault. They run only if the
	// environment is a Controller.
	Meanwhile, Afterwards Checks
	// Demands returns conditions that the record must meet, in addition to the limits.
	Demands func(p Plan) []oracle.Demand
	// Patience is the smallest timeout of the probes, for faults that delay an answer by more
	// than the usual timeout.
	Patience time.Duration
	// Holds is the number of connections that the client holds open, unless the user chooses one.
	Holds int
	// HTTP3 means that the drill always probes with HTTP/3.
	HTTP3 bool
	// Limits are the default limits, which the caller can change.
	Limits oracle.Limits
	// Segment describes the drill on an environment without a router. If it has no story, the drill
	// makes no sense there, and the environment refuses its Kind.
	Segment OnSegment
	// BeyondDetection is the time by which the gap may be longer than the router's detection
	// time. It sets the limit of the gap if the environment is a Detector.
	BeyondDetection time.Duration

	// bystander means that Stays is set only because the probed VIP need not move. The broken
	// nodes do stop serving, and may have other VIPs.
	bystander bool
}

// KeepsServing reports whether the broken nodes go on announcing all their VIPs.
func (s Scenario) KeepsServing() bool { return s.Stays && !s.bystander }

// converges is how long the router may take from the loss of a session to the change of its
// routes. FRR needs 70 ms.
const converges = 100 * time.Millisecond

// Scenarios returns all drills.
func Scenarios() []Scenario {
	return []Scenario{
		nodeKill(), drain(), nodeRestart(), listenerHang(), silentLoss(), nodeFreeze(),
		linkDown(), linkDownRouter(), uplinkLoss(), leafLoss(), bgpReset(), bfdCut(),
		leaderKill(), leaderCut(), quorumLoss(), controlCut(), partition(),
		certificateExpired(), diskFull(), diskFullEverywhere(),
		rollingRestart(), rollingUpgrade(), cpuStarve(), memoryPressure(), oomKill(), descriptorsExhausted(), clockJump(),
		packetLoss(), latency(), routerRestart(), arpConflict(), gossipCut(), leave(), migrate(),
		burst(), slowLoris(), connectionFlood(), largeBodies(),
		slowBodies(), slowReaders(), synFlood(), quicFlood(), http2Resets(), greedyClient(),
		backendKill(), backendFlap(), backendSlow(), backendErrors(), Cascade(), allDown(),
		siteLoss(), siteDrain(),
	}
}

// Find returns the drill with this name. If there is none, the error wraps ErrNoScenario and
// lists all names.
func Find(name string) (Scenario, error) {
	var names []string
	for _, s := range Scenarios() {
		if s.Name == name || slices.Contains(s.Aliases, name) {
			return s, nil
		}
		names = append(names, s.Name)
	}
	return Scenario{}, fmt.Errorf("%q: %w: the drills are %s", name, ErrNoScenario, strings.Join(names, ", "))
}

// nothingFails returns the limits for a fault that no client may notice.
func nothingFails() oracle.Limits {
	return oracle.Limits{MaxFailed: new(0), MaxReturnFailed: new(0), MaxCut: new(0)}
}

// limitsOfAPlannedChange returns the limits for a node that leaves in order and comes back.
func limitsOfAPlannedChange() oracle.Limits {
	return oracle.Limits{MaxFailed: new(0), MaxReturnFailed: new(0)}
}

// Fits returns an error if a drill's fault would not affect these probes.
func (s Scenario) Fits(p service.Probe, servers []string) error {
	switch {
	case s.Servers && len(servers) == 0:
		return fmt.Errorf("%w: %s needs a server in the configuration, and none gets %s: select another listener with --port", ErrNoFault, s.Name, p)
	case s.Kind == ServerErrors && p.Exchange != traffic.HTTP, s.Kind == ServerSlow && p.Exchange.Network() == "udp":
		return fmt.Errorf("%w: %s does not affect %s: select an HTTP listener with --port", ErrNoFault, s.Name, p)
	}
	return nil
}
