package waf

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/pharos-lb/pharos/cluster/config"
)

// options has the settings from which a rule set is compiled. Equal options share one rule set.
type options config.WAF

// optionsOf leaves out the settings that only the step reads, so that a change of those compiles nothing. Responses is nil
// unless it is true.
func optionsOf(c config.WAF) options {
	c.Enabled, c.Mode, c.MaxTime, c.BeyondLimits = nil, "", 0, ""
	return options(*c.WithoutBlanks(nil))
}

// exclusion turns rules off for some requests, or for a part of them.
type exclusion config.WAFExclusion

// base is coraza's recommended configuration, adapted to the proxy. A body that the proxy has truncated does
// not count as malformed. Coraza's limits for requests are above any max_body, since the proxy enforces that.
const base = `
SecRuleEngine On
SecAuditEngine Off
SecRequestBodyAccess On
SecRequestBodyLimitAction ProcessPartial
SecResponseBodyLimitAction ProcessPartial
SecRequestBodyJsonDepthLimit 512
SecArgumentsLimit 10000
SecRequestBodyLimit 16777216
SecRequestBodyInMemoryLimit 16777216
SecRule REQUEST_HEADERS:Content-Type "@rx ^(?:application(?:/soap\+|/)|text/)xml" "id:200000,phase:1,t:none,t:lowercase,pass,nolog,ctl:requestBodyProcessor=XML"
SecRule REQUEST_HEADERS:Content-Type "@rx ^application/[a-z0-9.-]+\+xml" "id:200010,phase:1,t:none,t:lowercase,pass,nolog,ctl:requestBodyProcessor=XML"
SecRule REQUEST_HEADERS:Content-Type "@rx ^application/(?:[a-z0-9.-]+\+)?json" "id:200001,phase:1,t:none,t:lowercase,pass,nolog,ctl:requestBodyProcessor=JSON"
SecRule REQUEST_HEADERS:Content-Type "@rx ^text/" "id:200011,phase:1,t:none,t:lowercase,pass,nolog,ctl:forceRequestBodyVariable=On"
SecRule &REQUEST_HEADERS:Content-Type "@eq 0" "id:200012,phase:1,t:none,pass,nolog,ctl:forceRequestBodyVariable=On"
SecRule REQBODY_ERROR "!@eq 0" "id:200002,phase:2,t:none,log,deny,status:400,msg:'The body does not match its Content-Type',severity:2,chain"
  SecRule INBOUND_DATA_ERROR "!@eq 1" "t:none"
SecRule MULTIPART_STRICT_ERROR "!@eq 0" "id:200003,phase:2,t:none,log,deny,status:400,msg:'A multipart form violates RFC 7578',severity:2"
SecRule ARGUMENTS_LIMIT_REACHED "@eq 1" "id:200005,phase:2,t:none,log,deny,status:400,msg:'More than 10000 parameters'"
Include @crs-setup.conf.example
`

// These are the numbers of the rules that this package generates. The core rule set and operators use lower numbers.
const firstMade = 990_000_000

// fieldsRule is the number of the rule that ends the inspection of a request with too many fields.
const fieldsRule = firstMade + 900_000

// sortRule is the number of the rule that sorts the values of a JSON body.
const sortRule = fieldsRule - 1

// maxFields returns how many fields a request may have: one for each 128 bytes of MaxBody. That is about the limit of
// ModSecurity and PHP by default, and never less.
func (o *options) maxFields() int { return min(max(o.MaxBody/128, 1024), 10_000) }

// firstForResponses begins the numbers of the rules that look at responses.
const firstForResponses = 950_000

// text returns the rule set for requests, or for responses. own are the operator's statements.
func (o *options) text(own []statement, responses bool) string {
	var b strings.Builder
	b.WriteString(base)
	fmt.Fprintf(&b, "SecResponseBodyLimit %d\n", o.MaxBody)
	fmt.Fprintf(&b, "SecRule REQUEST_METHOD \"@tooManyFields\" \"id:%d,phase:2,t:none,deny,nolog\"\n", fieldsRule)
	if !responses {
		fmt.Fprintf(&b, "SecRule REQBODY_PROCESSOR \"@sortJSON\" \"id:%d,phase:2,t:none,pass,nolog\"\n", sortRule)
		b.WriteString(skipperRule(own))
	}
	fmt.Fprintf(&b, "SecResponseBodyMimeType %s\n", strings.Join(readableTypes, " "))
	fmt.Fprintf(&b, "SecAction \"id:%d,phase:1,pass,nolog,setvar:tx.blocking_paranoia_level=%d,setvar:tx.detection_paranoia_level=%d\"\n", firstMade, o.Paranoia, o.Paranoia)
	exclusions, rules := o.exclusions(), ruleSet().with(own)
	for i, e := range exclusions {
		var actions string
		if e.Path != "" || !e.partial() {
			actions = e.controls()
		} else if i < len(o.Exclude) && !responses { // No chain of rules mistakes the input of the known applications for an attack.
			actions, _ = rules.laterLinks(&e)
		}
		// These rules stay in the rule set, since a later update of a removed rule would fail.
		for _, id := range rules.counting(&e) {
			actions += fmt.Sprintf(",ctl:ruleRemoveById=%d", id)
		}
		if actions != "" {
			fmt.Fprintf(&b, "SecRule REQUEST_FILENAME \"@rx %s\" \"id:%d,phase:1,t:none,pass,nolog%s\"\n", pattern(e.Path), firstMade+1+i, actions)
		}
	}
	if responses {
		own = forResponses(own)
	}
	for _, s := range own {
		if !s.late() {
			b.WriteString(s.forEngine())
		}
	}
	if responses {
		b.WriteString("SecResponseBodyAccess On\nInclude @owasp_crs/REQUEST-901-INITIALIZATION.conf\nInclude @owasp_crs/RESPONSE-95*.conf\n")
	} else {
		b.WriteString("Include @owasp_crs/REQUEST-*.conf\n")
	}
	for _, e := range exclusions {
		if e.Path == "" && e.partial() && !responses {
			b.WriteString(e.updates(rules))
		}
	}
	for _, s := range own {
		if s.late() && (!responses || s.removes()) {
			b.WriteString(s.forEngine())
		}
	}
	return b.String()
}

// partial reports whether the exclusion applies to only one part of the request.
func (e *exclusion) partial() bool { return e.Parameter+e.Header+e.Cookie != "" }

// part returns the kind of the excluded part of the request, as kindOf has it, and its name in lower case.
func (e *exclusion) part() (kind, name string) {
	switch {
	case e.Header != "":
		return "header", strings.ToLower(e.Header)
	case e.Cookie != "":
		return "cookie", strings.ToLower(e.Cookie)
	}
	return "parameter", strings.ToLower(e.Parameter)
}

// collections has the variables of the rules for each kind of part.
var collections = map[string][]string{
	"parameter": {"ARGS", "ARGS_GET", "ARGS_POST", "ARGS_NAMES", "ARGS_GET_NAMES", "ARGS_POST_NAMES"},
	"header":    {"REQUEST_HEADERS", "REQUEST_HEADERS_NAMES"},
	"cookie":    {"REQUEST_COOKIES", "REQUEST_COOKIES_NAMES"},
}

// target returns the variable for the excluded part of the request in one collection.
func (e *exclusion) target(collection string) string {
	_, name := e.part()
	return collection + ":/" + namePattern(name) + "/"
}

// targets returns the variables of the rules that have the excluded part of the request.
func (e *exclusion) targets() (all []string) {
	kind, _ := e.part()
	for _, c := range collections[kind] {
		all = append(all, e.target(c))
	}
	return all
}

// controls returns the actions by which a rule applies the exclusion to the requests that it matches.
func (e *exclusion) controls() string {
	var b strings.Builder
	control := func(kind, value string) {
		if !e.partial() {
			fmt.Fprintf(&b, ",ctl:ruleRemove%s=%s", kind, value)
			return
		}
		for _, target := range e.targets() {
			fmt.Fprintf(&b, ",ctl:ruleRemoveTarget%s=%s;%s", kind, value, target)
		}
	}
	for _, r := range e.Rules {
		control("ById", r)
	}
	for _, tag := range e.Tags {
		control("ByTag", tag)
	}
	return b.String()
}

// updates returns directives that apply the exclusion to all requests. They change only the first link of a chain.
func (e *exclusion) updates(rules *ruleIndex) string {
	var b strings.Builder
	for _, id := range rules.chosen(e) {
		if _, inRuleSet := slices.BinarySearch(ruleSet().ids, id); inRuleSet && id >= firstForResponses {
			continue
		}
		for _, target := range e.targets() {
			fmt.Fprintf(&b, "SecRuleUpdateTargetById %d \"!%s\"\n", id, target)
		}
	}
	return b.String()
}

// pattern returns an expression for a path in which * stands for any text. It has only characters that mean
// nothing to the rules' language.
func pattern(text string) string { return anchored(text, false) }

// namePattern does the same for the name of a parameter or a field. Coraza matches names by characters, not by bytes.
func namePattern(text string) string { return anchored(text, true) }

func anchored(text string, byCharacters bool) string {
	if text == "" {
		return "^"
	}
	var b strings.Builder
	b.WriteByte('^')
	for i := range len(text) {
		switch c := text[i]; {
		case c == '*':
			b.WriteString(".*")
		case c >= '0' && c <= '9', c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c == '_', byCharacters && c >= utf8.RuneSelf:
			b.WriteByte(c)
		default:
			fmt.Fprintf(&b, `\x%02x`, c)
		}
	}
	b.WriteByte('$')
	return b.String()
}

// alone matches the paths for which a rule excludes parts of requests: see engine.
func (o *options) alone(own []statement) *regexp.Regexp {
	var all []string
	for _, e := range o.exclusions() {
		if e.Path != "" && e.partial() {
			all = append(all, pattern(e.Path))
		}
	}
	rules := ruleSet().with(own)
	for _, e := range o.Exclude {
		if _, alone := rules.laterLinks((*exclusion)(&e)); alone {
			all = append(all, "^")
		}
	}
	for _, s := range own {
		if strings.Contains(strings.ToLower(s.text), "ruleremovetarget") {
			all = append(all, "^")
		}
	}
	if len(all) == 0 {
		return nil
	}
	return regexp.MustCompile("(?s)" + strings.Join(all, "|"))
}
