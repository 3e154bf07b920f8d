package config

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config/diag"
)

// FastCGI sends a route's requests to its pool by FastCGI, as for PHP-FPM. Scripts get the usual CGI variables (RFC
// 3875) except AUTH_TYPE, and each header as HTTP_NAME. REQUEST_URI is what the client sent, without dot segments, and
// the path after `rewrite` selects the script. That path is decoded, but %2F stays unless the listener's
// path_normalization decodes slashes.
//
// Each request has its own connection. A body without a length is buffered until it is complete. It gets 411 if it is
// larger than 16 MiB, or if such bodies already use their share of memory. Mirrors and error pools still get HTTP.
type FastCGI struct {
	// Root is the document root on the servers. SCRIPT_FILENAME is this directory followed by the script's path.
	Root string `json:"root" required:"true" format:"directory" max:"4096"`
	// Prefix is the path prefix that `root` replaces, like alias in nginx. Other paths get 404.
	Prefix string `json:"prefix" format:"route_path"`
	Index  string `json:"index" format:"token"` // the script for a path that ends with a slash, such as index.php
	// PathInfo splits the whole decoded path by two groups, into the script's path and PATH_INFO, as in `(.+?\.php)(/.*)`.
	// If it does not match, the whole path is the script.
	PathInfo string `json:"path_info" format:"regexp"`
	// LocalRoot is the directory in which the nodes have the same scripts. A request for a script that is not there
	// gets 404.
	LocalRoot string `json:"local_root" format:"directory" max:"4096"`
	Fallback  string `json:"fallback" format:"route_path"` // the script that runs instead of one that is not in local_root
	// RealPath makes the node resolve the symbolic links in `root`, which must then exist on the nodes too. Use it if a link
	// points to the current release, since PHP caches scripts by their paths.
	RealPath bool `json:"real_path"`
	// Parameters add CGI variables, or replace the usual ones, like fastcgi_param in nginx. An empty value omits a variable.
	Parameters map[string]string `json:"parameters" keys:"cgi_variable" max:"100"`
}

// UWSGI sends a route's requests to its pool by the uwsgi protocol. PATH_INFO is the path after rewrite. The other
// variables and the limits are those of FastCGI, without the variables about files.
type UWSGI struct {
	Modifier   int               `json:"modifier" range:"0..255"`                  // modifier1, which selects the server's plugin; 0 is WSGI
	Parameters map[string]string `json:"parameters" keys:"cgi_variable" max:"100"` // CGI variables to add or replace, like uwsgi_param in nginx; an empty value omits a variable
}

// Parameters returns the variables that the route gives to servers of FastCGI or uwsgi, and the key for that protocol.
// The key is empty if the servers speak HTTP.
func (r *Route) Parameters() (key string, parameters map[string]string) {
	switch {
	case r.FastCGI != nil:
		return "fastcgi", r.FastCGI.Parameters
	case r.UWSGI != nil:
		return "uwsgi", r.UWSGI.Parameters
	}
	return "", nil
}

// checkGateway checks a route whose servers speak FastCGI or uwsgi.
func (r *Route) checkGateway(c *Checker, path string) {
	c.Alone(path, r, "fastcgi", "uwsgi")
	key, parameters := r.Parameters()
	for _, name := range slices.Sorted(maps.Keys(parameters)) {
		if strings.Contains(parameters[name], "\x00") {
			c.Add(diag.Join(path+"."+key+".parameters", name), "must not have a NUL")
		}
	}
	f := r.FastCGI
	if f == nil {
		return
	}
	path += ".fastcgi"
	c.anchored(path+".path_info", f.PathInfo)
	if n := c.groupsOf(f.PathInfo); n >= 0 && n != 2 {
		c.Add(path+".path_info", `must have two groups, for the script and for what follows it, as in (.+?\.php)(/.*)`)
	}
	if f.LocalRoot == "" && c.Sure(path+".local_root") {
		c.Useless(path, *f, "local_root only", "fallback")
	}
	_, named := f.Parameters["SCRIPT_FILENAME"]
	same := func(a, b string) bool { return strings.TrimSuffix(a, "/") == strings.TrimSuffix(b, "/") }
	if r.Files != nil && len(r.Files.Scripts) > 0 && !named && same(r.Files.Root, f.Root) && !same(r.Path, f.Prefix) {
		c.Add(path+".prefix", "must be %s, since files has the same root: otherwise the servers look for other scripts than files has found", cmp.Or(r.Path, "/"))
	}
	if prefix := strings.TrimSuffix(f.Prefix, "/") + "/"; f.Fallback != "" && !strings.HasPrefix(f.Fallback, prefix) {
		c.Add(path+".fallback", "must begin with %s, which is the prefix", prefix)
	}
}

// gatewayPools checks the pools that routes reach by FastCGI or uwsgi.
func (c relations) gatewayPools() {
	users := map[string]*Route{}
	for i := range c.cfg.Listeners {
		for k := range c.cfg.Listeners[i].Routes {
			if r := &c.cfg.Listeners[i].Routes[k]; r.FastCGI != nil || r.UWSGI != nil {
				users[r.Pool] = r
				for _, s := range r.Split {
					users[s.Pool] = r
				}
				for _, n := range r.Needs {
					users[n.SparePool] = r
				}
			}
		}
	}
	if len(users) == 0 {
		return
	}
	for i := range c.cfg.Listeners {
		c.cfg.Listeners[i].checkGatewayPools(c.Checker, diag.Element("listeners", i), users)
	}
	for i := range c.cfg.Pools {
		p := &c.cfg.Pools[i]
		r := users[p.Name]
		if r == nil || p.Name == "" {
			continue
		}
		path := diag.Element("pools", i)
		key, _ := r.Parameters()
		for at, way := range p.connections(path) {
			if way.HTTP2 {
				c.Add(at+".http2", "cannot be used by route %s, which has %s: give that route its own pool", diag.Quote(r.Name), key)
			}
		}
		if h := p.HealthCheck; h != nil && (h.HTTP != "" || h.GRPC != nil) && h.Port == 0 &&
			slices.ContainsFunc(p.AllServers(), func(s Server) bool { return s.CheckPort == 0 && !s.Unchecked }) {
			c.Add(path+".health_check."+h.Kind(), "would send HTTP to a port that route %s uses for %s: remove this key for a TCP check, or name a port that speaks HTTP", diag.Quote(r.Name), key)
		}
	}
}

// checkGatewayPools refuses a listener that sends another protocol to a pool of FastCGI or uwsgi. Such requests would fail, and
// count against healthy servers. users has a route for each such pool.
func (l *Listener) checkGatewayPools(c *Checker, path string, users map[string]*Route) {
	sends := func(at, pool, protocol string) {
		if r := users[pool]; r != nil && pool != "" {
			if key, _ := r.Parameters(); key != protocol {
				c.Add(at, "would send %s to pool %s, which route %s uses for %s: name another pool", cmp.Or(protocol, "HTTP"), diag.Quote(pool), diag.Quote(r.Name), key)
			}
		}
	}
	if l.Protocol.HTTP() {
		sends(path+".pool", l.Pool, "")
	}
	for i := range l.Routes {
		r, at := &l.Routes[i], diag.Element(path+".routes", i)
		protocol, _ := r.Parameters()
		sends(at+".pool", r.Pool, protocol)
		for k, s := range r.Split {
			sends(diag.Element(at+".split", k)+".pool", s.Pool, protocol)
		}
		for k, n := range r.Needs {
			sends(diag.Element(at+".needs", k)+".spare_pool", n.SparePool, protocol)
		}
		for k, e := range r.ErrorPools {
			sends(diag.Element(at+".error_pools", k)+".pool", e.Pool, "")
		}
		if r.Mirror != nil {
			sends(at+".mirror.pool", r.Mirror.Pool, "")
		}
	}
}
