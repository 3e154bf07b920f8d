package route

import (
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cmd/pharos/importer"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/directive"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/condition"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/listener"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/parse"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/policy"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/request"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/resolve"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/static"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/vars"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/regex"
)

// rewriter runs the steps of ngx_http_rewrite_module: set, if, rewrite, return and break.
type rewriter struct {
	resolve.Env
	listener  *importer.Listener
	matcher   *condition.Matcher
	splitter  *condition.Splitter
	routes    *listener.Builder
	files     *static.Converter
	skipper   *skipper
	responder *responder
}

// run follows the steps of a block for the requests of a place. What an if or a rewrite takes away gets
// routes of its own, which come first.
func (c *rewriter) run(at *resolve.Scope, p request.Place, steps []*directive.Directive, then request.Next) {
	p = withScript(c.Env, at, p)
	for i := 0; i < len(steps); i++ {
		if c.CasesLeft < 0 {
			return
		}
		if p.AfterBreak {
			c.skipper.skipAfterBreak(steps[i:])
			break
		}
		if skip := c.skipper.skipUnmatched(p, steps[i:]); skip > 0 {
			p, i = p.WithEmptyGroups(), i+skip-1
			continue
		}
		d, rest := steps[i], steps[i+1:]
		if changesNothing(at, p, d) && c.splitter.MapToRemember(p, d) == "" {
			p = c.skipper.skipIf(p, d)
			continue
		}
		c.Spend(d.At, 4)
		again := func(p request.Place) { c.run(at, p, steps[i:], then) }
		if name := c.splitter.MapToRemember(p, d); name != "" {
			c.splitter.ByMap(p, name, again)
			return
		}
		if (d.Name() == "set" || d.Name() == "rewrite") && c.splitter.Unspelled(p, d.Arg(2)) != "" {
			c.splitter.BySpellings(p, []string{d.Arg(2)}, again)
			return
		}
		switch d.Name() {
		case "set":
			if name := c.splitter.MapVariable(p, d.Arg(2)); name != "" && (d.Arg(1) == "$args" || leadsToServers(at, d.Arg(1))) {
				c.splitter.ByMap(p, name, again)
				return
			}
			if d.Arg(1) == "$args" {
				p = c.setQuery(at, p, d)
				if empty, possible := c.withEmptyQuery(p, d); possible {
					c.run(at, empty, rest, then)
				}
				continue
			}
			p.CopiedGroup = p.CopiedGroup || vars.GroupText().MatchString(d.Arg(2))
			value := p.Vars.ValueOf(d.Arg(2)) // An unknown value is of no consequence unless somebody asks for it.
			if _, fixed := parse.Size(value); d.Arg(1) == "$limit_rate" && !fixed {
				c.Say(d, importer.Lost, policy.NoFixedRate)
			}
			c.Say(d, importer.Converted, "the import inserts the value wherever the variable is used")
			if name := strings.TrimPrefix(d.Arg(1), "$"); i > 0 && steps[i-1].Name() == "set" {
				p.Vars.Set[name] = value // The line before has made a copy that nobody else has.
			} else {
				c.Spend(d.At, len(p.Vars.Set)/8)
				p = p.With(map[string]string{name: value})
			}
		case "break":
			c.Say(d, importer.Converted, "")
			p.AfterBreak = true
		case "return":
			c.responder.returns(at, p.ComesFrom(d), d)
			return
		case "rewrite":
			p = p.WithEmptyGroups()
			if c.rewrite(at, &p, d, rest, then) {
				return
			}
		case "if":
			if c.refusesWithoutCertificate(d) {
				p.Certificate = true
				continue
			}
			if resolve.TestsScript(at, d) {
				if slices.ContainsFunc(rest, func(later *directive.Directive) bool { return later.Name() == "rewrite" || later.Has("rewrite") }) {
					c.Say(d, importer.Lost, "Pharos looks for the script after all rewrites: move this if behind them")
				}
				continue // The package gateway converts it.
			}
			if found, done := c.files.FileTest(at, &p, d, rest, then); found {
				if done {
					return
				}
				continue
			}
			if triesExpression(d) {
				p = p.WithEmptyGroups()
			}
			c.Spend(d.At, 8)
			taken, negated, f, why := c.matcher.Condition(p, d)
			if strings.Trim(strings.Join(d.Args(), ""), "()") == "$invalid_referer" {
				taken, f, why = c.matcher.ValidReferers(at, p)
				negated = true
			}
			if name := c.splitter.MapVariable(p, d.Arg(1), d.Arg(2)); f == regex.Uncertain && name != "" {
				// The condition is tried again for each value of the map, which takes more routes.
				c.splitter.ByMap(p, name, again)
				return
			}
			if why != "" && f != regex.Uncertain {
				c.Say(d, importer.Lost, why)
			}
			p.LostSet = p.LostSet || why != "" && d.Has("set")
			inner := resolve.NewScope(d, at)
			if at.Name() == "if" { // If several ifs hold, only the settings of the last one apply.
				inner = resolve.NewScope(d, at.Up)
			}
			within := func(p request.Place) {
				steps := resolve.Steps(d)
				if len(steps) == 0 || steps[0].Name() != "return" {
					c.Spend(d.At, len(rest)/100)
					steps = append(steps, rest...)
				}
				c.run(inner, p.ComesFrom(d), steps, then)
			}
			switch {
			case f == regex.Uncertain:
				c.Say(d, importer.Lost, why)
			case f == regex.Always && !negated, f == regex.Never && negated:
				c.Say(d, importer.Converted, "the condition is always true here")
				if !negated && len(taken) == 1 && (taken[0].Region == p.Region || !p.UsesGroups()) {
					p = taken[0] // It has the groups of the condition.
				} else if !negated && triesExpression(d) {
					p = p.WithGroups(regex.Unknown)
				}
				within(p)
				return
			case f == regex.Never && !negated, f == regex.Always && negated:
				c.Say(d, importer.NotNeeded, "the condition is never true here")
			case negated:
				c.Say(d, importer.Converted, "")
				for _, t := range taken {
					c.run(at, t, rest, then)
				}
				within(p)
				return
			default:
				c.Say(d, importer.Converted, "")
				for _, t := range taken {
					if c.matcher.Underscores != nil && refuses(inner, p) {
						t = condition.InAnySpelling(p, t)
					}
					within(t)
				}
			}
		}
	}
	then(at, p)
}

// triesExpression reports whether an if has an expression, for something else than a group.
func triesExpression(d *directive.Directive) bool {
	i := slices.IndexFunc(d.Words, func(word string) bool { return slices.Contains([]string{"~", "~*", "!~", "!~*"}, word) })
	return i > 0 && !vars.GroupText().MatchString(d.Words[i-1])
}

// leadsToServers reports whether the address of a location's servers has a variable.
func leadsToServers(at *resolve.Scope, variable string) bool {
	return slices.ContainsFunc(at.All("proxy_pass", "fastcgi_pass", "uwsgi_pass"), func(pass *directive.Directive) bool {
		return slices.Contains(vars.Pieces(pass.Arg(1)), vars.Piece{Variable: strings.TrimPrefix(variable, "$")})
	})
}

// refusesWithoutCertificate reports whether an if refuses clients that have not shown a certificate, as people write it
// where ssl_verify_client is optional.
func (c *rewriter) refusesWithoutCertificate(d *directive.Directive) bool {
	t := c.listener.TLS
	if t == nil || t.ClientAuth == "" || len(d.Block) != 1 || d.Block[0].Name() != "return" || !strings.HasPrefix(d.Block[0].Arg(1), "4") ||
		strings.Trim(strings.Join(d.Args(), " "), "() ") != "$ssl_client_verify != SUCCESS" {
		return false
	}
	c.Say(d, importer.Converted, "this becomes the route's auth.certificate, which answers 403")
	c.Say(d.Block[0], importer.Converted, "")
	return true
}

// refuses reports whether an if returns an error, which no error_page turns into the answer of another location.
func refuses(block *resolve.Scope, p request.Place) bool {
	status, err := parse.Number(block.Value("return"), 400, 999)
	if err != nil || block.Own("return") == nil {
		return false
	}
	page := request.PageFor(block, p, status)
	return page == nil || !slices.Contains(page.Words, "=")
}
