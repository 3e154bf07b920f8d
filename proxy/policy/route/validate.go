package route

import (
	"fmt"
	"regexp/syntax"
	"strings"

	"github.com/pharos-lb/pharos/proxy/policy"
)

// validate adds the rule's faults to f, with at before the name of each field. The schema of the
// cluster's configuration (cluster/registry) checks single values, such as hosts, paths and
// methods. Here are the faults that follow from how rules are matched.
func (r Rule) validate(at string, f *policy.Faults) {
	if r.PathKind == Regex {
		validateRegex(at+"path", r.Path, f)
	}
	validateRegex(at+"host_regex", r.HostRegex, f)
	validateRegex(at+"query_regex", r.QueryRegex, f)
	validateFields(at+"headers", r.Headers, f, isToken, strings.ToLower)
	validateFields(at+"cookies", r.Cookies, f, isToken, asIs)
	validateFields(at+"query", r.Query, f, nil, asIs)
}

// validateRegex reports a regex that cannot be compiled in the form in which it is used.
func validateRegex(at, regex string, f *policy.Faults) {
	if regex == "" {
		return // most routes have none, and to compile it would take most of their time
	}
	if _, err := syntax.Parse(Whole(regex), syntax.Perl); err != nil { // What parses also compiles.
		f.Add(at, "%v", err)
	}
}

func asIs(s string) string { return s }

// validateFields checks conditions on fields whose names are equal when their
// canonical forms are. If isName is nil, any name is valid.
func validateFields(at string, fields []Field, f *policy.Faults, isName func(string) bool, canonical func(string) string) {
	for i, c := range fields {
		at := fmt.Sprintf("%s[%d]", at, i)
		if isName != nil && !isName(c.Name) {
			f.Add(at+".name", "%q is not a name: names have letters, digits and hyphens", c.Name)
		}
		switch {
		case c.Absent && (c.Value != "" || c.Regex != ""):
			f.Add(at+".absent", "cannot be used with a value or a regex: remove them")
		case c.Value != "" && c.Regex != "":
			f.Add(at+".regex", "cannot be used with a value: write one of them")
		}
		validateRegex(at+".regex", c.Regex, f)
		for j, o := range fields[:i] {
			if canonical(o.Name) != canonical(c.Name) {
				continue
			}
			switch {
			case o == c:
				f.Add(at, "repeats [%d]", j)
			case o.Absent != c.Absent, o.Value != "" && c.Value != "" && o.Value != c.Value:
				f.Add(at, "contradicts [%d], and both must match: write alternatives as a regex, or as another rule", j)
			}
		}
	}
}

// canonicalHost returns a host in the form that is compared with requests.
func canonicalHost(h string) string {
	return strings.TrimSuffix(strings.ToLower(h), ".")
}

// isToken reports whether s is a token (RFC 9110 section 5.6.2).
func isToken(s string) bool {
	for i := range len(s) {
		c := s[i]
		alnum := c >= '0' && c <= '9' || c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z'
		if !alnum && strings.IndexByte("!#$%&'*+-.^_`|~", c) < 0 {
			return false
		}
	}
	return s != ""
}
