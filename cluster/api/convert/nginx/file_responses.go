package nginx

import (
	"maps"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/api/convert"
	"github.com/pharos-lb/pharos/cluster/registry"
)

// This file is about the header fields and the bodies of responses with a file.

// fieldNames has the directives that change the fields of responses.
var fieldNames = []string{"add_header", "expires", "more_set_headers", "more_clear_headers"}

// varies stands before a text with variables in the headers of files, until the method add knows the whole route. No valid
// value has this character.
const varies = "\x00"

// fileHeaders adds the fields of add_header and expires to files, and reports how Pharos serves them differently.
func (s *site) fileHeaders(at *scope, p place, f *registry.Files) {
	if s.varying == nil {
		s.varying, s.ownerOf = map[[2]string]*scope{}, map[*registry.Files]*scope{}
	}
	s.ownerOf[f] = at
	s.moreOfFiles(at, p)
	s.responseHeaders(at, p, 200, func(name, value string) {
		if strings.EqualFold(name, "Content-Type") {
			return // The name of a file determines its Content-Type.
		}
		if hasVariables(value, true) {
			s.varying[[2]string{name, value}] = at
			value = varies + value
		} else {
			value = plain(value)
		}
		set(&f.Headers, name, value)
	})
	s.fileTypes(at, f)
	s.differences(at, whereFiles)
}

// withoutAddedHeaders returns files without the fields that the route's rewrite adds anyway, which clients would get twice.
func withoutAddedHeaders(f *registry.Files, w *registry.Rewrite) *registry.Files {
	if f == nil {
		return nil
	}
	own := *f
	own.Headers = maps.Clone(f.Headers)
	maps.DeleteFunc(own.Headers, func(name, value string) bool {
		if text, marked := strings.CutPrefix(value, varies); marked {
			return w.ResponseHeaders.Add[name] == text || w.ResponseHeaders.Set[name] == text || w.SuccessHeaders.Add[name] == text
		}
		return plain(w.ResponseHeaders.Add[name]) == value || plain(w.SuccessHeaders.Add[name]) == value
	})
	return &own
}

// ofPathRegex finds a group of the path. A route with files need not have the location's regex.
var ofPathRegex = convert.Pattern(`\$\{?[1-9]`)

// moveVaryingHeaders moves the fields with variables from a route's files to its rewrite, which alone can have them.
// That applies to all responses of the route, so a field is lost if only some of them have it.
func (s *site) moveVaryingHeaders(r *registry.Route) {
	if r.Files == nil || len(s.varying) == 0 {
		return
	}
	f := *r.Files // Other routes may have the same files.
	all, ofFallback := f.Headers, f.FallbackHeaders
	r.Files, f.Headers, f.FallbackHeaders = &f, withoutVarying(all), withoutVarying(ofFallback)
	inherits := len(ofFallback) > 0 && f.FallbackHeaders == nil && f.Headers != nil // The fallback would get the fields of other files.
	for _, fields := range []map[string]string{all, ofFallback} {
		for _, name := range slices.Sorted(maps.Keys(fields)) {
			text, marked := strings.CutPrefix(fields[name], varies)
			everywhere := r.Pool == "" && !inherits && (ofFallback == nil || all[name] == ofFallback[name])
			switch {
			case !marked:
			case everywhere && !ofPathRegex().MatchString(text):
				addToFiles(r, name, text)
			default:
				s.loseVarying(name, text)
			}
		}
	}
}

func withoutVarying(fields map[string]string) map[string]string {
	own := maps.Clone(fields)
	if maps.DeleteFunc(own, func(_, value string) bool { return strings.HasPrefix(value, varies) }); len(own) == 0 {
		return nil
	}
	return own
}

// addToFiles gives a route without servers a field for its responses.
func addToFiles(r *registry.Route, name, text string) {
	w := registry.Rewrite{}
	if r.Rewrite != nil {
		w = *r.Rewrite
	}
	w.SuccessHeaders.Add = maps.Clone(w.SuccessHeaders.Add)
	set(&w.SuccessHeaders.Add, name, text)
	r.Rewrite = &w
}

func (s *site) loseVarying(name, text string) {
	for _, d := range s.varying[[2]string{name, text}].list("add_header", "more_set_headers") {
		if d.Arg(1) == name || d.Name() != "add_header" && strings.Contains(strings.Join(d.Words, " "), name+":") {
			s.Say(d, convert.Lost, "a header of static files can have variables only if all responses of the route have it, and no group of the path")
		}
	}
}

// substituteInFiles converts the sub_filter of a location with files.
func (s *site) substituteInFiles(at *scope, p place, r *registry.Route) {
	if len(at.list("sub_filter")) == 0 {
		return
	}
	r.Rewrite = &registry.Rewrite{}
	if s.substitute(at, p, r); r.Rewrite.ResponseBody == nil {
		r.Rewrite = nil
	} else if b := r.Rewrite.ResponseBody; b.Types != nil {
		b.Types = withTypesOfFiles(b.Types)
	}
}

// checkSubstitution reports a sub_filter that applies to only one of two locations whose responses come from one route.
// The first may be nil.
func (s *site) checkSubstitution(one, other *scope) {
	if one == nil {
		return
	}
	first, second := one.list("sub_filter"), other.list("sub_filter")
	if slices.Equal(first, second) {
		return
	}
	for _, d := range slices.Concat(first, second) {
		s.Say(d, convert.Lost, "a route replaces texts in all of its responses, but nginx replaces others in the files than in their fallback: write the same sub_filter for both")
	}
}
