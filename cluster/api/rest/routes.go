package rest

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/pharos-lb/pharos/cluster/api/calls"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
)

// route is a path with its call.
type route struct {
	calls.Route
	call string // method of the service Control
}

// routes has the paths of all calls.
var routes = func() (all []route) {
	for _, c := range calls.All {
		for _, r := range c.Routes {
			all = append(all, route{r, c.Name})
		}
	}
	return all
}()

// serve answers a request. Most routes take and return the JSON of the call's messages.
func (c *call) serve() {
	switch {
	case c.call == "Get":
		getConfig(c)
	case c.Path == calls.ConfigPath:
		putConfig(c)
	case c.call == "BeginTrial":
		putTrial(c)
	case c.call == "Watch":
		watch(c)
	case c.Verb != http.MethodGet && c.r.Header["If-Match"] != nil: // To ignore it would make the change that it is to prevent.
		c.fail(invalid("If-Match works only with PUT of a whole document: for a rollback, send base; otherwise remove the header"))
	default:
		c.plain()
	}
}

// method returns the name of the call in gRPC.
func (r *route) method() string {
	return "/" + pharosv1.Control_ServiceDesc.ServiceName + "/" + r.call
}

// inBody says whether the fields of the request are in a JSON body. Otherwise, they are in the
// query.
func (r *route) inBody() bool { return r.Verb == http.MethodPost }

// find returns the route of a request, with the values of its variables. If the path has no such
// method, it returns the methods that it has.
func find(verb, path string) (found *route, values map[string]string, allowed []string) {
	if verb == http.MethodHead {
		verb = http.MethodGet
	}
	for i := range routes {
		values, ok := match(routes[i].Path, path)
		if !ok {
			continue
		}
		if routes[i].Verb == verb {
			return &routes[i], values, nil
		}
		if !slices.Contains(allowed, routes[i].Verb) {
			allowed = append(allowed, routes[i].Verb)
		}
	}
	return nil, nil, allowed
}

// match compares a path with that of a route.
func match(pattern, path string) (values map[string]string, ok bool) {
	pattern, action, _ := strings.Cut(pattern, ":")
	if action != "" {
		if path, ok = strings.CutSuffix(path, ":"+action); !ok {
			return nil, false
		}
	}
	want, is := strings.Split(pattern, "/"), strings.Split(path, "/")
	if len(want) != len(is) {
		return nil, false
	}
	values = map[string]string{}
	for i, segment := range want {
		name, variable := strings.CutPrefix(segment, "{")
		switch {
		case !variable && segment != is[i], variable && (is[i] == "" || strings.Contains(is[i], ":")):
			return nil, false
		case variable:
			values[strings.TrimSuffix(name, "}")] = is[i]
		}
	}
	return values, true
}

// variables returns the names of the variables of a path.
func (r *route) variables() []string {
	var names []string
	for segment := range strings.SplitSeq(r.Path, "/") {
		if rest, ok := strings.CutPrefix(segment, "{"); ok {
			name, _, _ := strings.Cut(rest, "}")
			names = append(names, name)
		}
	}
	return names
}

// fixed returns the fields of the request that follow from the path.
func (r *route) fixed(values map[string]string) url.Values {
	fixed := url.Values{}
	used := ""
	for field, template := range r.Sets {
		used += template
		for name, value := range values {
			template = strings.ReplaceAll(template, "{"+name+"}", value)
		}
		fixed.Set(field, template)
	}
	for _, name := range r.variables() {
		if !strings.Contains(used, "{"+name+"}") {
			fixed.Set(name, values[name])
		}
	}
	return fixed
}

// open returns the fields of the request that the caller can set.
func (r *route) open(message protoreflect.MessageDescriptor) []protoreflect.FieldDescriptor {
	var open []protoreflect.FieldDescriptor
	fixed := r.fixed(nil)
	for _, f := range fieldsOf(message) {
		if name := string(f.Name()); !slices.Contains(r.Omits, name) && !fixed.Has(name) {
			open = append(open, f)
		}
	}
	return open
}
