package waf

import (
	"container/list"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/corazawaf/coraza/v3/types"
)

// Hit is one rule that a request has matched.
type Hit struct {
	Rule    int    // 0: it was a limit
	Message string // This is the rule's description of such requests.
	// Where is the part of the request, such as "parameter q", and Value is the beginning of its content.
	// Secrets are masked.
	Where, Value string
	// Exclusion is the configuration that would let such requests pass. It is empty if a limit refused the request, or
	// if no exclusion names only such requests.
	Exclusion string
}

// Event is one request that was blocked, or would have been.
type Event struct {
	ID              string
	At              time.Time
	Client          string
	Path            string
	Listener, Route string
	Owner           string // of the route at that time; empty: the platform
	Blocked         bool
	Hits            []Hit
}

// Finding is one rule that requests for a path have matched.
type Finding struct {
	Listener, Route, Path string
	Owner                 string // as in Event
	Hit                          // This is the hit of the last such request.
	ID                    string
	At                    time.Time
	Count, Blocked        uint64
}

// The limits of a report. Texts are shortened, so it takes some megabytes at most.
const (
	maxFindings = 2000
	maxEvents   = 1000
	maxHits     = 20
	maxText     = 160 // bytes
)

// The limits that can refuse a request, as they are reported.
const (
	bodyLimit   = "The body is longer than max_body"
	fieldLimit  = "The request has more fields than max_body allows"
	memoryLimit = "Too many bodies were waiting for the rules"
	timeLimit   = "The rules took longer than max_time"
)

// report has the recent findings and requests.
type report struct {
	places   map[findingKey]*list.Element // in findings
	findings recency[Finding]
	events   recency[Event]
}

type findingKey struct {
	listener, route, owner, path, where string
	rule                                int
}

func newReport() report {
	return report{map[findingKey]*list.Element{}, newRecency[Finding](maxFindings), newRecency[Event](maxEvents)}
}

// note reports a request.
func (f *Firewall) note(q *request, found findings, limit string, blocked bool) {
	e := Event{
		ID: q.id, At: q.at, Client: q.client, Path: short(q.path()), Listener: q.listener, Route: q.route, Owner: q.owner, Blocked: blocked,
	}
	if limit != "" {
		e.Hits = []Hit{{Message: limit}}
	} else {
		e.Hits = hits(found, q.decodedPath())
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.report.add(e)
}

func (r *report) add(e Event) {
	r.events.add(e.Owner, e)
	for _, h := range e.Hits {
		key := findingKey{e.Listener, e.Route, e.Owner, e.Path, h.Where, h.Rule}
		if r.places[key] == nil {
			place, last := r.findings.add(e.Owner, Finding{Listener: e.Listener, Route: e.Route, Owner: e.Owner, Path: e.Path})
			r.places[key] = place
			if last != nil {
				delete(r.places, findingKey{last.Listener, last.Route, last.Owner, last.Path, last.Where, last.Rule})
			}
		}
		one := r.findings.touch(e.Owner, r.places[key])
		one.Hit, one.ID, one.At = h, e.ID, e.At
		one.Count++
		if e.Blocked {
			one.Blocked++
		}
	}
}

// Findings returns what was found, the latest first.
func (f *Firewall) Findings() []Finding {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.report.findings.all()
}

// Event returns the request with this ID, if it is among the recent ones.
func (f *Firewall) Event(id string) (Event, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, e := range slices.Backward(f.report.events.all()) { // A later request cannot hide one by using its ID.
		if e.ID == id {
			return e, true
		}
	}
	return Event{}, false
}

// hits lists the rules for which a request was refused. It leaves out the rules that only add up the scores
// of other rules.
func hits(found findings, path string) (all []Hit) {
	for _, m := range found.rules {
		switch id := m.Rule().ID(); {
		case id/1000 == 901, id/1000 == 949, id/1000 == 959, id/1000 == 980, id >= firstMade:
		case m.Message() != "" || id == found.stop.RuleID:
			all = append(all, hitsOf(m, path)...)
		}
	}
	return all[:min(len(all), maxHits)]
}

// hitsOf describes what a rule has matched: each part of the request that an exclusion can name, or the first one.
func hitsOf(m types.MatchedRule, path string) (all []Hit) {
	begin := Hit{Rule: m.Rule().ID(), Message: visible(m.Message())}
	data, chained, seen := m.MatchedDatas(), false, map[string]bool{}
	for _, d := range data {
		chained = chained || d.ChainLevel() > 0
		kind, name := kindOf(d.Variable().Name()), asWritten(d.Key())
		if kind == "" || name == "" || seen[kind+name] {
			continue
		}
		seen[kind+name] = true
		h := begin
		h.Where, h.Value = visible(kind+" "+name), short(masked(d.Variable().Name(), d.Key(), d.Value()))
		if literal(name, maxName) && literal(path, maxPath) {
			h.Exclusion = fmt.Sprintf("{rule: %d, %s: %s, path: %s}", h.Rule, kind, scalar(name), scalar(path))
		}
		all = append(all, h)
	}
	if len(all) == 1 || len(all) > 1 && !chained {
		return all
	}
	// Which of several parts makes a chain of rules match is not known.
	if literal(path, maxPath) && (chained || !slices.ContainsFunc(data, nameless)) {
		begin.Exclusion = fmt.Sprintf("{rule: %d, path: %s}", begin.Rule, scalar(path))
	}
	if len(data) > 0 {
		d := data[len(data)-1]
		begin.Where = visible(strings.TrimSpace(strings.ToLower(strings.ReplaceAll(d.Variable().Name(), "_", " ")) + " " + d.Key()))
		begin.Value = short(masked(d.Variable().Name(), d.Key(), d.Value()))
	}
	return []Hit{begin}
}

// The longest name and path that an exclusion in a document can have, in bytes.
const maxName, maxPath = 256, 1024

// literal reports whether a client's text can stand in an exclusion, and means only itself there.
func literal(text string, most int) bool {
	return text != "" && len(text) <= most && !strings.ContainsFunc(text, func(r rune) bool {
		return r == '*' || r == utf8.RuneError || unicode.IsControl(r)
	})
}

// nameless reports whether a rule has matched a parameter or a cookie without a name, and not a count of all of them. With such
// a request, a client could make the report suggest an exclusion for all names.
func nameless(d types.MatchData) bool {
	_, err := strconv.ParseUint(d.Value(), 10, 16)
	return kindOf(d.Variable().Name()) != "" && d.Key() == "" && err != nil
}

// kindOf returns the key of an exclusion for a collection of the rules, or "" if it has none.
func kindOf(collection string) string {
	for kind, all := range collections {
		if slices.Contains(all, collection) {
			return kind
		}
	}
	return ""
}

// scalar writes a text as a value in a document.
func scalar(s string) string {
	for _, c := range []byte(s) {
		if (c < '0' || c > '9') && (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && !strings.ContainsRune("/_.-", rune(c)) {
			return strconv.QuoteToASCII(s)
		}
	}
	if s == "" || s[0] == '-' || s[0] == '.' || s[0] >= '0' && s[0] <= '9' {
		return strconv.QuoteToASCII(s)
	}
	switch strings.ToLower(s) {
	case "true", "false", "null", "yes", "no", "on", "off", "y", "n":
		return strconv.QuoteToASCII(s)
	}
	return s
}

// visible returns the beginning of a text without control characters. Clients choose the names of parameters, and must not
// control the operator's terminal.
func visible(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return unicode.ReplacementChar
	}, short(s))
}

// short returns the beginning of a text.
func short(s string) string {
	s = strings.ToValidUTF8(s, "\uFFFD")
	if len(s) <= maxText {
		return strings.Clone(s) // the text may be a part of a long body
	}
	cut := maxText
	for !utf8.RuneStart(s[cut]) {
		cut--
	}
	return s[:cut] + "…"
}
