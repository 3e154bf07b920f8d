package importer

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/node/inherit"
)

// withoutHiddenGuards removes the guarded routes of a listener that can never apply, here as in the original, since Pharos
// refuses them. It returns the listener's comments for the routes that remain, with one for each that is gone.
func withoutHiddenGuards(l *config.Listener, comments Comments) Comments {
	hidden := maps.Collect(inherit.Hidden(l))
	if len(hidden) == 0 {
		return comments
	}
	var routes []config.Route
	places, notes := make([]int, len(l.Routes)), Comments{}
	for i, r := range l.Routes {
		places[i] = len(routes)
		if by, is := hidden[i]; is {
			other := &l.Routes[by]
			notes["routes"] = append(notes["routes"], fmt.Sprintf(
				"CHECK: the guard of route %s never applies where route %s matches, as in the original", r.Name, other.Name))
			if r.Hosts = inherit.HostsOutside(&r, other); len(r.Hosts) == 0 {
				places[i] = -1
				continue
			}
		}
		routes = append(routes, r)
	}
	for path, lines := range comments {
		var i int
		if _, err := fmt.Sscanf(path, "routes[%d]", &i); err == nil && i < len(places) {
			if places[i] < 0 {
				continue
			}
			_, rest, _ := strings.Cut(path, "]")
			path = fmt.Sprintf("routes[%d]%s", places[i], rest)
		}
		notes[path] = slices.Concat(lines, notes[path])
	}
	l.Routes = routes
	return withoutHiddenGuards(l, notes) // Another route may hide the other hosts.
}
