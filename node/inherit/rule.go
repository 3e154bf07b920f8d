package inherit

import (
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy/policy/route"
	"github.com/pharos-lb/pharos/proxy/step"
)

// Rule returns the conditions of a route.
func Rule(r *config.Route) route.Rule {
	m := route.Rule{
		Hosts: r.Hosts, HostRegex: r.HostRegex, Methods: r.Methods, Sources: r.Sources,
		Headers: conditions(r.Headers), Cookies: conditions(r.Cookies), Query: conditions(r.Query), QueryRegex: r.QueryRegex,
	}
	switch {
	case r.PathExact != "":
		m.Path, m.PathKind = r.PathExact, route.Exact
	case r.PathRegex != "":
		m.Path, m.PathKind = r.PathRegex, route.Regex
	case r.Path != "":
		m.Path, m.PathKind = r.Path, route.Prefix
	}
	for _, raw := range r.Raw {
		m.Raw = append(m.Raw, route.Raw(raw))
	}
	for _, w := range r.When {
		m.When = append(m.When, route.When{
			Text: step.NewTemplate(w.Text), Equals: step.NewTemplate(w.Equals), Regex: w.Regex, Percent: w.Percent,
			Pool: w.Pool, Servers: max(w.Servers, 1), Not: w.Not,
		})
	}
	return m
}

func conditions(all []config.Condition) []route.Field {
	var out []route.Field
	for _, c := range all {
		out = append(out, route.Field{Name: c.Name, Value: c.Value, Regex: c.Regex, Absent: c.Absent, Compare: route.Compare(c.Compare)})
	}
	return out
}
