package rules

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cmd/pharos/importer"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/allowed"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/directive"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/cfg"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/cond"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/doctext"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/filters"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/limits"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/loss"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/resolve"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/routes"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/timeouts"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/regex"
)

// httpRequest reads a rule of http-request. It returns none if Pharos has no use for it.
func (c *Converter) httpRequest(s *cfg.Section, l *importer.Listener, line *directive.Directive, words []string) ([]*routes.Rule, error) {
	words, when, err := c.acls.Condition(s, words)
	if len(words) == 0 {
		return nil, loss.Error("the action is missing")
	}
	name, args := words[0], words[1:]
	name, _, _ = strings.Cut(name, "(")
	trap := c.bans.Raisers[line]
	switch {
	case resolve.LuaAction(line) != "":
		return nil, resolve.LuaLoss(resolve.LuaAction(line))
	case name == "use-service" && !slices.Contains(args, "prometheus-exporter"):
		return nil, loss.Error("Pharos has no equivalent of this HAProxy service")
	case trap != nil && trap.Trap && err != nil:
		return nil, err
	case trap != nil && trap.Trap:
		return c.trapRules(trap, l, words, when)
	case c.sideEffect(line, name):
		return nil, nil
	case name == "cache-use" && err == nil:
		return c.cacheRule(line, words, when)
	case name == "set-timeout":
		if _, from := timeouts.ServerTimeout(s); from == line {
			return nil, nil // See [timeouts.ServerTimeout].
		}
		return nil, loss.Error("timeouts can be set only on a pool or a listener: write a route with its own pool")
	case err != nil:
		return nil, err
	case name == "set-src":
		return nil, c.trust(s, l, line, args, when)
	}
	one := func(does routes.Action) []*routes.Rule { return []*routes.Rule{{Line: line, When: when, Does: does}} }
	edit := headerActions[name]
	if len(args) > 0 && strings.EqualFold(args[0], "host") {
		switch {
		case edit == "add":
			edit = "set" // a request has one host
		case edit == "del" && setsHost(s):
			c.Account.Say(line, importer.NotNeeded, "another rule sets the host")
			return nil, nil
		case (name == "replace-header" || name == "replace-value") && len(args) == 3 && regex.MatchesAll(args[1]) && !filters.GroupOf().MatchString(args[2]):
			edit, args = "set", []string{args[0], args[2]}
		}
	}
	switch {
	case edit != "":
		does, unneeded, err := c.headers.edit(s, edit, args, false)
		if err != nil {
			removal := routes.Lose(c.Account, line, err.Error())
			for _, r := range removal {
				r.When = when
			}
			return removal, nil
		}
		if unneeded != "" && (does.Edits == nil || !c.Edits.MattersToOthers(line) || does.Edits.Repeats(when)) {
			c.Account.Say(line, importer.NotNeeded, unneeded)
			return nil, nil
		}
		return one(does), nil
	case name == "replace-header" || name == "replace-value":
		return c.headers.replaceField(s, line, args, when)
	case name == "redirect":
		return c.redirects.redirect(s, line, line.From(2))
	case name == "deny" || name == "tarpit" || name == "reject" || name == "silent-drop" || name == "return" || name == "auth":
		return c.refuse(s, l, line, name, args, when)
	case name == "allow":
		if c.acls.Values == nil {
			c.allows[line] = when
		}
		return one(routes.Action{Allow: true}), nil
	case name == "set-path" || name == "set-pathq" || name == "replace-path" || name == "replace-pathq" || name == "set-uri" || name == "replace-uri":
		w, matches, err := c.rewrites.Read(s, line, name, args)
		if err == nil && strings.Contains(w.With, "://") && w.With[0] != '/' {
			err = loss.Error("Pharos sends servers a path, not an absolute URL: use rewrite.host and rewrite.path")
		} else if err == nil && (strings.Contains("/"+w.With+"/", "/../") || strings.Contains("/"+w.With+"/", "/./")) {
			err = loss.Error("the new path cannot contain the segments . or ..")
		}
		if err != nil {
			return nil, err
		}
		when, w.Filters = cond.Join(cond.And, when, matches), filters.PathFilters(name, args)
		return one(routes.RewriteAction(w)), nil
	case name == "send-spoe-group":
		return nil, loss.Error(noSPOE)
	}
	return nil, loss.Error(name + " has no equivalent")
}

// setsHost reports whether a section gives requests another host.
func setsHost(s *cfg.Section) bool {
	return s.Where("sets the host", func(d *directive.Directive) bool {
		return d.Words[0] == "http-request" && (d.Arg(1) == "set-header" || d.Arg(1) == "add-header") && strings.EqualFold(d.Arg(2), "host")
	}) != nil
}

// refuse reads rules that answer by themselves, ask for a password, or limit clients.
func (c *Converter) refuse(s *cfg.Section, l *importer.Listener, line *directive.Directive, name string, args []string, when *cond.Formula) ([]*routes.Rule, error) {
	if cond.Mentions(when, cond.OverLimit) && name != "auth" && (name != "return" || limits.RefusalOf(line) != 0) {
		exempt, others := c.allowedBefore(s, line)
		if others {
			l = nil // Only routes can leave these requests out.
		}
		return c.limits.LimitOr(s, l, line, when, exempt, func(rest *cond.Formula) ([]*routes.Rule, error) { return c.refuse(s, l, line, name, args, rest) })
	}
	if rest, users := when.With(cond.User, cond.No); len(users) > 0 {
		return c.auth.AskUser(s, line, args, when, rest, users)
	}
	if name == "auth" {
		return c.auth.Challenge(s, line, args, when), nil
	}
	response := config.Respond{Status: cmp.Or(map[string]int{"return": 200, "tarpit": 500}[name], 403)}
	label := "deny"
	if name == "return" {
		label = "answer"
	}
	if name == "silent-drop" {
		c.Account.Say(line, importer.Converted, "Pharos closes the connection instead of dropping it silently, so the client notices")
	}
	if name == "silent-drop" || name == "reject" {
		return []*routes.Rule{{Line: line, When: when, Does: routes.CloseAction()}}, nil
	}
	formatted := false
	if err := c.pages.Content(s, args, &response, &formatted); err != nil {
		return nil, err
	}
	if !formatted {
		response.Body = doctext.Escape(response.Body)
	}
	does := routes.Respond(label, response)
	if response.Body == "" && name != "return" && !slices.Contains(args, "errorfile") {
		does.Answer = func(b *routes.Builder, r *config.Route) string {
			page := b.Frontend.Standard(s, response.Status)
			if page.Body = doctext.Escape(page.Body); response.Headers != nil && !page.Close {
				page.Headers = response.Headers
			}
			return routes.Respond(label, page).Answer(b, r)
		}
	}
	if name == "deny" && (len(args) == 0 || len(args) == 2 && args[1] == "403") {
		if rules := c.auth.AskCertificate(line, when, does); rules != nil {
			return rules, nil
		}
	}
	return []*routes.Rule{{Line: line, When: when, Does: does}}, nil
}

// allowedBefore returns the networks whose requests an earlier http-request allow keeps from a rule. others reports whether
// one does so for requests that are not told by their networks.
func (c *Converter) allowedBefore(s *cfg.Section, rule *directive.Directive) (networks []netip.Prefix, others bool) {
	for _, line := range s.Allows() {
		if at := s.Index(rule); at >= 0 && s.Index(line) >= at {
			break
		}
		switch when := c.allows[line]; {
		case when != nil && when.Op == cond.Is && when.Atom.On == cond.Client && len(networks)+len(when.Atom.Nets) <= allowed.Exempt:
			networks = append(networks, when.Atom.Nets...)
		case when == nil || when.Op != cond.Never:
			return nil, true
		}
	}
	return cond.UniqueNetworks(networks), false
}

// trapRules returns the rules of a trap. They ban the client, and also answer the request if the line refuses it.
func (c *Converter) trapRules(trap *limits.BanRule, l *importer.Listener, words []string, when *cond.Formula) (rules []*routes.Rule, err error) {
	s, banned := trap.Section, when
	if trap.Tracker != "" {
		_, counted, err := c.acls.Tracked(s, cfg.TrackersOf(s, trap.Tracker), &cond.Limit{Key: config.ClientKeyAddress})
		if err != nil {
			return nil, err
		}
		banned = cond.Join(cond.And, when, counted)
	}
	trap.Kept = true
	if limits.MarkAction().MatchString(words[0]) {
		return []*routes.Rule{{Line: trap.Line, When: banned, Does: routes.Effect(func(c *routes.Changes) { c.Ban = max(c.Ban, trap.Ban) })}}, nil
	}
	if rules, err = c.refuse(s, l, trap.Line, words[0], words[1:], banned); err != nil {
		return nil, err
	}
	for _, r := range rules {
		if answer := r.Does.Answer; answer != nil {
			r.Does.Answer = func(b *routes.Builder, route *config.Route) string {
				route.Ban = trap.Ban
				return answer(b, route)
			}
		} else {
			trap.Kept = false
		}
	}
	return rules, nil
}

// unneededActions says why Pharos has no use for an action.
var unneededActions = map[string]string{
	"capture":            loss.Unneeded["capture"],
	"disable-l7-retry":   "Pharos retries only requests that are safe to send twice",
	"do-log":             loss.Logs,
	"set-log-level":      loss.Logs,
	"set-nice":           loss.Process,
	"strict-mode":        loss.Process,
	"use-service":        "each node serves metrics on port 9090",
	"wait-for-body":      loss.Unneeded["option http-buffer-request"],
	"wait-for-handshake": "Pharos reads no request before the handshake is complete",
}

// sideEffect reports whether an action of an HTTP rule needs no route. If so, it records what becomes of the line.
func (c *Converter) sideEffect(line *directive.Directive, action string) bool {
	switch {
	case unneededActions[action] != "":
		c.Account.Say(line, importer.NotNeeded, unneededActions[action])
	case c.Tables.ChangesNothing(line.Arg(1)):
		c.Account.Say(line, importer.NotNeeded, "no stick table stores this array, so the rule has no effect in HAProxy: to ban clients, set ban in client_limit")
	case strings.HasPrefix(action, "track-sc"), strings.HasPrefix(action, "sc-inc-gpc"): // The rules that read the counters become limits.
	case action == "normalize-uri": // The package routes looks for it.
	case slices.Contains([]string{"set-mark", "set-bc-mark", "set-fc-mark", "set-tos", "set-bc-tos", "set-fc-tos"}, action):
		c.Account.Say(line, importer.Lost, "Pharos does not mark packets: set the mark or the DSCP value with nftables")
	case strings.HasPrefix(action, "set-priority-") && c.queues():
		c.Account.Say(line, importer.Lost, "the queue of a pool has no priorities: give the urgent requests a pool of their own")
	case strings.HasPrefix(action, "set-priority-"):
		c.Account.Say(line, importer.NotNeeded, "no server has a maxconn, so no request waits in a queue")
	default:
		return false
	}
	return true
}

// queues reports whether any server has a limit at which requests wait.
func (c *Converter) queues() bool {
	return c.File.AnyLine("maxconn", func(d *directive.Directive) bool { return slices.Contains(d.Args(), "maxconn") })
}
