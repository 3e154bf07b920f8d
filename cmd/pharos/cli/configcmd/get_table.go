package configcmd

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"io"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/pemtext"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/views"
)

// configTable prints the objects of one kind. If kind is empty, it prints those of all kinds.
func configTable(w io.Writer, kind string, snapshot config.Snapshot) {
	cfg := snapshot.Config
	if kind == "" {
		fmt.Fprintf(w, "version %d\n", snapshot.Version)
	}
	for _, section := range []struct {
		kind string
		rare bool // when all kinds are printed, this one is left out if there is no such object
		draw func(io.Writer, config.Config)
	}{
		{"vip", false, vipTable},
		{"neighbor", false, neighborTable},
		{"node", len(cfg.Nodes) == 0, nodeTable},
		{"certificate", len(cfg.Certificates) == 0, certificateTable},
		{"listener", false, listenerTable},
		{"route", !hasRoutes(cfg), routeTable},
		{"pool", false, poolTable},
		{"server", false, configuredServerTable},
		{"owner", len(cfg.Owners) == 0, ownerTable},
		{"kubernetes", len(cfg.Kubernetes) == 0, kubernetesTable},
	} {
		switch {
		case kind == "" && !section.rare:
			fmt.Fprintln(w)
			section.draw(w, cfg)
		case kind == section.kind:
			section.draw(w, cfg)
		}
	}
}

func hasRoutes(config config.Config) bool {
	for _, l := range config.Listeners {
		if len(l.Routes) > 0 {
			return true
		}
	}
	return false
}

// rowsOf returns a function that prints a row, with the owner as its last cell if any object has one.
func rowsOf(w io.Writer, cfg config.Config) func(owner string, cells ...any) {
	owned := cfg.HasOwned()
	return func(owner string, cells ...any) {
		if owned {
			cells = append(cells, owner)
		}
		cli.Row(w, cells...)
	}
}

func ownerTable(w io.Writer, config config.Config) {
	cli.Row(w, "OWNER", "SHARED LISTENERS", "HOSTS", "PORTS", "NETWORKS")
	for _, o := range config.Owners {
		var ports []string
		for _, p := range o.Ports {
			ports = append(ports, strings.TrimSuffix(fmt.Sprintf("%s:%d-%d", p.VIP, p.Port, p.To), "-0"))
		}
		cli.Row(w, o.Name, cli.List(o.Listeners), cli.List(o.Hosts), cli.List(ports), cli.List(o.Networks))
	}
}

func kubernetesTable(w io.Writer, cfg config.Config) {
	cli.Row(w, "KUBERNETES", "ADDRESSES", "MODE", "DEFAULT CLASS", "TARGETS", "KUBECONFIG", "OWNER")
	for _, k := range (config.Config{Kubernetes: cfg.Kubernetes}).Effective().Kubernetes {
		cli.Row(w, k.Name, cli.List(k.Addresses), k.Mode, cli.YesNo(k.DefaultClass), k.Targets, k.Kubeconfig, k.Owner())
	}
}

func vipTable(w io.Writer, cfg config.Config) {
	row := rowsOf(w, config.Config{VIPs: cfg.VIPs})
	row("OWNER", "VIP", "MODE", "ADDRESSES")
	for _, v := range cfg.VIPs {
		row(v.Owner, v.Name, v.Mode, cli.List(v.Addresses))
	}
}

func neighborTable(w io.Writer, config config.Config) {
	cli.Row(w, "NEIGHBOR", "ADDRESS", "ASN", "LOCAL ASN", "NODES")
	for _, n := range config.Neighbors {
		cli.Row(w, n.Name, n.Where(), views.ASNText(n.ASN), views.ASNText(n.LocalASN), cmp.Or(cli.List(n.Nodes), "all"))
	}
}

func nodeTable(w io.Writer, cfg config.Config) {
	cli.Row(w, "NODE", "ZONE", "WEIGHT", "ASN")
	for _, n := range cfg.Nodes {
		cli.Row(w, n.Name, n.Zone, n.EffectiveWeight(), views.ASNText(n.ASN))
	}
}

func certificateTable(w io.Writer, config config.Config) {
	row := rowsOf(w, config)
	row("OWNER", "CERTIFICATE", "FOR", "ENDS", "OCSP")
	for _, c := range config.Certificates {
		names, ends := "?", "?"
		if block := pemtext.First([]byte(c.Chain)); block != nil {
			if leaf, err := x509.ParseCertificate(block.Bytes); err == nil {
				names, ends = subjects(leaf), cli.Time(&leaf.NotAfter)
			}
		}
		if c.ACME != nil {
			names, ends = cli.List(c.ACME.Domains), "see \"pharos certificate list\""
		}
		if c.Files != nil {
			names, ends = c.Files.Chain+c.Files.Directory, "see \"pharos certificate list\""
		}
		row(c.Owner, c.Name, names, ends, cli.YesNo(len(c.OCSP) > 0))
	}
}

// subjects returns the first few names in a certificate.
func subjects(leaf *x509.Certificate) string {
	const most = 3
	names := leaf.DNSNames
	for _, a := range leaf.IPAddresses {
		names = append(names, a.String())
	}
	if len(names) > most {
		return fmt.Sprintf("%s and %d more", cli.List(names[:most]), len(names)-most)
	}
	return cli.List(names)
}

func listenerTable(w io.Writer, config config.Config) {
	row := rowsOf(w, config)
	row("OWNER", "LISTENER", "VIP", "PORT", "PROTOCOL", "POOL")
	for _, l := range config.Listeners {
		row(l.Owner, l.Name, l.VIP, l.Port, l.Protocol.Label(l.HTTP3), l.Pool)
	}
}

func routeTable(w io.Writer, config config.Config) {
	row := rowsOf(w, config)
	row("OWNER", "ROUTE", "HOSTS", "PATH", "OTHER CONDITIONS", "TO")
	for _, l := range config.Listeners {
		for _, r := range l.Routes {
			row(r.Owner, l.Name+"/"+r.Name, cli.List(r.Hosts), routePath(r), cli.List(otherConditions(r)), routeTarget(r))
		}
	}
}

func routePath(r config.Route) string {
	switch {
	case r.PathExact != "":
		return "= " + r.PathExact
	case r.PathRegex != "":
		return "~ " + r.PathRegex
	default:
		return r.Path
	}
}

// otherConditions returns the names of the conditions that have no column of their own.
func otherConditions(r config.Route) []string {
	var all []string
	for _, c := range []struct {
		what string
		n    int
	}{
		{"methods", len(r.Methods)},
		{"headers", len(r.Headers)},
		{"cookies", len(r.Cookies)},
		{"query", len(r.Query) + min(len(r.QueryRegex), 1)},
		{"raw", len(r.Raw)},
		{"when", len(r.When)},
		{"sources", len(r.Sources)},
	} {
		if c.n > 0 {
			all = append(all, c.what)
		}
	}
	return all
}

func routeTarget(r config.Route) string {
	switch {
	case r.Redirect != nil:
		return "redirect"
	case r.Respond != nil:
		return fmt.Sprintf("respond %d", r.Respond.Status)
	case len(r.Split) > 0:
		var shares []string
		for _, s := range r.Split {
			shares = append(shares, fmt.Sprintf("%s:%d", s.Pool, s.Weight))
		}
		return "pools " + strings.Join(shares, ", ")
	default:
		return "pool " + r.Pool
	}
}

func poolTable(w io.Writer, config config.Config) {
	row := rowsOf(w, config)
	row("OWNER", "POOL", "BALANCE", "CHECK", "SERVERS")
	for _, p := range config.Pools {
		row(p.Owner, p.Name, p.Balance, checkWords(p.HealthCheck), len(p.Servers))
	}
}

func configuredServerTable(w io.Writer, config config.Config) {
	columns := 4
	for range config.ZonedPools() {
		columns = 5
	}
	row := func(cells ...any) { cli.Row(w, cells[:columns]...) }
	row("SERVER", "ADDRESS", "WEIGHT", "BACKUP", "ZONE")
	for _, p := range config.Pools {
		for _, s := range p.Servers {
			weight := 1
			if s.Weight != nil {
				weight = *s.Weight
			}
			row(p.Name+"/"+s.Name, s.Address, weight, cli.YesNo(s.Backup), s.Zone)
		}
	}
}

// checkWords describes the health check of a pool in a table: what is asked, where, and how often.
func checkWords(h *config.HealthCheck) string {
	if h == nil {
		return "none"
	}
	words := h.Kind()
	if h.HTTP != "" {
		words += " " + h.HTTP
	}
	if h.Address.IsValid() {
		words += " at " + h.Address.String()
	}
	if h.Port != 0 {
		words += fmt.Sprintf(" on port %d", h.Port)
	}
	return fmt.Sprintf("%s every %s", words, h.Interval)
}
