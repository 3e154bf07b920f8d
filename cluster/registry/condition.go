package registry

import "strings"

// Condition is a test of a header field, cookie or parameter. Without Value, Regex and Absent, it only has to
// be present.
type Condition struct {
	Name   string `json:"name" required:"true" max:"256"`
	Value  string `json:"value" max:"1024"`      // the value must be equal to this
	Regex  string `json:"regex" format:"regexp"` // RE2, matched against the whole value
	Absent bool   `json:"absent"`                // the field, cookie or parameter must not be present
	// Compare says which value counts if a request has the name several times. Without it, the first one counts.
	// Use any or any_item in a route that refuses requests, since a client can send a harmless value first.
	// Conditions on responses cannot have this key.
	Compare Compare `json:"compare" words:"first last any first_item last_item any_item"`
}

// Compare says which values of a header field, cookie or parameter a condition looks at.
type Compare string

// The values of Compare.
const (
	CompareFirst     Compare = "first"      // the first value
	CompareLast      Compare = "last"       // the last value
	CompareAny       Compare = "any"        // one of the values must match
	CompareFirstItem Compare = "first_item" // like first, but header fields are also split at commas outside quotes
	CompareLastItem  Compare = "last_item"  // like last, with the same splitting
	CompareAnyItem   Compare = "any_item"   // like any, with the same splitting
)

// RawCondition is a test of a request exactly as the client has spelled it: nothing is decoded, and dot segments
// stay. Use it to find spellings such as /../ or %00. Do not protect a path by it alone, since /%61dmin is not /admin here.
type RawCondition struct {
	PathRegex   string `json:"path_regex" format:"regexp"`   // RE2, matched against the whole path
	TargetRegex string `json:"target_regex" format:"regexp"` // RE2, matched against the whole path with its query, such as /a?b=1
}

// requestConditions checks the lists of conditions of a route.
func (c *checker) requestConditions(p string, r *Route) {
	for i, h := range r.Headers {
		at := element(p+".headers", i)
		c.condition(at, h)
		switch name := strings.ToLower(h.Name); {
		case name == "host":
			c.add(at+".name", "is %s: use the key hosts instead", quote(h.Name))
		case name == "cookie" && h.Compare == "": // Clients may spread their cookies over several fields.
			c.add(at+".name", "is %s: use the key cookies instead, or add compare: any to search all cookies", quote(h.Name))
		}
	}
	for i, k := range r.Cookies {
		c.conditionWithoutItems(element(p+".cookies", i), k)
	}
	for i, q := range r.Query {
		c.conditionWithoutItems(element(p+".query", i), q)
	}
	for i, raw := range r.Raw {
		at := element(p+".raw", i)
		if c.alone(at, &raw, "path_regex", "target_regex"); raw == (RawCondition{}) {
			c.add(at, "tests nothing: give it a path_regex or a target_regex")
		}
	}
}

func (c *checker) conditionWithoutItems(p string, k Condition) {
	c.condition(p, k)
	if whole, splits := strings.CutSuffix(string(k.Compare), "_item"); splits {
		c.add(p+".compare", "is %s, but only header fields have items: write %s", k.Compare, whole)
	}
}

func (c *checker) condition(p string, k Condition) {
	if k.Value == "" && c.has(p, "value", k) {
		c.add(p+".value", "is empty: remove it to accept any value")
	} else if reason := notHeaderValue(k.Value); reason != "" {
		c.add(p+".value", "%s", reason)
	}
}
