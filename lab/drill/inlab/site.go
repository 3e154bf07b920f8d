package inlab

import (
	"context"
	"fmt"
	"os/exec"
	"slices"

	"github.com/pharos-lb/pharos/lab/deploy"
	"github.com/pharos-lb/pharos/lab/drill"
	"github.com/pharos-lb/pharos/lab/fault"
	"github.com/pharos-lb/pharos/lab/topo"
)

// Cores implements InSite.
func (l *Lab) Cores() []string { return l.cores }

// siteOf returns the site of a machine, or else the name as it is.
func siteOf(lab Breakable, name string) string {
	for _, n := range lab.Nodes() {
		if n.Name == name && n.Site != "" {
			return n.Site
		}
	}
	return name
}

// chosenSite returns the site of the drill's target, or the first one. Its name is empty in a lab without sites.
func chosenSite(lab Breakable, target string) string {
	sites := lab.Sites()
	return sites[max(0, slices.Index(sites, siteOf(lab, target)))]
}

// sitesLab is the Environment of drills that break a whole site. Its router is the core, and its nodes are the sites.
type sitesLab struct{ *Lab }

func newSitesLab(m *machines) sitesLab {
	m.router, m.routers, m.cores, m.nodes = m.cores[0], m.cores, nil, m.lab.Sites()
	for address, machine := range m.names {
		m.names[address] = siteOf(m.lab, machine)
	}
	return sitesLab{&Lab{m}}
}

// SiteOf implements AcrossSites.
func (l sitesLab) SiteOf(name string) string { return siteOf(l.lab, name) }

// Fault implements Environment.
func (l sitesLab) Fault(kind drill.Kind, site string, _ ...string) (fault.Injector, error) {
	switch kind {
	case drill.SiteLoss:
		var routers fault.Several
		for _, r := range deploy.At(site, l.lab.NodesOf(topo.RoleRouter)) {
			routers = append(routers, fault.Loss{}.Script().Injector(l.shell(r.Name)))
		}
		return routers, nil
	case drill.SiteDrain:
		node := deploy.At(site, l.lab.NodesOf(topo.RoleNode))[0].Name
		return fault.WithCommands(
			func(ctx context.Context) *exec.Cmd {
				return l.Control(ctx, node, "drain", "--site", "--deadline", l.drain.String())
			},
			func(ctx context.Context) *exec.Cmd { return l.Control(ctx, node, "undrain", "--site") }), nil
	}
	return nil, fmt.Errorf("%w: %s of site %s", drill.ErrNoFault, kind, site)
}
