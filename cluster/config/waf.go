package config

import (
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/schema"
)

// WAF is a web application firewall with the OWASP Core Rule Set (CRS). It inspects bodies if they are forms, JSON, XML
// or text, but not uploaded files. A route's waf inherits each key that it does not set, except `enabled`, from the
// nearest outer route's or the listener's. `[]` turns an inherited list off. `pharos waf report` shows what it found. Start
// with `mode: detect`: see `pharos docs waf`.
type WAF struct {
	Enabled *bool   `json:"enabled" default:"true"`                     // false on a route turns off the waf of the listener and of outer routes
	Mode    WAFMode `json:"mode" default:"detect" words:"detect block"` // whether attacks are only reported, or also blocked
	// Paranoia is the CRS paranoia level. Each level above 1 adds stricter rules, and causes more false positives.
	Paranoia int            `json:"paranoia" default:"1" range:"1..4"`
	Exclude  []WAFExclusion `json:"exclude" max:"200" empty:"kept"` // rule exclusions for false positives; `pharos waf report` suggests them
	// Applications names the applications behind the proxy, to enable their built-in exclusions for texts with
	// markup and for passwords.
	Applications []string `json:"applications" words:"wordpress mediawiki" max:"2" empty:"kept"`
	// Rules are custom rules in the language of ModSecurity (SecLang): SecRule, SecAction, and directives that change or
	// remove other rules. They come before the Core Rule Set, so that they can also set its variables.
	Rules string `json:"rules" max:"262144"`
	// RulesFiles are files on the nodes with more rules. A change takes effect within seconds. If a file is
	// invalid, the nodes report it and keep its last good version.
	RulesFiles []string `json:"rules_files" format:"file" max:"16" empty:"kept"`
	// Responses makes the rules also inspect responses for error messages, source code and directory listings. With `mode:
	// block`, a response waits until its start has been inspected. Servers are asked not to compress. Default: false.
	Responses *bool `json:"responses"`
	// MaxBody is how much of a body the rules inspect. Uploaded files do not count. A request may also have one parameter,
	// cookie or JSON value for each 128 of these bytes: at least 1024, and at most 10,000.
	MaxBody int `json:"max_body" default:"131072" range:"1024..4194304" unit:"bytes"`
	// MaxTime is how long the inspection of a request may take, including the time in the queue.
	MaxTime time.Duration `json:"max_time" default:"1s" range:"10ms..1m"`
	// BeyondLimits is what happens to a request that exceeds max_body or max_time, if the rules have found nothing until
	// then. With pass, a client can get an attack past the rules by making its request long.
	BeyondLimits WAFBeyond `json:"beyond_limits" default:"block" words:"pass block"`
}

// WAFMode says what happens to a request that the rules classify as an attack.
type WAFMode string

// The modes.
const (
	WAFDetect WAFMode = "detect" // the request passes, and appears in the report; no request waits for the rules
	WAFBlock  WAFMode = "block"  // the request gets 403, with an ID that is also in the access log and the report
)

// WAFBeyond says what happens to a request that exceeds a limit.
type WAFBeyond string

// The values of WAFBeyond.
const (
	WAFBeyondPass  WAFBeyond = "pass"  // the request is forwarded
	WAFBeyondBlock WAFBeyond = "block" // the request gets 413 or 503
)

// WAFExclusion turns off the rules in `rules` or `tags`, for some requests or parts of them. With one of `parameter`,
// `header` and `cookie`, the rules still inspect the rest of the request. A rule that counts that header is turned off
// entirely. In these three keys and in `path`, `*` is a wildcard.
type WAFExclusion struct {
	Rules     []string `json:"rules" alias:"rule" format:"waf_rule" max:"100"` // the rule IDs to turn off, such as 942100, or ranges such as 942100-942199; write `rule` for a single one
	Tags      []string `json:"tags" alias:"tag" format:"waf_text" max:"100"`   // the tags of the rules to turn off, such as attack-sqli; write `tag` for a single one
	Parameter string   `json:"parameter" format:"waf_text" max:"256"`          // the query or form parameter that the rules skip; in JSON, its path, such as json.user.name
	Header    string   `json:"header" format:"waf_text" max:"256"`             // the header that the rules skip
	Cookie    string   `json:"cookie" format:"waf_text" max:"256"`             // the cookie that the rules skip
	Path      string   `json:"path" format:"waf_text" max:"1024"`              // limits the exclusion to requests whose whole path matches
}

// On reports whether there is a WAF. w may be nil.
func (w *WAF) On() bool { return w != nil && (w.Enabled == nil || *w.Enabled) }

// InspectsResponses reports whether Responses is true.
func (w *WAF) InspectsResponses() bool { return w.Responses != nil && *w.Responses }

// Over returns a route's WAF with the keys that it inherits from a wider one, which may be nil.
func (w *WAF) Over(wider *WAF) *WAF {
	if wider == nil {
		return w
	}
	merged := schema.Over(*w, *wider)
	merged.Enabled = w.Enabled
	if w.Exclude == nil && (merged.Rules != wider.Rules || !slices.Equal(merged.RulesFiles, wider.RulesFiles)) {
		merged.Exclude = wider.coreExclusions() // An exclusion of a rule that is gone would be an error.
	}
	return &merged
}

// coreExclusions returns the exclusions without the custom rules and their tags.
func (w *WAF) coreExclusions() (core []WAFExclusion) {
	for _, e := range w.Exclude {
		e.Rules = slices.DeleteFunc(slices.Clone(e.Rules), func(id string) bool {
			first, _, _ := strings.Cut(id, "-")
			return len(first) != 6 || first[0] != '9' // The Core Rule Set has 900000 to 999999.
		})
		e.Tags = slices.DeleteFunc(slices.Clone(e.Tags), func(tag string) bool { return strings.Contains(w.Rules, tag) })
		if len(e.Rules)+len(e.Tags) > 0 {
			core = append(core, e)
		}
	}
	return core
}

// Despite returns the WAF with all keys set that it would inherit from a wider one, which may be nil.
func (w *WAF) Despite(wider *WAF) *WAF {
	if wider == nil {
		return w
	}
	blank := effective[WAF](nil)
	blank.Exclude, blank.Applications, blank.RulesFiles = []WAFExclusion{}, []string{}, []string{}
	blank.Rules = "# no custom rules"
	pinned := *w
	own, full, other := reflect.ValueOf(&pinned).Elem(), reflect.ValueOf(blank), reflect.ValueOf(*wider)
	for i := range own.NumField() {
		if own.Field(i).IsZero() && !other.Field(i).IsZero() {
			own.Field(i).Set(full.Field(i))
		}
	}
	pinned.Enabled = w.Enabled
	return &pinned
}

// WithoutBlanks returns the WAF without the empty lists and `responses: false` that turn off nothing of a wider one. It
// returns w itself if there are none. Both may be nil.
func (w *WAF) WithoutBlanks(wider *WAF) *WAF {
	if w == nil {
		return nil
	}
	if wider == nil {
		wider = &WAF{}
	}
	own := *w
	if len(w.Exclude)+len(wider.Exclude) == 0 {
		own.Exclude = nil
	}
	if len(w.Applications)+len(wider.Applications) == 0 {
		own.Applications = nil
	}
	if len(w.RulesFiles)+len(wider.RulesFiles) == 0 {
		own.RulesFiles = nil
	}
	if !w.InspectsResponses() && !wider.InspectsResponses() {
		own.Responses = nil
	}
	if reflect.DeepEqual(&own, w) {
		return w
	}
	return &own
}

// check checks the rules for several fields together.
func (w *WAF) check(c *Checker, path string) {
	if w == nil {
		return
	}
	for i, e := range w.Exclude {
		at := diag.Element(path+".exclude", i)
		c.Alone(at, e, "parameter", "header", "cookie")
		if !c.Has(at, "rules", e) && !c.Has(at, "tags", e) {
			c.Add(at, "names no rules: give it rules or tags")
		}
	}
}
