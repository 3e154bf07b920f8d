package nginx

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/pharos-lb/pharos/cluster/api/convert"
	"github.com/pharos-lb/pharos/cluster/api/convert/allowed"
	"github.com/pharos-lb/pharos/cluster/api/convert/directive"
	"github.com/pharos-lb/pharos/cluster/registry"
)

// packaged is where Debian's package has its files, to which a relative root belongs.
const packaged = "/usr/share/nginx"

// samePath writes the other variables for a request's path as $uri.
var samePath = strings.NewReplacer("${uri}", "$uri", "$document_uri", "$uri", "$request_uri", "$uri")

// tryFiles converts try_files. It reports whether that made the route.
func (s *site) tryFiles(at *scope, p place, d *directive.Directive, asks bool) bool {
	last := d.Arg(len(d.Words) - 1)
	files, index := false, "none" // whether files are looked for, and which one for a directory
	fallback := ""                // a file that comes behind those of the path
	s.Say(d, convert.Converted, "")
	for _, word := range d.Words[1:max(1, len(d.Words)-1)] {
		word = samePath.Replace(word)
		switch rest, found := strings.CutPrefix(word, "$uri"); {
		case found && rest == "":
			files = true
		case found && rest == "/":
			files, index = true, ""
		case found && strings.HasPrefix(rest, "/") && isField(rest[1:], ""):
			files, index = true, rest[1:]
			s.late[d] = "a request for a directory without a trailing slash is redirected to the path with the slash"
		case found && strings.HasPrefix(rest, ".") && isField(rest, "") && len(p.endings) < allowed.Endings:
			files = true
			if !slices.Contains(p.endings, rest) {
				p.endings = append(slices.Clip(p.endings), rest)
			}
		case files && p.first == "" && isPath(word) && !strings.HasSuffix(word, "/") && word != "/dev/null":
			fallback = cmp.Or(fallback, word)
		case isPath(word) && !strings.HasSuffix(word, "/") && word != "/dev/null" && at.get("root") != nil && p.first == "":
			files, p.first = true, word
			s.Say(d, convert.Converted, word+" is served for all requests while that file exists")
		case strings.Contains(word, "$"):
			files = true
			s.Say(d, convert.Lost, "Pharos looks up files only by the request path with an optional suffix, not as "+word)
		}
	}
	if index == "" && !strings.HasPrefix(last, "=") && at.value("autoindex") != "on" {
		s.late[d] = "a directory without an index file gets " + cmp.Or(fallback, last) + ", while nginx answers 403"
	}
	if index == "index.html" {
		index = ""
	}
	p = p.comesFrom(d)
	p.index = index
	if pass := at.own("proxy_pass"); pass != nil && files && (at.get("root") != nil || !strings.HasPrefix(last, "@")) {
		s.Say(d, convert.Lost, "nginx forwards only the requests for which a local file exists, but Pharos forwards all requests")
		return false
	}
	if files && p.files != nil && p.atOneFile() {
		s.files(at, p, "", asks)
		return true
	}
	if fallback != "" {
		if !strings.HasPrefix(last, "=") {
			s.Say(d, convert.Converted, fallback+" must exist, because Pharos never falls back to "+last)
		}
		s.files(at, p, fallback, asks)
		return true
	}
	// What is looked for last has servers, or is a file or a status.
	var then func(p place)
	to, _, _ := strings.Cut(last, "?")
	s.rewrittenAgain(d, to)
	switch l := s.server.find(to); {
	case strings.HasPrefix(last, "@"):
		named := s.server.namedLocation(last)
		if named == nil {
			s.Say(d, convert.Lost, "there is no location "+last)
			s.answer(at, p, 404)
			return true
		}
		s.Say(named, convert.Converted, "")
		then = func(p place) {
			p.index = ""
			s.goOn(at, newScope(named, s.server.scope), p.comesFrom(named), d)
		}
	case strings.HasPrefix(last, "="):
		status, err := numberIn(last[1:], allowed.Status)
		if !files && err == nil {
			s.answer(at, p, status)
			return true
		}
		if status != 404 {
			s.Say(d, convert.Lost, "Pharos answers 404 for a missing file and cannot use another status")
		}
	case strings.Contains(to, "$") && !strings.HasPrefix(to, "$uri"):
		s.Say(d, convert.Lost, "the fallback cannot contain variables: write a route for each value of "+to+"; until then, these requests get 404")
	case !isPath(to):
	case l.Directive != at.Directive && len(l.All("proxy_pass", "fastcgi_pass", "uwsgi_pass", "scgi_pass", "return")) > 0:
		target, ok := p.vars.text(last)
		if !ok {
			s.Say(d, convert.Lost, target+" has no equivalent in a path")
			target = to
		}
		then = func(p place) { s.goOn(at, l.scope, p.at(ownQuery(target)), d) }
	default:
		if l.Directive != at.Directive && directoryOf(l.scope) != directoryOf(at) && (at.own("alias") == nil || !strings.HasPrefix(to, newLocationName(at.Directive).prefix)) {
			s.Say(d, convert.Lost, to+" is in another directory: copy it into this one")
		}
		if login := loginOf(l.scope); l.Directive != at.Directive && (login != "" && login != loginOf(at) || deniesOthers(at, l.scope) || rewrites(l.Directive, to)) {
			s.Say(d, convert.Lost, "the location of "+to+" has its own rules, which Pharos does not apply to a fallback: copy them into this location")
		}
		if strings.HasSuffix(to, "/") {
			p.index = ""
		}
		s.files(at, p, to, asks)
		return true
	}
	if then == nil {
		s.files(at, p, "", asks)
		return true
	}
	if root := at.get("root"); files && root != nil && at.get("alias") == nil && !strings.Contains(root.Arg(1), "$") {
		s.Say(root, convert.Converted, "the directory must exist on every node")
		if p.target != "" {
			s.Say(d, convert.Lost, "Pharos looks up files by the original path, not by the rewritten one")
		}
		p.files = &registry.Files{Root: rootOf(root), Index: index, Endings: p.endings, First: p.first}
		s.fileHeaders(at, p, p.files)
	} else if files && cmp.Or(root, at.get("alias")) != nil {
		s.Say(d, convert.Lost, "to serve files before a backend server, use a root without variables; until then, "+last+" gets all requests")
	}
	then(p)
	return true
}

// fileTest converts an if that asks for a file, as people wrote before there was try_files. It reports
// whether it is one, and whether no request of the place is left.
func (s *site) fileTest(at *scope, p *place, d *directive.Directive, rest []*directive.Directive, then next) (found, done bool) {
	test, missing := strings.CutPrefix(strings.Trim(d.Arg(1), "( "), "!")
	what := strings.Trim(d.Arg(2), ") ")
	root := at.get("root")
	if test != "-f" && test != "-e" || what != "$request_filename" && what != "$document_root$uri" && what != "$document_root$request_uri" || root == nil || strings.Contains(root.Arg(1), "$") {
		return false, false
	}
	f := &registry.Files{Root: rootOf(root), Index: "none"}
	inner := inOrder(d)
	servers := len(at.All("proxy_pass", "grpc_pass")) > 0
	if test == "-e" { // which a directory passes too
		f.Index = ""
	}
	if p.target != "" && !p.atOneFile() {
		s.Say(d, convert.Lost, "Pharos looks up files by the original path, not by the rewritten one")
	}
	switch {
	case missing && p.target != "" && p.files != nil: // the request has been here before
	case missing && !servers && (len(inner) > 0 || len(d.All("proxy_pass", "grpc_pass")) > 0):
		// The rest of the location has the files.
		taken := p.comesFrom(d)
		taken.files = f
		s.fileHeaders(at, taken, f)
		s.flow(newScope(d, at), taken, append(inner, rest...), then)
		done = true
	case !missing && len(inner) <= 1 && len(d.All("rewrite", "return", "proxy_pass")) == 0:
		s.fileHeaders(newScope(d, at), *p, f)
		p.files = f
	default:
		return false, false
	}
	if at.Directive == s.server.Directive && slices.ContainsFunc(at.All("location"), refusesSome) {
		s.Say(d, convert.Lost, "Pharos sends the files before a location can refuse the request: move try_files into the locations")
	}
	s.Say(d, convert.Converted, "")
	s.Say(root, convert.Converted, "the directory must exist on every node")
	for _, step := range inner {
		s.Say(step, convert.Converted, "")
	}
	return true, done
}

// directoryOf returns what says where the files of a block are.
func directoryOf(at *scope) string {
	if d := at.get("alias"); d != nil {
		return d.String()
	}
	return strings.TrimRight(at.value("root"), "/")
}

// rootOf returns the directory that a root names.
func rootOf(d *directive.Directive) string {
	root := d.Arg(1)
	if !path.IsAbs(root) {
		root = path.Join(packaged, root)
	}
	return cmp.Or(strings.TrimRight(root, "/"), "/")
}

// fieldNames has the directives that change the fields of responses.
var fieldNames = []string{"add_header", "expires", "more_set_headers", "more_clear_headers"}

// fileHeaders adds the fields of add_header and expires to files, and reports how Pharos serves them differently.
func (s *site) fileHeaders(at *scope, p place, f *registry.Files) {
	s.moreOfFiles(at, p)
	s.responseHeaders(at, p, 200, func(name, value string) {
		if strings.EqualFold(name, "Content-Type") {
			return // that of a file follows from its name
		}
		if hasVariables(value, true) {
			for _, d := range at.list("add_header") {
				if d.Arg(1) == name {
					s.Say(d, convert.Lost, "response headers for static files cannot contain variables")
				}
			}
			return
		}
		set(&f.Headers, name, plain(value))
	})
	s.fileTypes(at, f)
	s.differences(at, whereFiles)
}

// files makes the route for files of a directory.
func (s *site) files(at *scope, p place, fallback string, asks bool) {
	root, alias := at.get("root"), at.get("alias")
	if alias != nil && at.up != nil && alias != at.own("alias") && at.own("root") != nil {
		alias = nil
	}
	r := p.route()
	f := &registry.Files{Fallback: fallback, Endings: p.endings, First: p.first}
	d := cmp.Or(alias, root)
	from, to, replaces := registry.ReplacedPrefix(strings.Replace(p.region.whole, "(.*).*", "(.*)", 1), at.value("alias"))
	replaces = replaces && d == alias && strings.HasSuffix(from, "/") && strings.HasSuffix(to, "/") && isPath(from)
	switch {
	case d == nil:
		// What the package has there is a page that says that nginx works.
		s.answer(at, p, 404)
		return
	case strings.Contains(d.Arg(1), "$") && !replaces:
		s.Say(d, convert.Lost, "the directory cannot contain variables: write a route for each directory; until then, these requests get 404")
		s.answer(at, p, 404)
		return
	}
	s.Say(d, convert.Converted, "the directory must exist on every node")
	s.remark(d, hiddenNote)
	p = p.comesFrom(d)
	f.Root = d.Arg(1)
	if replaces { // as ^/img/(.*)$ with /srv/images/$1, which is the same as a prefix
		f.Root, p.region = to, region{prefix: from}
	}
	if !path.IsAbs(f.Root) {
		f.Root = path.Join(packaged, f.Root)
	}
	if d == alias && !s.alias(at, p, &r, f, d) {
		return
	}
	f.Root = cmp.Or(strings.TrimRight(f.Root, "/"), "/")
	if index := at.get("index"); index != nil {
		s.index(f, index)
	}
	f.Index = cmp.Or(p.index, f.Index)
	if p.files != nil && p.target == "" && p.files.Root != f.Root {
		s.Say(d, convert.Lost, "a route can serve files from only one directory: copy the files from "+p.files.Root+" into this one")
	}
	if p.target != "" && (d == alias || !rewrittenFiles(p, &r, f)) {
		s.Say(d, convert.Lost, "for static files, a rewrite can only point to one file or replace one directory with another")
	} else if p.target != "" {
		s.withoutSlash(p, r.Path)
	}
	for _, page := range at.list("error_page") {
		to := page.Arg(len(page.Words) - 1)
		if slices.Contains(page.Words, "404") && slices.Contains(page.Words, "=") || slices.Contains(page.Words, "404") && slices.Contains(page.Words, "=200") {
			if f.Fallback == "" && isPath(to) && !strings.HasSuffix(to, ".php") {
				f.Fallback, s.followed[page] = to, true
				s.Say(page, convert.Converted, "")
			}
		}
	}
	for _, name := range []string{"etag", "if_modified_since"} {
		if off := at.get(name); off != nil && off.Arg(1) == "off" {
			s.Say(off, convert.Lost, "Pharos always sends an ETag for files and answers matching conditional requests with 304: to stop clients from caching, add Cache-Control: no-store to files.headers")
		}
	}
	if named := at.get("server_name_in_redirect"); named != nil && named.Arg(1) == "on" && at.value("absolute_redirect") != "off" && f.Index != "none" {
		s.Say(named, convert.Lost, "the redirect that adds a trailing slash keeps the requested host: write a route that redirects the other hosts")
	}
	if a := at.get("autoindex"); a != nil && a.Arg(1) == "on" {
		s.Say(a, convert.Converted, "the directory listing looks different from nginx's")
		f.List = true
		s.differences(at, whereListed)
	}
	if d == root {
		s.notFound(at, f, d)
	}
	if len(f.Content) > 0 {
		*f = registry.Files{Content: f.Content}
	}
	if d := at.get("brotli_static"); d != nil && d.Arg(1) != "off" {
		f.Precompressed = []string{"br"}
		s.Say(d, convert.Converted, "")
	}
	if d := at.get("gzip_static"); d != nil && d.Arg(1) != "off" {
		f.Precompressed = append(f.Precompressed, "gzip")
		s.Say(d, convert.Converted, "")
	}
	r.Files = f
	s.fileHeaders(at, p, f)
	if f.Fallback != "" && d == root {
		// nginx looks for the location of the fallback, whose fields count.
		if l := s.server.find(f.Fallback); l.Directive != at.Directive && len(l.All(fieldNames...)) > 0 {
			var other registry.Files
			s.fileHeaders(l.scope, p, &other)
			f.FallbackHeaders = other.Headers
		}
	}
	if d == root {
		s.indexLocation(at, s.admitted(at, p, asks), f, d)
	}
	s.common(at, p, &r, asks)
	s.add(p, r)
}

// indexLocation makes a route for the directory of a location, if its index file has a location with other fields or
// rules: nginx looks for that one.
func (s *site) indexLocation(at *scope, p place, f *registry.Files, root *directive.Directive) {
	directory := cmp.Or(p.region.exact, p.region.prefix, "/")
	if p.target != "" || p.files != nil || f.Index == "none" || f.List || f.First != "" || !strings.HasSuffix(directory, "/") || !p.region.has(directory) {
		return
	}
	file := directory + cmp.Or(f.Index, "index.html")
	l := s.server.find(file)
	if l.Directive != at.Directive && (len(l.All("proxy_pass", "grpc_pass", "return")) > 0 || l.get("alias") == nil && directoryOf(l.scope) != directoryOf(at)) {
		s.Say(cmp.Or(at.get("index"), root), convert.Lost, "if there is a file "+file+", nginx handles "+directory+" in the location that matches that file: write a route for "+directory)
	}
	fields := f.Fallback != file && len(l.All(fieldNames...)) > 0 // A fallback has them already.
	rules := len(l.All("deny", "auth_basic", "auth_request")) > 0
	if !fields && !rules || l.Directive == at.Directive || directoryOf(l.scope) != directoryOf(at) || l.own("proxy_pass") != nil {
		return
	}
	p.region, p.label = region{exact: directory}, p.label+"-index"
	s.goOn(at, l.scope, p.at(strings.ReplaceAll(file, "$", "$$")), root)
}

// notFound has a page of the directory sent for paths that have no file, if error_page names one.
func (s *site) notFound(at *scope, f *registry.Files, root *directive.Directive) {
	for _, d := range at.list("error_page") {
		to := d.Arg(len(d.Words) - 1)
		if f.Fallback != "" || f.NotFound != "" || !slices.Contains(d.Words, "404") || !isPath(to) || strings.HasSuffix(to, "/") {
			continue
		}
		l := s.server.find(to)
		if l.own("alias") == nil && l.own("return") == nil && l.get("root") != nil && l.get("root").Arg(1) == root.Arg(1) && s.elsewhere(d) == nil {
			s.Say(d, convert.Converted, "")
			f.NotFound = to
		}
	}
}

// index names the file for a directory: the first one that needs no program.
func (s *site) index(f *registry.Files, d *directive.Directive) {
	for _, name := range d.Args() {
		if strings.HasSuffix(name, ".php") || !isField(name, "") {
			continue
		}
		if name != "index.html" {
			f.Index = name
		}
		note := ""
		if len(d.Words) > 2 {
			note = "Pharos uses only one index file: " + name
		}
		s.Say(d, convert.Converted, note)
		return
	}
	s.Say(d, convert.Lost, "Pharos sends static files unchanged")
}

// alias finds the directory for a location whose path the names of files do not have. It reports whether
// there is one.
func (s *site) alias(at *scope, p place, r *registry.Route, f *registry.Files, d *directive.Directive) bool {
	of := at
	for of.up != nil && of.own("alias") == nil {
		of = of.up
	}
	prefix := newLocationName(of.Directive).prefix
	if strings.Contains(d.Arg(1), "$") {
		prefix = p.region.prefix // that of the expression
	}
	if p.region.exact != "" {
		f.Root += strings.TrimPrefix(p.region.exact, cmp.Or(prefix, p.region.exact)) // the location may have more paths
		if root, ends := strings.CutSuffix(f.Root, p.region.exact); ends {
			f.Root = cmp.Or(root, "/")
			return true
		}
		text, err := s.draft.ReadFile(f.Root)
		if err != nil || len(text) > allowed.InlineBody || !utf8.Valid(text) {
			if directory, name := path.Split(f.Root); isPath("/"+name) && name != "" {
				f.Root, f.First = directory, "/"+name
				return true
			}
			s.Say(d, convert.Lost, "the file name must be the same as the name in the request path")
			s.answer(at, p, 404)
			return false
		}
		f.Content = []registry.InlineFile{{Path: p.region.exact, Body: string(text)}}
		return true
	}
	if p.region != (region{prefix: prefix}) || strings.HasSuffix(prefix, "/") != strings.HasSuffix(f.Root, "/") {
		if rest, ends := strings.CutSuffix(strings.TrimRight(f.Root, "/"), strings.TrimRight(prefix, "/")); ends && prefix != "" {
			f.Root = rest // the same as root
			return true
		}
		if p.region != (region{prefix: prefix}) {
			s.Say(d, convert.Lost, "this alias needs a plain path prefix: write a route with path set to the part before the file names")
			s.answer(at, p, 404)
			return false
		}
	}
	if !p.region.all() {
		if !strings.HasSuffix(prefix, "/") {
			s.late[of.Directive] = "the route matches " + prefix + " and the paths below it, while nginx also matches " + prefix + "x, which is outside the directory"
		}
		s.withoutSlash(p, prefix)
		r.Path, r.PathRegex = prefix, ""
	}
	if rest, inside := strings.CutPrefix(f.Fallback, strings.TrimRight(prefix, "/")+"/"); inside {
		f.Fallback = "/" + rest
	}
	return true
}

// withoutSlash makes the route for /img, which a route for /img/ with a path would take.
func (s *site) withoutSlash(p place, prefix string) {
	path := strings.TrimSuffix(prefix, "/")
	if path == prefix || path == "" {
		return
	}
	if l := s.server.find(path); l.prefix != prefix && p.region.exact != path {
		p.region, p.target, p.broken, p.inside = region{exact: path}, "", false, false
		p.index, p.first, p.endings = "", "", nil
		p.vars.set = maps.Clone(p.vars.set)
		maps.DeleteFunc(p.vars.set, func(name, _ string) bool { return name == "uri" || name == "document_uri" })
		s.arrive(p, l)
	}
}
