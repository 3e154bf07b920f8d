package fsm

import "time"

// SitePhase is how far the drain of the whole site has come.
type SitePhase string

// The phases, in order.
const (
	SiteServing   SitePhase = ""          // there is no drain
	SiteFinishing SitePhase = "finishing" // the nodes ask clients to close their connections
	SiteDrained   SitePhase = "drained"   // the nodes announce the VIPs with a worse rank
)

// SiteDrain is the drain of the whole site, and the command that sets it. All nodes get a new phase at the same moment.
type SiteDrain struct {
	Phase SitePhase `json:"phase,omitempty" words:"finishing drained"`
	// Deadline is the longest time of SiteFinishing, over which the nodes spread the closing of idle connections.
	Deadline time.Duration `json:"deadline,omitempty"`
}

// drainSite never leads from SiteDrained to SiteFinishing, which would bring the traffic back.
func (s State) drainSite(c SiteDrain) (State, error) {
	switch was := s.SiteDrain.Phase; {
	case c.Phase != SiteServing && !takes("command.drain_site.phase", string(c.Phase)):
		return s, invalid("phase %q is unknown", c.Phase)
	case c.Phase == SiteDrained && was == SiteServing:
		return s, invalid("the site was undrained in the meantime")
	case c.Phase == was, c.Phase == SiteFinishing && was == SiteDrained:
		return s, nil
	}
	s.SiteDrain = c
	s.Revision++
	return s, nil
}
