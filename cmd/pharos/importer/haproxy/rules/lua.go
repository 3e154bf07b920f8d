package rules

import (
	"cmp"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cmd/pharos/importer"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/directive"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/cfg"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/cond"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/resolve"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/routes"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/regex"
)

// This file is about lines by which a Lua script or an SPOE agent decides who gets in. Without them, the document would admit everybody.

// Scripted returns the requests that a line may refuse by the decision of a script, and reports the line. It returns nil
// for other lines.
func (c *Converter) Scripted(s *cfg.Section, line *directive.Directive) *cond.Formula {
	if !resolve.HasScripts(c.File) {
		return nil
	}
	turnsAway := c.mayTurnAway(line)
	calls := resolve.HandsToScript(line) || turnsAway && resolve.ActsByScript(c.File, line)
	if !calls && !(turnsAway && resolve.ReadsScript(c.File, s, line)) {
		return nil
	}
	when, exact := c.acls.MayHold(s, line)
	if !calls && exact && when.Op != cond.Never {
		return nil // The set-var rules explain its variables.
	}
	if !calls && exact || cond.Mentions(when, cond.User, cond.OverLimit) {
		when = cond.True() // A script may override a set-var, and no change of a route can depend on a login or a limit.
	}
	note := "; the routes that this rule may protect have an incomplete auth: complete or remove it"
	if !s.IsHTTP() {
		note = "; TCP listeners that this rule may protect deny all clients and have an invalid auth, and routes have an incomplete auth"
	}
	reason := resolve.LuaLoss(resolve.LuaAction(line)).Error()
	if c.File.AnyLine("uses SPOE", isSPOE) && (isSPOE(line) || !strings.Contains(cfg.TextOf(line), "lua")) {
		reason = noSPOE
	}
	c.Account.Say(line, importer.Lost, reason+note)
	return when
}

const noSPOE = "Pharos does not support SPOE: a route can call a server for each request with auth.forward"

func isSPOE(line *directive.Directive) bool { return cfg.HasPrefix(line, "filter", "spoe") }

// mayTurnAway reports whether a rule can keep requests from the servers that they would reach without it. That includes a
// redirect to a login page, another backend or path, and a counter or header that a later rule tests.
func (c *Converter) mayTurnAway(line *directive.Directive) bool {
	switch line.Words[0] {
	case "redirect", "use_backend", "use-server":
		return true
	case "http-response":
		return slices.Contains([]string{"deny", "redirect", "return", "silent-drop"}, line.Arg(1))
	case "tcp-request", "tcp-response":
		return !onlyRecords(line.Arg(2))
	case "http-request":
		if strings.HasSuffix(line.Arg(1), "-header") || line.Arg(1) == "replace-value" {
			return c.isTested(line.Arg(2))
		}
		return !onlyRecords(line.Arg(1))
	}
	return importer.Restricts(cfg.TextOf(line))
}

// onlyRecords reports whether an action just notes something. The rules that read a variable count by themselves.
func onlyRecords(action string) bool {
	return cfg.IsVariableAction(action) || action == "capture" || action == "set-log-level"
}

// isTested reports whether any condition of the file reads a header.
func (c *Converter) isTested(header string) bool {
	if c.tested == nil {
		c.tested = map[string]bool{}
		for _, line := range c.File.AllLines() {
			if line.Words[0] == "acl" || slices.Contains(line.Words, "if") || slices.Contains(line.Words, "unless") {
				for _, m := range headerSample().FindAllStringSubmatch(cfg.TextOf(line), -1) {
					c.tested[strings.ToLower(m[1])] = true
				}
			}
		}
	}
	return c.tested[strings.ToLower(header)]
}

var headerSample = regex.Pattern(`hdr\w*\(([^,)]+)`)

// scriptRule returns the rule that gives those requests an auth without its URL or key, so that nobody can apply the
// document before completing it. It returns nil for other lines.
func (c *Converter) scriptRule(s *cfg.Section, line *directive.Directive) *routes.Rule {
	when := c.Scripted(s, line)
	if when == nil {
		return nil
	}
	auth := &config.Auth{Forward: &config.ForwardAuth{}}
	if strings.Contains(strings.ToLower(resolve.LuaAction(line)), "jwt") {
		auth = &config.Auth{JWT: &config.JWTAuth{}}
	}
	return &routes.Rule{Line: line, When: when, Does: routes.Action{FailsClosed: true, Change: func(c *routes.Changes) error {
		c.Missing = cmp.Or(c.Missing, auth)
		return nil
	}}}
}
