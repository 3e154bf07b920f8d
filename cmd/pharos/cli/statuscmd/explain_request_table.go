package statuscmd

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/views"
)

// pathLine is one line of an explanation. Nodes agree on it if their keys are equal, although figures that change all the
// time may differ.
type pathLine struct{ title, text, key string }

// table prints the result that the nodes have in common once, and then the differences of single nodes.
func (v requestPathView) table(w io.Writer) {
	type group struct {
		nodes []string
		lines []pathLine
	}
	sameKeys := func(a, b pathLine) bool { return a.title == b.title && a.key == b.key }
	var groups []*group
	for _, n := range v.Nodes {
		lines := n.lines()
		i := slices.IndexFunc(groups, func(g *group) bool { return slices.EqualFunc(g.lines, lines, sameKeys) })
		if i < 0 {
			i = len(groups)
			groups = append(groups, &group{lines: lines})
		}
		groups[i].nodes = append(groups[i].nodes, n.Node)
	}
	slices.SortStableFunc(groups, func(a, b *group) int { return cmp.Compare(len(b.nodes), len(a.nodes)) })
	for i, g := range groups {
		lines := g.lines
		if i == 0 {
			fmt.Fprintf(w, "%s:\n", strings.Join(g.nodes, ", "))
		} else {
			differs := func(title string) bool {
				of := func(all []pathLine) []pathLine {
					return slices.DeleteFunc(slices.Clone(all), func(l pathLine) bool { return l.title != title })
				}
				return !slices.EqualFunc(of(groups[0].lines), of(g.lines), sameKeys)
			}
			lines = slices.DeleteFunc(slices.Clone(lines), func(l pathLine) bool { return !differs(l.title) })
			fmt.Fprintf(w, "Differences on %s:\n", strings.Join(g.nodes, ", "))
			for _, l := range groups[0].lines {
				if !slices.ContainsFunc(g.lines, func(o pathLine) bool { return o.title == l.title }) && !slices.ContainsFunc(lines, func(o pathLine) bool { return o.title == l.title }) {
					lines = append(lines, pathLine{title: l.title, text: "-"})
				}
			}
		}
		before := ""
		for _, l := range lines {
			title := l.title
			if title == before {
				title = ""
			}
			before = l.title
			cli.Printf(w, "    %-8s\t%s\n", title, l.text) // a table, so that long lines are broken
		}
	}
	v.announcers(w)
	views.PrintUnasked(w, v.Unasked)
}

// announcers says which nodes such a request reaches at all.
func (v requestPathView) announcers(w io.Writer) {
	vip, by := "", []string{}
	for _, n := range v.Nodes {
		vip = cmp.Or(vip, n.VIP)
		if n.Announced {
			by = append(by, n.Node)
		}
	}
	switch {
	case vip == "":
	case len(by) == 0:
		fmt.Fprintf(w, "No node announces VIP %s now, so no client reaches it: \"pharos explain vip %s\" says why.\n", vip, vip)
	default:
		fmt.Fprintf(w, "VIP %s is announced by %s.\n", vip, strings.Join(by, ", "))
	}
}

// mostServers is how many servers are listed. A pool may have thousands.
const mostServers = 12

func (n *nodePathView) lines() (all []pathLine) {
	add := func(title, text string) { all = append(all, pathLine{title, text, text}) }
	if n.ApplyError != "" {
		add("outdated", "the newest configuration does not run here: "+n.ApplyError)
	}
	if n.Listener != "" {
		add("listener", fmt.Sprintf("%s (%s, %s)", n.Listener, n.Protocol, n.Address))
	}
	if len(n.Beside) > 0 {
		add("", "other listeners on this port: "+strings.Join(n.Beside, ", ")+"; select one with --to")
	}
	if n.Client != "" {
		add("client", n.Client)
	}
	for _, note := range n.Notes {
		add("note", note)
	}
	step := func(s stepLookView) {
		text := s.Step + ": " + s.Does
		if s.Note != "" {
			text += " (" + s.Note + ")"
		}
		add("step", text)
	}
	for _, s := range n.Steps {
		if !s.OfRoute {
			step(s)
		}
	}
	n.routeLines(add)
	for _, s := range n.Steps {
		if s.OfRoute {
			step(s)
		}
	}
	if n.Refusal != "" {
		add("answer", "none: "+n.Refusal)
	} else if n.Pool == "" && n.Status != 0 {
		add("answer", strings.Join(strings.Fields(fmt.Sprint(n.Status, " ", n.Location, " ", n.Reason)), " "))
	}
	if n.Pool == "" {
		return all
	}
	if n.Method != "" {
		add("sends", fmt.Sprintf("%s %s, host %s", n.Method, n.Target, n.Host))
	}
	var pools []string
	for _, p := range n.Pools {
		if text := p.Pool; p.Share < 1 {
			pools = append(pools, fmt.Sprintf("%s (%.3g %%)", text, 100*p.Share))
		} else {
			pools = append(pools, text)
		}
	}
	add("pool", strings.Join(pools, ", "))
	return append(all, n.serverLines()...)
}

func (n *nodePathView) routeLines(add func(title, text string)) {
	for _, r := range n.Routes {
		if r.Taken {
			add("route", r.Route+": selected")
		} else {
			add("route", r.Route+": no, "+r.Reason)
		}
	}
	if n.OtherRoutes > 0 {
		add("route", fmt.Sprintf("%d more are for other hosts, or too many to list", n.OtherRoutes))
	}
	if n.Route == "" && len(n.Routes)+int(n.OtherRoutes) > 0 {
		add("route", "no route matches")
	}
}

func (n *nodePathView) serverLines() (all []pathLine) {
	title := "server"
	if len(n.Pools) > 1 {
		title = "of " + n.Pool
	}
	servers := slices.Clone(n.Servers)
	slices.SortStableFunc(servers, func(a, b pathServerView) int { return cmp.Compare(b.Share, a.Share) })
	for i, s := range servers {
		if i == mostServers {
			return append(all, pathLine{title, fmt.Sprintf("and %d more", len(servers)-i), "more"})
		}
		text := fmt.Sprintf("%s (%s)", s.Name, s.Address)
		switch {
		case s.Name == n.Session:
			text += ", which has the client's session"
		case s.Share > .999:
			// it is certain
		case s.Share > 0:
			text += fmt.Sprintf(": %.0f %%", 100*s.Share)
		case s.Reason == "":
			text += ": not selected for this request"
		}
		if s.Reason != "" {
			text += ": it " + s.Reason
		}
		all = append(all, pathLine{title, text, fmt.Sprint(s.Name, s.Share > 0, s.Share > .999, s.Reason)})
	}
	if len(all) == 0 {
		add := "none: the pool has no servers"
		all = append(all, pathLine{title, add, add})
	}
	return all
}
