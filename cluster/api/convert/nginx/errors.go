package nginx

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/pharos-lb/pharos/cluster/api/convert"
	"github.com/pharos-lb/pharos/cluster/api/convert/allowed"
	"github.com/pharos-lb/pharos/cluster/api/convert/directive"
	"github.com/pharos-lb/pharos/cluster/registry"
)

// elsewhere returns the location with a server to which an error_page sends requests, or nil.
func (s *site) elsewhere(d *directive.Directive) *scope {
	to := d.Arg(len(d.Words) - 1)
	servers := []string{"proxy_pass", "fastcgi_pass", "uwsgi_pass", "scgi_pass"}
	if named := s.server.namedLocation(to); named != nil && len(named.All(servers...)) > 0 {
		return newScope(named, s.server.scope)
	}
	if !isPath(to) {
		return nil
	}
	if l := s.server.find(to); l != nil && len(l.All(servers...)) > 0 {
		return l.scope
	}
	return nil
}

// orElse makes the route for files of a directory where an error_page sends requests without a file to a
// server, as people wrote before there was try_files. It reports whether it is so.
func (s *site) orElse(at *scope, p place) bool {
	root := at.get("root")
	if root == nil || at.get("alias") != nil || strings.Contains(root.Arg(1), "$") {
		return false
	}
	for _, d := range at.list("error_page") {
		server := s.elsewhere(d)
		if server == nil || !slices.Contains(d.Words, "404") || server.Directive == at.Directive {
			continue
		}
		s.Say(d, convert.Converted, "requests that match no file go to the server")
		if !slices.Contains(d.Words, "=") {
			s.late[d] = "the client gets the server's status"
		}
		s.Say(server.Directive, convert.Converted, "")
		s.Say(root, convert.Converted, "the directory must exist on every node")
		p = p.comesFrom(d)
		if to := d.Arg(len(d.Words) - 1); isPath(to) {
			p.target = strings.ReplaceAll(to, "$", "$$")
		}
		p.files = &registry.Files{Root: rootOf(root), Index: p.index, Endings: p.endings, First: p.first, FirstOnly: p.firstOnly}
		if index := at.get("index"); index != nil && p.index == "" {
			s.index(p.files, index)
		}
		s.fileHeaders(at, p, p.files)
		p.failed = true
		s.goOn(at, server, p, d)
		return true
	}
	return false
}

// spare returns the location to which an error_page sends requests as they are when no server of a proxy_pass works,
// and the proxy_pass of that location. Both are nil if its servers cannot be backups.
func (s *site) spare(at *scope, d, first *directive.Directive) (*scope, *directive.Directive) {
	server := s.elsewhere(d)
	if server == nil || !strings.HasPrefix(server.Arg(1), "@") || !slices.Contains(d.Words, "502") && !slices.Contains(d.Words, "504") ||
		at.value("proxy_intercept_errors") == "on" { // see errorPools
		return nil, nil
	}
	pass := onlyPass(server)
	if pass == nil {
		return nil, nil
	}
	t, why := parseTarget(pass.Arg(1))
	if why != "" || t.uri != "" || strings.Contains(t.host, "$") || (t.scheme == "https") != strings.HasPrefix(first.Arg(1), "https") {
		return nil, nil
	}
	return server, pass
}

// spares makes backups of the servers that an error_page asks when no server of a location works.
func (s *site) spares(at *scope, p *pool, first *directive.Directive) {
	for _, d := range at.list("error_page") {
		server, pass := s.spare(at, d, first)
		if pass == nil {
			continue
		}
		t, _ := parseTarget(pass.Arg(1))
		other := s.httpPool(server, t, pass)
		if other == p {
			continue
		}
		for _, spare := range other.Servers {
			if !slices.ContainsFunc(p.Servers, func(have registry.Server) bool { return have.Address == spare.Address }) {
				spare.Backup, spare.Name = true, serverName(spare.Address, p.Servers)
				addServer(p.Pool, spare)
			}
		}
		s.Say(d, convert.Converted, "the servers of the error location become backups, which get requests only while all other servers are down")
		s.Say(server.Directive, convert.Converted, "")
		s.Say(pass, convert.Converted, "")
	}
}

// listenerPages gives the listener the pages of a server and its locations, for errors of the proxy itself.
func (s *site) listenerPages(at *scope) {
	for _, page := range s.errorPages(at) {
		taken := func(n int) bool {
			return slices.ContainsFunc(s.listener.ErrorPages, func(o registry.ErrorPage) bool { return slices.Contains(o.Status, n) })
		}
		for _, d := range at.list("error_page") {
			differs := func(o registry.ErrorPage) bool {
				return o.Body != page.Body && slices.ContainsFunc(o.Status, func(n int) bool { return slices.Contains(page.Status, n) && slices.Contains(d.Words, fmt.Sprint(n)) })
			}
			if slices.ContainsFunc(s.listener.ErrorPages, differs) {
				s.Say(d, convert.Lost, "a listener can have only one page for each status, and an earlier error_page already sets it: use one shared page")
			}
		}
		if page.Status = slices.DeleteFunc(page.Status, taken); len(page.Status) > 0 {
			s.listener.ErrorPages = append(s.listener.ErrorPages, page)
			if d := pageFor(at, place{}, page.Status[0]); d != nil && !slices.Contains(s.server.list("error_page"), d) {
				s.Say(d, convert.Converted, "this page applies to all routes of the listener")
			}
		}
	}
	for _, d := range at.All("location") {
		inner := newScope(d, at)
		if inner.own("error_page") != nil && inner.value("proxy_intercept_errors") != "on" || len(inner.All("location")) > 0 {
			s.listenerPages(inner)
		}
	}
}

const noRedirect = "the redirect is not converted, since Pharos cannot redirect on errors: set error_pages to a page that links to the target"

// errorPages returns the pages that error_page names, one for each file.
func (s *site) errorPages(at *scope) []registry.ErrorPage {
	var all []registry.ErrorPage
	taken := map[int]bool{}
	for _, d := range at.list("error_page") {
		if outcome, said := s.Outcome(d); said && outcome == convert.Converted && s.elsewhere(d) != nil {
			continue // see orElse and spares
		}
		if !s.needsPage(at, d) {
			continue
		}
		to := d.Arg(len(d.Words) - 1)
		var statuses []int
		for _, word := range d.Words[1:max(1, len(d.Words)-1)] {
			switch n, err := numberIn(word, allowed.ErrorStatus); {
			case strings.HasPrefix(word, "="):
				if n, err := numberIn(word[1:], allowed.Status); err == nil && !slices.Contains(d.Words[1:len(d.Words)-1], fmt.Sprint(n)) {
					s.Say(d, convert.Lost, "an error page cannot change the status: make a backend server send this response")
				}
			case err == nil && !taken[n]:
				statuses = append(statuses, n)
				taken[n] = true
			}
		}
		if outcome, _ := s.Outcome(d); outcome == convert.Lost || len(statuses) == 0 {
			continue
		}
		if other := s.elsewhere(d); other != nil && s.pointless(at, d, other, statuses) {
			continue
		}
		if strings.Contains(to, "://") {
			s.Say(d, convert.Lost, noRedirect)
			continue
		}
		body, why := s.page(to)
		switch {
		case errors.Is(why, fs.ErrNotExist):
			s.Say(d, convert.NotNeeded, "the page was not found on this machine: if nginx has it, copy its content to error_pages.body")
			continue
		case why != nil:
			s.Say(d, convert.Lost, why.Error())
			continue
		}
		s.Say(d, convert.Converted, "")
		if body != "" {
			all = append(all, registry.ErrorPage{Status: statuses, Body: body, ContentType: s.pageType(d, statuses)})
		}
	}
	return all
}

// page returns the text of an error page.
func (s *site) page(to string) (body string, why error) {
	elsewhere := errors.New("the page comes from a server: copy its content to error_pages.body, or use that server in error_pools")
	var l *location
	if named := s.server.namedLocation(to); named != nil {
		s.Say(named, convert.Converted, "")
		l = &location{scope: newScope(named, s.server.scope)}
		to = ""
		for _, d := range named.All("rewrite", "try_files") { // such as rewrite ^ /maintenance.html break
			file := d.Arg(1)
			if d.Name() == "rewrite" {
				file = d.Arg(2)
			}
			if isPath(file) {
				s.Say(d, convert.Converted, "")
				to = file
			}
		}
	} else if !isPath(to) {
		return "", elsewhere
	} else {
		l = s.server.find(to)
	}
	if redirects(l.scope) {
		return "", errors.New(noRedirect) // its text is an address, and no page
	}
	if d := l.own("return"); d != nil && len(d.Words) == 3 && !strings.Contains(d.Arg(2), "$") {
		s.Say(d, convert.Converted, "")
		return d.Arg(2), nil
	}
	d := l.get("root")
	if a := l.own("alias"); a != nil {
		d = a
	}
	if to == "" || l.own("proxy_pass") != nil || l.own("return") != nil {
		return "", elsewhere
	}
	root := "html" // nginx's default
	if d != nil {
		root = d.Arg(1)
	}
	if strings.Contains(root, "$") {
		return "", elsewhere
	}
	if !path.IsAbs(root) {
		root = path.Join(packaged, root)
	}
	name := root + to
	if d != nil && d.Name() == "alias" {
		if name = root; strings.HasSuffix(root, "/") {
			name = root + strings.TrimPrefix(to, l.prefix)
		}
	}
	text, err := s.draft.ReadFile(name)
	switch {
	case err != nil && name == packaged+"/html/50x.html":
		return "", nil // the package's own page says no more than Pharos does
	case err != nil:
		return "", fmt.Errorf("%s cannot be read: %w: copy its content to error_pages.body", name, err)
	case len(text) > allowed.PageBody || !utf8.Valid(text):
		return "", fmt.Errorf("%s is not UTF-8 text, or is larger than %d KiB", name, allowed.PageBody>>10)
	}
	return string(text), nil
}

// proxied are the errors that nginx itself answers with where it has a server for a request.
var proxied = []int{400, 401, 403, 408, 413, 414, 429, 494, 495, 496, 497, 500, 502, 503, 504}

// pointless reports whether an error_page with a page of a server is of no use: no error of nginx itself
// leads there, or the page is at the server that fails.
func (s *site) pointless(at *scope, d *directive.Directive, other *scope, statuses []int) bool {
	asks := at.get("auth_request") != nil || at.Has("auth_request")
	if at.value("proxy_intercept_errors") == "on" || asks && (slices.Contains(statuses, 401) || slices.Contains(statuses, 403)) {
		return false
	}
	if !slices.ContainsFunc(statuses, func(n int) bool { return slices.Contains(proxied, n) }) {
		s.Say(d, convert.NotNeeded, "only backend servers send this status, and their responses are forwarded unchanged")
		return true
	}
	servers := map[string]bool{}
	for _, l := range s.server.All("location") {
		for _, pass := range l.All("proxy_pass") {
			t, _ := parseTarget(pass.Arg(1))
			servers[t.host] = true
		}
	}
	if pass := other.own("proxy_pass"); pass != nil && len(servers) == 1 {
		s.Say(d, convert.NotNeeded, "the error page would come from the same server that failed")
		return true
	}
	return false
}

// serverPages has pages stand in for what servers answer, where proxy_intercept_errors says so.
func (s *site) serverPages(at *scope, p place, r *registry.Route) {
	d := at.get("proxy_intercept_errors")
	if d == nil {
		return
	}
	s.Say(d, convert.Converted, "")
	if d.Arg(1) == "on" {
		s.errorPools(at, p, r)
		r.ErrorPages = s.errorPages(at)
	}
}

// errorPools has other servers asked for what a server answers with an error.
func (s *site) errorPools(at *scope, p place, r *registry.Route) {
	taken := map[int]bool{}
	for _, d := range at.list("error_page") {
		to := d.Arg(len(d.Words) - 1)
		other := s.elsewhere(d)
		if other == nil || onlyPass(other) == nil {
			continue
		}
		pass := other.own("proxy_pass")
		text, ok := p.vars.text(pass.Arg(1))
		t, why := parseTarget(plain(text))
		if !ok || why != "" || hasVariables(text, true) || strings.HasPrefix(to, "@") && t.uri != "" {
			continue
		}
		e := registry.ErrorPool{}
		if isPath(to) {
			e.Path = to
			if prefix := newLocationName(other.Directive).prefix; t.uri != "" {
				e.Path = t.uri + strings.TrimPrefix(to, prefix)
			}
			if !isPath(e.Path) {
				continue
			}
		}
		for _, word := range d.Words[1:] {
			if n, err := numberIn(word, allowed.ErrorStatus); err == nil && !taken[n] {
				e.Status = append(e.Status, n)
				taken[n] = true
			}
		}
		if len(e.Status) == 0 || len(r.ErrorPools) == allowed.ErrorPools {
			continue
		}
		e.Pool = s.httpPool(other, t, pass).Name
		r.ErrorPools = append(r.ErrorPools, e)
		note := "the fallback server gets the same request as the first server; requests with a body are not sent again"
		if !slices.Contains(d.Words, "=") && !slices.Contains(d.Words, "=200") {
			note += "; the client gets the fallback server's status"
		}
		s.Say(d, convert.Converted, note)
		s.Say(other.Directive, convert.Converted, "")
		s.Say(pass, convert.Converted, "")
	}
}

// recursivePages reports recursive_error_pages where an error page leads to a location that has error pages of its own.
func (s *site) recursivePages(at *scope) {
	d := at.get("recursive_error_pages")
	if d == nil || !withAny("on")(d) {
		return
	}
	for _, page := range at.list("error_page") {
		if next := s.elsewhere(page); next != nil && next.own("error_page") != nil {
			s.Say(d, convert.Lost, "Pharos follows only one error_page for a request: add further servers to the pool as backups")
		}
	}
}
