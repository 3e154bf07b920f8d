package config

import (
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/formats"
)

// Condition matches a header, cookie or query parameter. Without `value`, `regex` and `absent`, it only has to be
// present.
type Condition struct {
	Name   string `json:"name" required:"true" max:"256"` // the name of the header, cookie or query parameter
	Value  string `json:"value" max:"1024"`               // the exact value that it must have
	Regex  string `json:"regex" format:"regexp"`          // a regular expression that must match its whole value
	Absent bool   `json:"absent"`                         // matches only if the header, cookie or parameter is not present
	// Compare selects the value to compare if a request has the name several times. Without it, the first value selects the
	// route, and the request must also pass the guards of each route that another value would select. Conditions on
	// responses cannot have this key.
	Compare Compare `json:"compare" words:"first last any first_item last_item any_item"`
}

// Compare says which values of a header field, cookie or parameter a condition looks at.
type Compare string

// The values of Compare.
const (
	CompareFirst     Compare = "first"      // the first value
	CompareLast      Compare = "last"       // the last value
	CompareAny       Compare = "any"        // one of the values must match
	CompareFirstItem Compare = "first_item" // like first, but headers are also split at commas outside quotes
	CompareLastItem  Compare = "last_item"  // like last, with the same splitting
	CompareAnyItem   Compare = "any_item"   // like any, with the same splitting
)

// RawCondition matches a request exactly as the client sent it: nothing is decoded, and dot segments stay. Use it to
// detect spellings such as /../ or %00. Do not protect a path by it alone, since /%61dmin is not /admin here.
type RawCondition struct {
	PathRegex   string `json:"path_regex" format:"regexp"`   // must match the whole raw path
	TargetRegex string `json:"target_regex" format:"regexp"` // must match the whole raw path with its query, such as /a?b=1
}

// When is a condition on a pool's health, or on a text with variables. Variables work here regardless of the route's
// `variables` key. A text has at most one of `equals`, `regex` and `percent`. Without them, the text must not be empty.
// Most variables keep the client's percent-encoding, and have the first value of a name. Guards also check the other
// values, and the text with its letters and digits decoded.
type When struct {
	Text   string `json:"text" max:"1024"`       // the text to test, such as ${certificate.common_name}; it cannot use regex groups or the variables of the route, pool or server
	Equals string `json:"equals" max:"1024"`     // the value that `text` must have, which can use variables too; two empty texts are equal
	Regex  string `json:"regex" format:"regexp"` // a regular expression that must match the whole of `text`
	// Percent matches this percentage of all texts, by their hash, as for A/B tests and sticky canaries. With
	// ${cookie.user}, the same users match on each node, and they still match when you raise the number. Add a word to the
	// text to select other users.
	Percent float64 `json:"percent" range:"(0..100"`
	// Pool is a pool to test instead of a text: enough of its servers must be available, counted as in the route's `needs`.
	// Otherwise, the request falls through to other routes, which can have their own rewrite, auth and limits.
	Pool    string `json:"pool" ref:"pools"`
	Servers int    `json:"servers" range:"1..1000"` // how many servers of the pool must be available; default: 1
	Not     bool   `json:"not"`                     // inverts the condition
}

// checkWhen checks the conditions on texts and on pools.
func checkWhen(c *Checker, p string, all []When) {
	t, anything := templateChecker{Checker: c}, func(string) string { return "" }
	for i, w := range all {
		at := diag.Element(p, i)
		w.checkSubject(c, at)
		c.Alone(at, &w, "equals", "regex", "percent")
		c.anchored(at+".regex", w.Regex)
		t.text(at+".text", w.Text, unrouted, anything)
		t.text(at+".equals", w.Equals, unrouted, anything)
		if w.Text != "" && !strings.Contains(strings.ReplaceAll(w.Text, "$$", ""), "$") {
			c.Add(at+".text", "has no variable, so it is the same for each request: write one, such as ${client.address}")
		}
		for _, key := range []string{"equals", "regex"} {
			if w.Equals+w.Regex == "" && c.Has(at, key, w) && c.Sure(diag.Join(at, key)) {
				c.Add(diag.Join(at, key), "is empty: to test for an empty text, remove it and write not: true")
			}
		}
		if first := slices.Index(all, w); first < i {
			c.Add(at, "repeats [%d]: remove it", first)
		}
	}
}

// checkSubject checks that a condition has either a text or a pool, and only the keys for that.
func (w When) checkSubject(c *Checker, path string) {
	if c.Has(path, "pool", w) {
		c.Alone(path, &w, "pool", "text")
		c.Useless(path, w, "text only", "equals", "regex", "percent")
		return
	}
	c.Useless(path, w, "pool only", "servers")
	if w.Text == "" && c.Sure(path+".text") {
		c.Add(path+".text", "is required, unless the condition has a pool")
	}
}

// checkConditions checks the lists of conditions of a route.
func (r *Route) checkConditions(c *Checker, path string) {
	for i, h := range r.Headers {
		at := diag.Element(path+".headers", i)
		h.check(c, at)
		switch name := strings.ToLower(h.Name); {
		case name == "host":
			c.Add(at+".name", "is %s: use the key hosts instead", diag.Quote(h.Name))
		case name == "cookie" && h.Compare == "": // Clients may spread their cookies over several fields.
			c.Add(at+".name", "is %s: use the key cookies instead, or add compare: any to search all cookies", diag.Quote(h.Name))
		}
	}
	for i, k := range r.Cookies {
		k.checkWithoutItems(c, diag.Element(path+".cookies", i))
	}
	for i, q := range r.Query {
		q.checkWithoutItems(c, diag.Element(path+".query", i))
	}
	if len(r.When) > 0 {
		checkWhen(c, path+".when", r.When)
	}
	for i, raw := range r.Raw {
		at := diag.Element(path+".raw", i)
		if c.Alone(at, &raw, "path_regex", "target_regex"); raw == (RawCondition{}) {
			c.Add(at, "tests nothing: give it a path_regex or a target_regex")
		}
	}
}

func (k Condition) checkWithoutItems(c *Checker, path string) {
	k.check(c, path)
	if whole, splits := strings.CutSuffix(string(k.Compare), "_item"); splits {
		c.Add(path+".compare", "is %s, but only header fields have items: write %s", k.Compare, whole)
	}
}

func (k Condition) check(c *Checker, path string) {
	if k.Value == "" && c.Has(path, "value", k) {
		c.Add(path+".value", "is empty: remove it to accept any value")
	} else if reason := formats.NotHeaderValue(k.Value); reason != "" {
		c.Add(path+".value", "%s", reason)
	}
}
