package route

import (
	"bytes"
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/proxy/policy"
	"github.com/pharos-lb/pharos/proxy/policy/dfa"
)

// condition has the conditions of a rule except host and path.
type condition struct {
	methods                 []string
	headers, cookies, query []field
	sources                 *sources    // nil: any client
	host                    *dfa.Regexp // nil: any that the host of the rule matches
	wholeQuery              *dfa.Regexp // nil: any
	count                   int         // number of conditions; see the package's comment, "Order"
}

// field is a compiled Field.
type field struct {
	name   string
	value  string // compared when not empty
	regex  *dfa.Regexp
	absent bool
}

// holds reports whether a request meets the condition. It checks cheap
// conditions first.
func (c *condition) holds(r policy.Request) bool {
	if len(c.methods) > 0 && !oneOf(c.methods, r.Method()) {
		return false
	}
	if c.sources != nil && !c.sources.contain(r.Client()) {
		return false
	}
	if c.host != nil && !c.host.Match(r.Host()) {
		return false
	}
	for i := range c.headers {
		f := &c.headers[i]
		if value, ok := r.Header(f.name); !f.holds(value, ok) {
			return false
		}
	}
	for i := range c.cookies {
		f := &c.cookies[i]
		if value, ok := r.Cookie(f.name); !f.holds(value, ok) {
			return false
		}
	}
	for i := range c.query {
		if f := &c.query[i]; !f.holdsQuery(r.Query()) {
			return false
		}
	}
	return c.wholeQuery == nil || c.wholeQuery.Match(r.Query())
}

func oneOf(list []string, b []byte) bool {
	for _, s := range list {
		if string(b) == s {
			return true
		}
	}
	return false
}

func (f *field) holds(value []byte, ok bool) bool {
	switch {
	case !ok || f.absent:
		return ok != f.absent
	case f.value != "":
		return string(value) == f.value
	case f.regex != nil:
		return f.regex.Match(value)
	}
	return true
}

// holdsQuery is like holds, for a query parameter. It decodes the value only if
// necessary.
func (f *field) holdsQuery(query []byte) bool {
	raw, ok := Parameter(query, f.name)
	switch {
	case !ok || f.absent:
		return ok != f.absent
	case f.value != "":
		return equalDecoded(raw, f.value)
	case f.regex == nil:
		return true
	case bytes.IndexByte(raw, '%') < 0 && bytes.IndexByte(raw, '+') < 0:
		return f.regex.Match(raw)
	case len(raw) > maxNormal:
		return false
	}
	s := scratches.Get().(*scratch)
	defer scratches.Put(s)
	return f.regex.Match(AppendDecoded(s.a[:0], raw))
}

// sources is a set of prefixes of the same length, so that one binary search
// finds the client's prefix. It may contain IPv4 and IPv6 prefixes, since
// addresses are sorted by family first.
type sources struct {
	bits      int
	addresses []netip.Addr // first addresses of the prefixes, sorted
}

func (s *sources) contain(client netip.Addr) bool {
	// Prefixes have no zones, and rules have no IPv4-mapped addresses.
	prefix, err := client.Unmap().WithZone("").Prefix(s.bits)
	if err != nil {
		return false // the address is invalid, or it is IPv4 and the prefixes are longer than 32 bits
	}
	_, found := slices.BinarySearchFunc(s.addresses, prefix.Addr(), netip.Addr.Compare)
	return found
}

// sortEntries sorts the most specific entries first. Entries that are equally
// specific stay in the order of the configuration.
func sortEntries(entries []entry) {
	slices.SortStableFunc(entries, func(a, b entry) int {
		x, y := a.condition, b.condition
		return cmp.Or(cmp.Compare(y.number(), x.number()), cmp.Compare(y.bits(), x.bits()))
	})
}

// number returns the number of conditions.
func (c *condition) number() int {
	if c == nil {
		return 0
	}
	return c.count
}

// bits returns the length of the source prefixes, or -1 if there are none.
func (c *condition) bits() int {
	if c == nil || c.sources == nil {
		return -1
	}
	return c.sources.bits
}

// compileConditions returns the conditions of a rule. There is one condition
// for each length of its source prefixes, or a single one without sources. It
// is nil if the rule has no conditions. key is the rule's conditionKey.
func (d *draft) compileConditions(r Rule, key string) []*condition {
	if all, known := d.conditions[key]; known {
		return all
	}
	c := condition{
		methods: r.Methods,
		headers: compileFields(r.Headers, strings.ToLower),
		cookies: compileFields(r.Cookies, asIs),
		query:   compileFields(r.Query, asIs),
		count:   len(r.Headers) + len(r.Cookies) + len(r.Query),
	}
	if len(r.Methods) > 0 {
		c.count++
	}
	if r.HostRegex != "" {
		c.host = dfa.MustCompile(Whole(r.HostRegex))
		c.count++
	}
	if r.QueryRegex != "" {
		c.wholeQuery = dfa.MustCompile(Whole(r.QueryRegex))
		c.count++
	}
	var all []*condition
	switch {
	case len(r.Sources) > 0:
		c.count++
		byBits := map[int][]netip.Addr{}
		for _, s := range r.Sources {
			byBits[s.Bits()] = append(byBits[s.Bits()], s.Addr())
		}
		for bits, addresses := range byBits {
			slices.SortFunc(addresses, netip.Addr.Compare)
			each := c
			each.sources = &sources{bits: bits, addresses: addresses}
			all = append(all, &each)
		}
	case c.count > 0:
		all = append(all, &c)
	default:
		all = append(all, nil)
	}
	d.conditions[key] = all
	return all
}

func compileFields(fields []Field, canonical func(string) string) []field {
	all := make([]field, 0, len(fields))
	for _, f := range fields {
		c := field{name: canonical(f.Name), value: f.Value, absent: f.Absent}
		if f.Regex != "" {
			c.regex = dfa.MustCompile(Whole(f.Regex))
		}
		all = append(all, c)
	}
	return all
}

// conditionKey returns the conditions of a rule, except host and path, in a
// canonical form.
func (r Rule) conditionKey() string {
	if r.HostRegex == "" && r.QueryRegex == "" && len(r.Methods)+len(r.Headers)+len(r.Cookies)+len(r.Query)+len(r.Sources) == 0 {
		return "" // most rules have none, and to format that would take half of their time
	}
	fields := func(list []Field, canonical func(string) string) []string {
		var all []string
		for _, f := range list {
			all = append(all, fmt.Sprintf("%q=%q~%q%t", canonical(f.Name), f.Value, f.Regex, f.Absent))
		}
		slices.Sort(all)
		return all
	}
	methods := slices.Clone(r.Methods)
	slices.Sort(methods)
	prefixes := slices.Clone(r.Sources)
	slices.SortFunc(prefixes, netip.Prefix.Compare)
	return fmt.Sprintf("%q %q %q %q %q %q %v", r.HostRegex, r.QueryRegex, methods, fields(r.Headers, strings.ToLower),
		fields(r.Cookies, asIs), fields(r.Query, asIs), prefixes)
}
