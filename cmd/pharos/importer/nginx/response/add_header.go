// Package response converts the directives that change the headers and the bodies of responses.
package response

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cmd/pharos/importer"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/allowed"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/directive"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/auth"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/header"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/parse"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/request"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/resolve"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/vars"
)

// Headers converts add_header, expires and more_set_headers.
type Headers struct {
	resolve.Env
	Auth *auth.Converter
}

// OfOwnResponse gives the fields of a response with a status that nginx makes itself.
func (c *Headers) OfOwnResponse(at *resolve.Scope, p request.Place, status int, add func(name, value string)) {
	p.Vars.Response = vars.NoServer
	more := slices.DeleteFunc(c.moreFields(at, p), func(f moreField) bool {
		return f.value == "" || strings.EqualFold(f.name, "Cache-Control") && c.expires(at, p, status) != "" // expires replaces it.
	})
	c.addedHeaders(at, p, status, func(name, value string) {
		if i := slices.IndexFunc(more, func(f moreField) bool { return strings.EqualFold(f.name, name) }); i >= 0 {
			if strings.EqualFold(name, "Set-Cookie") {
				c.Say(more[i].from, importer.Lost, "a route can add only one cookie: make the server add the others")
			} else if !strings.EqualFold(name, "Content-Type") {
				value = more[i].value + ", " + value
			}
			more = slices.Delete(more, i, i+1)
		}
		add(name, value)
	})
	for _, f := range more {
		add(f.name, f.value)
	}
}

// addedHeaders gives the fields that add_header and expires add to responses with a status.
func (c *Headers) addedHeaders(at *resolve.Scope, p request.Place, status int, add func(name, value string)) {
	var names []string
	values := map[string]string{} // by the names in lower case
	for _, d := range at.List("add_header") {
		switch {
		case strings.Contains(d.Arg(2), vars.CacheStatus): // See cache.Converter.CacheFields.
			c.Say(d, importer.NotNeeded, "no route with this header has a cache")
			continue
		case c.Context.Answered[d.Arg(2)] && p.Passed.Auth == nil && !c.Context.Settable[d.Arg(2)[1:]] && (!auth.HasAuthRequest(at) || c.Auth.CopiesAnswer(at, p, d)): // The package auth converts these.
			c.Say(d, importer.NotNeeded, "the variable is empty without auth_request")
			continue
		case slices.Contains(header.Reserved, strings.ToLower(d.Arg(1))):
			c.Say(d, importer.NotNeeded, "Pharos sets this header itself")
			continue
		case importer.AdvertisesHTTP3(d.Arg(1), d.Arg(2)):
			c.Say(d, importer.NotNeeded, importer.OwnAltSvc)
			continue
		case status >= 400 && d.Arg(3) != "always":
			c.Say(d, importer.Converted, "")
			continue
		}
		value, note := vars.FieldValue(d.Arg(2))
		value, ok := p.Vars.ForField().Text(header.InOneLine(value))
		if strings.Contains(value, "?${query}") {
			note = vars.EmptyQueryNote
		} else if note == "" && d.Arg(3) == "always" && strings.Contains(value, "${server.") {
			note = "in the errors that Pharos generates, such as 502, the variables of servers are empty"
		}
		name, lower := d.Arg(1), strings.ToLower(d.Arg(1))
		switch _, seen := values[lower]; {
		case !ok:
			c.Say(d, importer.Lost, value+" has no equivalent in headers")
		case seen && lower == "content-type":
			c.Say(d, importer.Lost, "a response can have only one Content-Type")
		case seen && lower == "set-cookie":
			c.Say(d, importer.Lost, "a route can add only one cookie: make the server add the others")
		case !header.IsValid(name, value):
			c.Say(d, importer.Lost, "this is not a valid response header")
		case value == "":
			c.Say(d, importer.NotNeeded, "a header without a value is not sent")
		case seen: // RFC 9110 section 5.3
			values[lower] += ", " + value
			c.Say(d, importer.Converted, "this value is joined with the previous value in one header")
		case len(names)+len(at.List("expires")) >= allowed.EditedHeaders:
			c.Say(d, importer.Lost, header.TooMany)
		default:
			values[lower], names = value, append(names, name)
			c.Say(d, importer.Converted, note)
		}
	}
	cacheControl := values["cache-control"] // It is combined with the value from expires.
	for _, name := range names {
		if lower := strings.ToLower(name); lower != "cache-control" {
			add(name, values[lower])
		}
	}
	lifetime := c.expires(at, p, status)
	if parts := slices.DeleteFunc([]string{lifetime, cacheControl}, func(p string) bool { return p == "" }); len(parts) > 0 && !slices.Contains(strings.Split(cacheControl, ", "), lifetime) {
		add("Cache-Control", strings.Join(parts, ", "))
	} else if cacheControl != "" {
		add("Cache-Control", cacheControl)
	}
}

// OfBackend adds the fields of add_header and expires to the responses of servers. Errors get only those with the
// word always.
func (c *Headers) OfBackend(at *resolve.Scope, p request.Place, w *config.Rewrite) {
	always := map[string]string{} // by the names in lower case
	p.Vars.Response = vars.AServer
	c.moreOfServers(at, p, &w.ResponseHeaders)
	c.addedHeaders(at, p, 500, func(name, value string) {
		header.Set(&w.ResponseHeaders.Add, name, value)
		always[strings.ToLower(name)] = value
	})
	c.addedHeaders(at, p, 200, func(name, value string) {
		had, both := always[strings.ToLower(name)]
		if !both && strings.EqualFold(name, header.HSTS) { // It does no harm in an error, and can then move to the listener.
			header.Set(&w.ResponseHeaders.Add, name, value)
			return
		}
		fields, parts := &w.SuccessHeaders.Add, strings.Split(value, ", ")
		if both {
			parts = slices.DeleteFunc(parts, func(part string) bool { return slices.Contains(strings.Split(had, ", "), part) })
		} else if name == "Cache-Control" && c.expires(at, p, 200) != "" {
			fields = &w.SuccessHeaders.Set // expires replaces the server's field
		}
		if len(parts) > 0 {
			header.Set(fields, name, strings.Join(parts, ", "))
		}
	})
}

// OfFailures gives a route's own errors the fields that nginx adds to them, or reports that they lack one.
func (c *Headers) OfFailures(at *resolve.Scope, p request.Place, r *config.Route) {
	c.OfOwnResponse(at, p, 500, func(name, value string) {
		if importer.AddFailureHeader(r, name, value) {
			return
		}
		for _, d := range at.List("add_header") {
			switch note := "the errors that Pharos generates, such as 401 or 502, do not get this " + name; {
			case d.Arg(3) != "always" || !strings.EqualFold(d.Arg(1), name):
			case importer.DescribesBody(name):
				c.Server.Remark(d, note)
			default:
				c.Say(d, importer.Lost, note+": add a fixed value to the route's failure_headers")
			}
		}
	})
}

// HideServer removes the servers' Server field if server_tokens shows that the operator hides versions. nginx always
// replaces that field, unless it is told to pass it.
func (c *Headers) HideServer(at *resolve.Scope, pass *directive.Directive, e *config.HeaderEdit) {
	d := at.Get("server_tokens")
	if d == nil || directive.WithAny("on", "build")(d) || slices.ContainsFunc(at.List(pass.Name()+"_header"), directive.WithAny("server")) || header.NameIn(e.Set, "Server") != "" {
		return
	}
	if len(e.Remove) >= allowed.EditedHeaders {
		c.Say(d, importer.Lost, header.TooMany)
		return
	}
	c.Say(d, importer.Converted, "")
	e.Remove = header.WithName(e.Remove, "Server")
}

// expires returns the value of Cache-Control that expires adds to responses with a status, if it does.
func (c *Headers) expires(at *resolve.Scope, p request.Place, status int) (value string) {
	expires := at.Get("expires")
	if expires == nil || status >= 400 {
		return ""
	}
	word, _ := p.Vars.Text(expires.Arg(1))
	value, ok := cacheControlOf(word)
	switch {
	case !ok:
		c.Say(expires, importer.Lost, "this form of expires is not converted: set Cache-Control with max-age in seconds")
	case value == "":
		c.Say(expires, importer.Converted, "")
	default:
		c.Say(expires, importer.Converted, expiresNote)
	}
	return value
}

const expiresNote = "this becomes Cache-Control, which takes precedence over Expires"

// cacheControlOf returns the value of Cache-Control for the argument of expires. It is empty if that changes nothing.
func cacheControlOf(word string) (value string, ok bool) {
	switch word {
	case "off", "":
		return "", true
	case "epoch":
		return "no-cache", true
	case "max":
		return "max-age=315360000", true
	}
	switch t, ok := parse.Duration(strings.TrimLeft(word, "+-")); {
	case !ok:
		return "", false
	case word[0] == '-' && t > 0:
		return "no-cache", true
	default:
		return fmt.Sprintf("max-age=%d", t/time.Second), true
	}
}

// StatusesFor returns the statuses to which an add_header or expires applies, as their manual lists them. nil stands for all.
func StatusesFor(d *directive.Directive) []int {
	if d.Arg(3) == "always" {
		return nil
	}
	return []int{200, 201, 204, 206, 301, 302, 303, 304, 307, 308}
}

// moreField is what more_set_headers or more_clear_headers, of a module that many packages have, make of one field.
type moreField struct {
	name, value string // without a value, the field is taken out
	from        *directive.Directive
}

// moreFields returns these fields of a block. Unlike with add_header, those of the blocks around it count as well,
// and the last word on a name holds.
func (c *Headers) moreFields(at *resolve.Scope, p request.Place) []moreField {
	if at == nil {
		return nil
	}
	all := c.moreFields(at.Up, p)
	for _, d := range at.All("more_set_headers", "more_clear_headers") {
		if slices.ContainsFunc(d.Args(), func(word string) bool { return strings.HasPrefix(word, "-") }) {
			c.Say(d, importer.Lost, "the options of this directive are not converted: use the route's rewrite.response_rules")
			continue
		}
		for _, word := range d.Args() {
			name, value, _ := strings.Cut(word, ":")
			if name = strings.TrimSpace(name); d.Name() == "more_clear_headers" {
				value = ""
			}
			text, ok := p.Vars.ForField().Text(header.InOneLine(value))
			switch {
			case importer.AdvertisesHTTP3(name, value):
				c.Say(d, importer.NotNeeded, importer.OwnAltSvc)
			case !ok:
				c.Say(d, importer.Lost, text+" has no equivalent in headers")
			case slices.Contains(header.Reserved, strings.ToLower(name)):
				c.Say(d, importer.NotNeeded, "Pharos sets this header itself")
			case strings.HasSuffix(name, "*") || !header.IsValid(name, text):
				c.Say(d, importer.Lost, "this header is invalid or has a wildcard: list each header by its exact name in the route's rewrite.response_headers")
			default:
				c.Say(d, importer.Converted, "")
				all = append(slices.DeleteFunc(all, func(f moreField) bool { return strings.EqualFold(f.name, name) }), moreField{name, text, d})
			}
		}
	}
	return all
}

// moreOfServers has these fields replace those of servers, whatever the status is.
func (c *Headers) moreOfServers(at *resolve.Scope, p request.Place, e *config.HeaderEdit) {
	for _, f := range c.moreFields(at, p) {
		if f.value != "" {
			header.Set(&e.Set, f.name, f.value)
		} else {
			e.Remove = header.WithName(e.Remove, f.name)
		}
	}
}

// MoreOfFiles reports those of these fields that files cannot have otherwise.
func (c *Headers) MoreOfFiles(at *resolve.Scope, p request.Place) {
	p.Vars.Response = vars.NoServer
	for _, f := range c.moreFields(at, p) {
		if slices.Contains([]string{"content-type", "etag", "last-modified", "accept-ranges"}, strings.ToLower(f.name)) {
			c.Say(f.from, importer.Lost, "Pharos derives this header from the file, so it cannot be changed")
		}
	}
}
