package route

import (
	"bytes"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/proxy/policy/dfa"
)

// extent says for which of its hosts a rule lies inside a guarded one. A rule with several hosts stands for one rule for each.
type extent struct {
	all   bool
	hosts map[string]bool // Wildcards are without their asterisk.
}

// comparer compares rules by the requests that they match. The zero value is ready for one goroutine.
type comparer struct {
	// Among many pairs of regexes, one sample of each settles most, and much sooner than their automata.
	samples  map[string][]byte
	compiled map[string]*dfa.Regexp // An invalid regex has nil.
}

func (c *comparer) extent(inner, guarded *Rule) extent {
	hostless := *guarded
	hostless.Hosts, hostless.HostRegex = nil, ""
	switch {
	case !c.inside(inner, &hostless):
		return extent{}
	case c.hostsInside(inner, guarded):
		return extent{all: true}
	}
	e := extent{hosts: map[string]bool{}}
	for _, host := range inner.Hosts {
		if c.hostsInside(&Rule{Hosts: []string{host}}, guarded) {
			e.hosts[strings.TrimPrefix(canonicalHost(host), "*")] = true
		}
	}
	return e
}

func (e extent) has(host []byte) bool {
	host = bytes.TrimSuffix(host, []byte("."))
	for i := 0; i < len(host) && len(e.hosts) > 0; i++ {
		if (i == 0 || host[i] == '.') && e.hosts[string(host[i:])] {
			return true
		}
	}
	return e.all
}

// inside reports whether outer matches every request that inner matches. If it cannot tell, it reports false.
func (c *comparer) inside(inner, outer *Rule) bool {
	return c.hostsInside(inner, outer) && c.pathInside(inner, outer) &&
		alternativesInside(inner.Methods, outer.Methods, func(in, out string) bool { return in == out }) &&
		alternativesInside(inner.Sources, outer.Sources, func(in, out netip.Prefix) bool { return out.Bits() <= in.Bits() && out.Contains(in.Addr()) }) &&
		conditionsImply(inner.Headers, outer.Headers, func(in, out Field) bool {
			return strings.EqualFold(in.Name, out.Name) && c.implies(in, out)
		}) &&
		conditionsImply(inner.Cookies, outer.Cookies, func(in, out Field) bool { return in.Name == out.Name && c.implies(in, out) }) &&
		conditionsImply(inner.Query, outer.Query, func(in, out Field) bool { return in.Name == out.Name && c.implies(in, out) }) &&
		conditionsImply(inner.Raw, outer.Raw, func(in, out Raw) bool { return in == out }) &&
		conditionsImply(inner.When, outer.When, func(in, out When) bool { return in.says() == out.says() }) &&
		(outer.QueryRegex == "" || inner.QueryRegex != "" && c.regexInside(inner.QueryRegex, outer.QueryRegex))
}

// alternativesInside compares two lists of which one element must match. An empty list matches everything.
func alternativesInside[T any](inner, outer []T, within func(in, out T) bool) bool {
	return len(outer) == 0 || len(inner) > 0 && !slices.ContainsFunc(inner, func(in T) bool {
		return !slices.ContainsFunc(outer, func(out T) bool { return within(in, out) })
	})
}

// conditionsImply compares two lists of which all elements must match.
func conditionsImply[T any](inner, outer []T, implies func(in, out T) bool) bool {
	return !slices.ContainsFunc(outer, func(out T) bool {
		return !slices.ContainsFunc(inner, func(in T) bool { return implies(in, out) })
	})
}

func (c *comparer) regexInside(inner, outer string) bool {
	if inner == outer {
		return true
	}
	if sample, regex := c.sample(inner), c.regex(outer); sample != nil && regex != nil && !regex.Match(sample) {
		return false
	}
	return dfa.Includes(Whole(outer), Whole(inner))
}

func (c *comparer) hostsInside(inner, outer *Rule) bool {
	named := alternativesInside(inner.Hosts, outer.Hosts, func(in, out string) bool {
		domain, wild := strings.CutPrefix(canonicalHost(out), "*")
		return canonicalHost(in) == domain || wild && strings.HasSuffix(canonicalHost(in), domain)
	})
	if !named || outer.HostRegex == "" {
		return named
	}
	return inner.HostRegex != "" && c.regexInside(inner.HostRegex, outer.HostRegex) ||
		alternativesInside(inner.Hosts, []string{outer.HostRegex}, func(in, out string) bool {
			return c.regexInside(strings.Replace(regexp.QuoteMeta(canonicalHost(in)), `\*`, ".+", 1), out)
		})
}

// pathInside compares the paths of two rules. outer is widened, so its path ignores letter case unless it is a regex.
func (c *comparer) pathInside(inner, outer *Rule) bool {
	switch {
	case outer.pathRegex() == "/.*":
		return true
	case outer.PathKind == Regex:
		return c.regexInside(inner.pathRegex(), outer.Path) || c.regexInside(inner.pathRegex(), "(?:"+outer.Path+")/?")
	case inner.Path == "" || inner.PathKind == Regex:
		return c.regexInside(inner.pathRegex(), "(?i)"+outer.pathRegex())
	}
	in, out := rulePath(widened(*inner)), rulePath(*outer)
	if outer.PathKind == Exact {
		return inner.PathKind == Exact && (in == out || in == out+"/")
	}
	return strings.HasPrefix(in+"/", out+"/")
}

// pathRegex returns a regex for the paths that a rule matches.
func (r *Rule) pathRegex() string {
	switch {
	case r.Path == "" || r.PathKind != Regex && rulePath(*r) == "":
		return "/.*"
	case r.PathKind == Regex:
		return r.Path
	case r.PathKind == Exact:
		return regexp.QuoteMeta(rulePath(*r))
	}
	return regexp.QuoteMeta(rulePath(*r)) + "(/.*)?"
}

// implies reports whether other holds whenever f does. Both have the same name.
func (c *comparer) implies(f, other Field) bool {
	switch {
	case f.Absent || other.Absent:
		return f.Absent == other.Absent
	case other.Value == "" && other.Regex == "":
		return true
	case f.Compare.choice() != other.Compare.choice() && (!other.Compare.choice().any || f.Compare.choice().items != other.Compare.choice().items):
		return false
	case other.Value != "":
		return f.Value == other.Value
	case f.Value != "":
		return c.regexInside(regexp.QuoteMeta(f.Value), other.Regex)
	}
	return f.Regex != "" && c.regexInside(f.Regex, other.Regex)
}
