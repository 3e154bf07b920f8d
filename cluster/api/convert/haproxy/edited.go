package haproxy

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/api/convert"
	"github.com/pharos-lb/pharos/cluster/api/convert/directive"
	"github.com/pharos-lb/pharos/cluster/registry"
)

// This file is about the order in which HAProxy changes header fields. A rule sees what earlier ones have made of a
// request, while a route sees what the client has sent.

// edited is what a rule does with a header field of requests.
type edited struct{ how, name, value string }

// concerns reports whether an atom is about the field.
func (e *edited) concerns(a *atom) bool {
	return e != nil && !a.early && (a.on == field && strings.EqualFold(a.name, e.name) || a.on == host && strings.EqualFold(e.name, "host"))
}

// afterEdits returns what the rules so far make of an atom. If they leave it to the request, it is open. sure is false
// if it depends on a value that differs from request to request.
func (b *builder) afterEdits(a *atom) (v truth, sure bool) {
	for _, r := range slices.Backward(b.changes) {
		e := r.does.edits
		if !e.concerns(a) {
			continue
		}
		value := strings.ReplaceAll(e.value, "$$", "$")
		if a.on == host {
			value = withoutPort(strings.ToLower(value))
		}
		switch {
		case e.how == "del":
			return no, true
		case a.texts == nil:
			return yes, true
		case strings.Contains(e.value, "${") || hasPortMark(e.value):
			return open, false
		case slices.ContainsFunc(a.texts, func(t text) bool { return t.holds(value) }):
			return yes, true
		case e.how == "set":
			return no, true
		}
	}
	return open, true
}

// checkFields reports a rule with a condition on a field to which an earlier one has given a part of the request.
func (b *builder) checkFields(r *rule) {
	if !slices.ContainsFunc(b.changes, func(before *rule) bool { return before.does.edits != nil }) {
		return
	}
	_, fields := r.when.with(field, yes)
	_, hosts := r.when.with(host, yes)
	for _, a := range append(fields, hosts...) {
		if _, sure := b.afterEdits(a); !sure {
			b.c.account.Say(r.line, convert.Lost, "an earlier rule sets the header field, and routes compare the one that the client has sent")
		}
	}
}

// asItCame returns a formula whose atoms are about the request as it came, as those of a variable are.
func (c *converter) asItCame(f *formula) *formula {
	if f.op == is {
		a := *f.atom
		a.early = a.early || c.changed[partOf(a.on, a.name)] // Otherwise it is the same atom, of which more is known.
		return newAtom(a)
	}
	out := &formula{op: f.op}
	for _, p := range f.parts {
		out.parts = append(out.parts, c.asItCame(p))
	}
	return out
}

// partOf names a part of a request that rules can change: a header field in lower case, or "/" for the path. It is
// empty for other subjects.
func partOf(on subject, name string) string {
	return map[subject]string{field: strings.ToLower(name), host: "host", path: "/"}[on]
}

// changedBy returns the part of requests that a line changes, or "".
func changedBy(line *directive.Directive) string {
	how, what, _ := strings.Cut(line.Arg(1), "-")
	switch {
	case line.Words[0] == "reqrep" || line.Words[0] == "reqirep":
		return "/"
	case line.Words[0] != "http-request" || !slices.Contains([]string{"set", "add", "del", "replace"}, how):
	case what == "header" || what == "value":
		return strings.ToLower(strings.TrimSuffix(line.Arg(2), ":"))
	case what == "path" || what == "pathq" || what == "uri":
		return "/"
	}
	return ""
}

// reads returns the parts of the request that a formula is about, as rules have left them.
func (f *formula) reads() (parts []string) {
	if f.op == is && !f.atom.early {
		return []string{partOf(f.atom.on, f.atom.name)}
	}
	for _, p := range f.parts {
		parts = append(parts, p.reads()...)
	}
	return parts
}

// changedBefore reports whether a rule before an http-request may have changed one of some parts of the request.
func (c *converter) changedBefore(s *section, line *directive.Directive, parts []string) bool {
	if parts = slices.DeleteFunc(parts, func(part string) bool { return !c.changed[part] }); len(parts) == 0 {
		return false
	}
	changes := func(d *directive.Directive) bool { return slices.Contains(parts, changedBy(d)) }
	return slices.ContainsFunc(s.lines()[:slices.Index(s.lines(), line)], changes) || s.kind != "frontend" &&
		slices.ContainsFunc(c.sections, func(f *section) bool { return leadsTo(f, s) && slices.ContainsFunc(f.lines(), changes) })
}

// sampled finds the samples in a text that read the path, or else a header field, whose name is the group.
var sampled = regexp.MustCompile(`%\[(?:(?:path|pathq|url|base)[,\]]|(?:req\.)?f?hdr\(([^,)]+))`)

// partsIn returns the parts of the request that a line puts into a text.
func partsIn(line *directive.Directive) (parts []string) {
	for _, m := range sampled.FindAllStringSubmatch(textOf(line), -1) {
		parts = append(parts, cmp.Or(strings.ToLower(m[1]), "/"))
	}
	if strings.Contains(textOf(line), "%[base]") {
		parts = append(parts, "host")
	}
	if words := line.Words[:min(len(line.Words), 3)]; slices.Contains(words, "redirect") {
		switch {
		case slices.Contains(words, "scheme"):
			parts = append(parts, "host", "/")
		case slices.Contains(words, "prefix"):
			parts = append(parts, "/")
		}
	}
	return parts
}

// checkTexts reports a rule that holds, and takes a part of the request that an earlier one has changed.
func (b *builder) checkTexts(r *rule) {
	if len(b.c.changed) == 0 || r.stage != onRequest || r.line.Words[0] == "use_backend" || r.does.replaces != nil {
		return // Other checks are for these.
	}
	for _, part := range partsIn(r.line) {
		for _, before := range b.changes {
			e, w := before.does.edits, before.does.replaces
			if before.line != r.line && (e != nil && strings.EqualFold(e.name, part) || w != nil && part == "/" && w.mayMatch(b.have.paths)) {
				b.c.account.Say(r.line, convert.Lost, fmt.Sprintf("it takes what line %d has changed, and the variables of a route have what the client has sent", before.line.At.Line))
			}
		}
	}
}

// stage says when HAProxy applies a rule. A response passes the backend first, and then the frontend.
type stage uint8

const (
	onRequest stage = iota
	backendResponse
	frontendResponse
	backendLast // These two are of http-after-response, which also applies to what HAProxy answers itself.
	frontendLast
)

// stageOf returns the stage of a directive in a frontend or in a backend.
func stageOf(name string, frontend bool) stage {
	switch {
	case name == "http-after-response" && frontend:
		return frontendLast
	case name == "http-after-response":
		return backendLast
	case name != "http-response" && !strings.HasPrefix(name, "rsp"):
		return onRequest
	case frontend:
		return frontendResponse
	}
	return backendResponse
}

// inStages returns the rules that apply to a route in the order in which they do. pool says whether a server answers.
func inStages(rules []*rule, pool bool) []*rule {
	out := slices.DeleteFunc(slices.Clone(rules), func(r *rule) bool {
		return !pool && (r.stage == backendResponse || r.stage == frontendResponse)
	})
	slices.SortStableFunc(out, func(a, b *rule) int { return cmp.Compare(a.stage, b.stage) })
	return out
}

// ownHeaders gives a route that answers by itself the header fields of http-after-response.
func (c *changes) ownHeaders(r *registry.Route) {
	var to *map[string]string
	var response header
	switch {
	case r.Redirect != nil:
		to, response = &r.Redirect.Headers, c.ownResponse(r.Redirect.Status)
	case r.Respond != nil && !r.Respond.Close:
		to, response = &r.Respond.Headers, c.ownResponse(r.Respond.Status)
	default:
		return
	}
	for _, edits := range []map[string][2]string{response.set, response.add} {
		for _, one := range edits {
			name, value := one[0], one[1]
			taken := len(*to) == 64
			all := map[string]string{name: value}
			for have, text := range *to {
				all[have], taken = text, taken || strings.EqualFold(have, name)
			}
			if taken || strings.Contains(value, "$") || registry.Unfit("response_header", name) != "" {
				c.c.account.Say(c.builder.frontend.head, convert.Lost, "routes that answer by themselves lack "+name+" of http-after-response: write it in their headers")
				continue
			}
			*to = all
		}
	}
}
