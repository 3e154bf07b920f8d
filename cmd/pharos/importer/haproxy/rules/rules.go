// Package rules reads the directives that act on requests and responses, such as http-request and use_backend, into
// the rules from which the package routes builds routes.
package rules

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cmd/pharos/importer"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/directive"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/acl"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/auth"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/cfg"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/cond"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/limits"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/loss"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/pages"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/pools"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/resolve"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/rewrite"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/routes"
)

// Converter makes the list of rules for each section.
type Converter struct {
	*resolve.Model
	acls      *acl.Compiler
	rewrites  *rewrite.Converter
	pages     *pages.Converter
	auth      *auth.Converter
	bans      *limits.Bans
	limits    *limits.Converter
	redirects *redirector
	servers   *serverChooser
	headers   *headerEditor

	byBackend map[*cfg.Section][]*routes.Rule
	allows    map[*directive.Directive]*cond.Formula        // It has the conditions of http-request allow that use no variables.
	tested    map[string]bool                               // See isTested.
	joined    map[*directive.Directive]*directive.Directive // It has the first rule of each list that joinAlike has joined, by each of its lines.
}

// New returns a Converter for the files of a model.
func New(m *resolve.Model, acls *acl.Compiler, copies *pools.Copies, backends *pools.Converter, errorPages *pages.Converter, bans *limits.Bans, limiter *limits.Converter) *Converter {
	rewrites := rewrite.New(m, acls)
	return &Converter{
		Model: m, acls: acls,
		rewrites: rewrites, pages: errorPages, auth: auth.New(m, acls, errorPages), bans: bans, limits: limiter,
		redirects: &redirector{m.Account, acls, rewrites}, servers: &serverChooser{m, acls, copies, backends},
		headers:   &headerEditor{Model: m, acls: acls},
		byBackend: map[*cfg.Section][]*routes.Rule{}, allows: map[*directive.Directive]*cond.Formula{},
		joined: map[*directive.Directive]*directive.Directive{},
	}
}

// FrontendRules returns what a frontend does with requests, in the order in which HAProxy does it.
func (c *Converter) FrontendRules(s *cfg.Section, l *importer.Listener) []*routes.Rule {
	var choice []*routes.Rule
	if line := s.Last("default_backend"); line != nil {
		if to := c.File.Backend(line.Arg(1)); to != nil {
			choice = append(choice, &routes.Rule{Line: line, When: cond.True(), Does: routes.Action{To: to}})
			c.Account.Say(line, importer.Converted, "")
		} else {
			c.Account.Say(line, importer.Lost, fmt.Sprintf("there is no backend %s in the file", line.Arg(1)))
		}
	}
	if s.Kind == "listen" {
		choice = append(choice, c.servers.serverRules(s)...)
	}
	choice = append(choice, &routes.Rule{Line: s.Head, When: cond.True(), Does: routes.Action{Answer: func(_ *routes.Builder, r *config.Route) string {
		r.Respond = new(c.pages.Standard(s, 503))
		return "no-backend"
	}}})
	var before []*routes.Rule
	for _, line := range s.Named("use_backend") {
		rules, err := c.withValues(s, line, func() ([]*routes.Rule, error) { return c.useBackend(s, l, line, choice), nil })
		loss.Report(c.Account, line, err)
		c.checkCounted(rules, before)
		before = append(before, rules...)
	}
	return c.requestRules(s, l, append(before, choice...))
}

// BackendRules returns what a backend does with requests.
func (c *Converter) BackendRules(s *cfg.Section) []*routes.Rule {
	return directive.Once(c.byBackend, s, func() []*routes.Rule { return c.requestRules(s, nil, c.servers.serverRules(s)) })
}

// requestRules returns the rules of a frontend or backend, and then those that choose where requests
// go. l is the listener of a frontend.
func (c *Converter) requestRules(s *cfg.Section, l *importer.Listener, choice []*routes.Rule) []*routes.Rule {
	var rejected, first, later, old, redirects []*routes.Rule
	tokens := c.auth.TokenRules(s)
	for _, line := range s.Lines() {
		if rules, made := tokens[line]; made {
			later = append(later, rules...)
			continue
		}
		if r := c.scriptRule(s, line); r != nil {
			into := map[string]*[]*routes.Rule{
				"filter": &first, "tcp-request": &first, "http-request": &later, "block": &later,
			}[line.Words[0]]
			into = cmp.Or(into, &redirects)
			*into = append(*into, r)
			continue
		}
		if r := c.Rejection(s, line); r != nil && l != nil {
			rejected = append(rejected, r)
		}
		if strings.HasPrefix(line.Words[0], "http-") && cfg.IsVariableAction(line.Arg(1)) {
			c.Account.Say(line, importer.NotNeeded, acl.Unread) // The package acl reads it for the rules that use the variable.
			continue
		}
		var rules []*routes.Rule
		var err error
		into := &first
		switch line.Words[0] {
		case "http-request":
			into = &later
			rules, err = c.withValues(s, line, func() ([]*routes.Rule, error) { return c.httpRequest(s, l, line, line.Args()) })
		case "http-response", "http-after-response":
			rules, err = c.withValues(s, line, func() ([]*routes.Rule, error) { return c.httpResponse(s, line) })
		case "redirect":
			into = &redirects
			rules, err = c.withValues(s, line, func() ([]*routes.Rule, error) { return c.redirects.redirect(s, line, line.Args()) })
		case "monitor-uri":
			if l == nil {
				continue
			}
			if line != s.Last("monitor-uri") {
				c.Account.Say(line, importer.NotNeeded, "a later monitor-uri overrides this one")
				continue
			}
			rules = c.monitorRules(s, line)
		case "option":
			if line.Arg(1) == "forwarded" && line == s.Last("option", "forwarded") {
				rules = forwarded(line)
			} else if line.Arg(1) == "h1-case-adjust-bogus-server" {
				if rules = c.headers.adjustCase(s, line); len(rules) == 0 {
					continue
				}
			} else if rules = forwardFor(s, line); len(rules) == 0 {
				continue
			}
		case "unique-id-header":
			if l == nil || line != s.Last("unique-id-header") || s.Last("unique-id-format") == nil {
				continue
			}
			into = &old
			rules, err = c.headers.uniqueID(line)
		case "http-send-name-header":
			if s.Kind == "frontend" {
				continue
			}
			into, err = &old, loss.Error(loss.Impossible[line.Name()])
		case "compression":
			rules = c.compression(s, line, l != nil)
		case "retry-on":
			rules = retryOn(line)
		case "block":
			into = &later
			rules, err = c.httpRequest(s, l, line, append([]string{"deny"}, line.Args()...))
		case "reqadd", "reqset", "reqdel", "reqidel", "reqrep", "reqirep", "rspadd", "rspdel", "rspidel", "rsprep", "rspirep":
			into = &old
			rules, err = c.withValues(s, line, func() ([]*routes.Rule, error) { return c.oldRule(s, line) })
		case "reqallow", "reqiallow", "reqdeny", "reqideny", "reqtarpit", "reqitarpit":
			into = &old
			rules, err = c.withValues(s, line, func() ([]*routes.Rule, error) { return c.oldVerdict(s, l, line) })
		default:
			continue
		}
		if err != nil {
			*into = append(*into, routes.Lose(c.Account, line, err.Error())...)
			continue
		}
		if len(rules) > 0 || !cfg.IsReported(c.Account, line) { // Otherwise, the line keeps the reason why it is not needed.
			c.Account.Say(line, importer.Converted, "")
		}
		c.acls.ReportPartial(line)
		for _, r := range rules {
			r.Stage = cfg.StageOf(line.Words[0], l != nil)
		}
		*into = append(*into, rules...)
	}
	if l != nil && len(l.TrustedSources) > 0 {
		c.checkBeforeTrust(s, later)
	}
	divideRewritings(slices.Concat(later, old))
	after := slices.Concat(old, redirects, choice)
	c.skipVerdicts(after, len(old))
	for _, r := range later {
		if r.Does.Allow {
			r.Does.Next = after
		}
	}
	if l == nil {
		rejected = c.rejections(s)
	}
	return slices.Concat(rejected, first, c.joinAlike(later), after)
}

// withValues returns the rules that read makes for each value of the variables and maps in a line.
func (c *Converter) withValues(s *cfg.Section, line *directive.Directive, read func() ([]*routes.Rule, error)) (all []*routes.Rule, err error) {
	if err := c.acls.EachValue(s, line, func() error {
		more, err := read()
		all = append(all, more...)
		return err
	}); err != nil {
		return nil, err
	}
	return all, nil
}

// HasRead reports whether a converted rule leads to a backend.
func (c *Converter) HasRead(backend *cfg.Section) bool {
	_, read := c.byBackend[backend]
	return read
}
