package drill

import (
	"fmt"
	"time"

	"github.com/pharos-lb/pharos/lab/drill/oracle"
)

// These are the faults of a whole site.
const (
	SiteLoss  Kind = "site-loss"  // the site's routers drop all packets; reverted by letting them through
	SiteDrain Kind = "site-drain" // the site is drained; reverted by undrain
)

// AcrossSites is an Environment as a core router sees it: its nodes are whole sites.
type AcrossSites interface {
	// SiteOf returns the site of a machine, or else the name as it is.
	SiteOf(name string) string
}

// InSite is an Environment that is one of several sites.
type InSite interface {
	Routed
	// Cores returns the routers that choose among the sites, for SenderOf. Without any, there is only one site.
	Cores() []string
}

func coresOf(env Environment) []string {
	if site, ok := env.(InSite); ok {
		return site.Cores()
	}
	return nil
}

// fitsSites returns an error if the drill needs several sites where there is one, or the reverse.
func (s Scenario) fitsSites(env Environment) error {
	_, across := env.(AcrossSites)
	_, remote := env.(Remote)
	switch {
	case s.Sites && remote:
		return fmt.Errorf("%w: %s needs a second site, and one cluster cannot tell whether another would take its traffic: use --target with --inject, --revert, and a --router that chooses among the sites", ErrNoFault, s.Name)
	case s.Sites && (!across || len(env.Nodes()) < 2):
		return fmt.Errorf("%w: %s needs a second site, and %s has none: use a lab with --topology two-sites, or with --target name each site with --peer", ErrNoFault, s.Name, env.Name())
	case s.OneSite != "" && len(coresOf(env)) > 0:
		return fmt.Errorf("%w: %s: %s has several sites, and %s: use a lab with one site", ErrNoFault, s.Name, env.Name(), s.OneSite)
	}
	return nil
}

// siteHeld is the default number of held connections. Without them, a report would not show what moving a site costs.
const siteHeld = 60

// siteLoss isolates a site, as a power failure does.
func siteLoss() Scenario {
	return Scenario{
		Name:    "site-loss",
		Summary: "a whole site goes dark without notice, and returns",
		Story: `Silently drops every packet at the routers of one site, which also isolates its nodes and servers from each other.
The core router's BFD session times out, and it sends all traffic to the other sites. After it has converged, the drill
lets packets through again. --node selects the site, by its name or by one of its machines.

Judged: the longest gap is at most 300 ms longer than the core router took to drop the site, and no new connection
fails while the site recovers. Its established connections break unless they stay idle until it is back. Its return
resets the connections that the router moves back to it: they count as cut, and --max-cut limits them.`,
		Kind: SiteLoss, Sites: true, Holds: siteHeld, Inject: "silence", Revert: "hear", Abrupt: true,
		Demands: func(Plan) []oracle.Demand { return []oracle.Demand{oracle.BeyondRouter{Limit: 300 * time.Millisecond}} },
		Limits:  oracle.Limits{MaxReturnFailed: new(0)},
	}
}

// siteDrain moves a site's traffic away and back, as for maintenance.
func siteDrain() Scenario {
	return Scenario{
		Name:    "site-drain",
		Summary: "a whole site is drained and then returned to service",
		Story: `Drains a site with "pharos drain --site": its routes become less preferred, and the core router sends all traffic to
the other sites. Then "pharos undrain --site" returns it to service. --node selects the site, by its name or by one of
its machines.

Judged: no new connection fails or takes more than 3 s, and the site carries connections again. The report counts those
that waited a second, because the site ignores SYNs while the routers switch. Sites share no connections, so an
established connection is reset if the router moves it to another site. It counts as cut instead of failed, but only if
the recorded route changes prove it; --max-cut limits them.`,
		Kind: SiteDrain, Sites: true, Holds: siteHeld, Inject: "drain", Revert: "undrain",
		Patience: 3 * time.Second, // The site ignores SYNs around the switch, and clients repeat them after a second.
		Demands:  func(Plan) []oracle.Demand { return []oracle.Demand{oracle.LateWithin{Limit: 3 * time.Second}} },
		Limits:   limitsOfAPlannedChange(),
	}
}
