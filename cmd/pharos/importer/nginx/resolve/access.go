package resolve

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cmd/pharos/importer"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/directive"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/parse"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/regex"
)

// AccessRule are rules in a row that say the same.
type AccessRule struct {
	Allow    bool
	Networks []netip.Prefix // nil: all
	From     []*directive.Directive
}

// AccessRules returns the rules of allow and deny, of which the first that has a client counts.
func (c *Context) AccessRules(rules []*directive.Directive) []AccessRule {
	var all []AccessRule
	var listed map[netip.Prefix]bool // the networks of the last run
	for _, d := range rules {
		c.Say(d, importer.Converted, "")
		allow := d.Name() == "allow"
		if d.Arg(1) == "all" {
			return append(all, AccessRule{Allow: allow, From: []*directive.Directive{d}})
		}
		network, err := parse.Network(d.Arg(1))
		if err != nil {
			c.Say(d, importer.Lost, "the value is not an address or a network")
			continue
		}
		if len(all) == 0 || all[len(all)-1].Allow != allow {
			all, listed = append(all, AccessRule{Allow: allow}), map[netip.Prefix]bool{}
		}
		last := &all[len(all)-1]
		if !listed[network] {
			listed[network], last.Networks = true, append(last.Networks, network)
		}
		last.From = append(last.From, d)
	}
	return all
}

// LoginOf returns what tells the logins of locations apart, or "" if there is none.
func LoginOf(at *Scope) (login string) {
	if realm := at.Value("auth_basic"); realm != "" && realm != "off" {
		login = "basic " + at.Value("auth_basic_user_file")
	}
	if ask := at.Value("auth_request"); ask != "off" {
		login += ask
	}
	if realm := at.Value("auth_jwt"); realm != "" && realm != "off" {
		login += " jwt " + at.Value("auth_jwt_key_file") + at.Value("auth_jwt_key_request")
	}
	if d := at.Script(); d != nil {
		login += " script " + d.At.String()
	}
	return login
}

// DeniesOthers reports whether a location refuses clients by other rules than the one that has led there.
func DeniesOthers(from, to *Scope) bool {
	rules := to.List("allow", "deny")
	return slices.ContainsFunc(rules, func(d *directive.Directive) bool { return d.Name() == "deny" }) && !slices.Equal(rules, from.List("allow", "deny"))
}

// DemandsMore reports whether a location can refuse a client that another one admits. A nil from admits all.
func DemandsMore(from, to *Scope) bool {
	first, second := LoginOf(from), LoginOf(to)
	if first != "" && from.Value("satisfy") == "any" && (second != first || to.Value("satisfy") != "any") {
		return DemandsMore(nil, to) // A client may have passed by its address alone, or by its login alone.
	}
	return second != "" && second != first || DeniesOthers(from, to)
}

// RefusesReading reports whether a location can refuse a GET by its method.
func RefusesReading(l *Scope) bool {
	except := l.Own("limit_except")
	return except != nil && except.Has("deny", "auth_basic") && !slices.ContainsFunc(except.Args(), func(m string) bool { return strings.EqualFold(m, "GET") })
}

// ReturnsError reports whether a block has a return with a status of 400 or more.
func ReturnsError(block *directive.Directive) bool {
	return slices.ContainsFunc(block.All("return"), func(d *directive.Directive) bool {
		_, err := parse.Number(d.Arg(1), 400, 999)
		return err == nil
	})
}

// MayRefuse reports whether a location can refuse a request that the block around it admits.
func MayRefuse(l *Scope) bool {
	return DemandsMore(l.Up, l) || l.Own("internal") != nil || l.Own("limit_except") != nil || ReturnsError(l.Directive) ||
		slices.ContainsFunc(l.All("if"), ReturnsError)
}

// ReturningIfs returns those of some steps that are an if with a return, other than one that looks for a file.
func ReturningIfs(steps []*directive.Directive) (all []*directive.Directive) {
	for _, d := range steps {
		if d.Has("return") && !strings.HasPrefix(strings.TrimLeft(d.Arg(1), "(! "), "-") {
			all = append(all, d)
		}
	}
	return all
}

// asksWho finds the variables that say who a client is.
var asksWho = regex.Pattern(`\$\{?(cookie_|http_cookie|http_authorization|remote_|ssl_client_)`)

// KeepsClientsOut reports whether such an if returns an error. If it asks who the client is, any status counts, since it may
// redirect to a login.
func KeepsClientsOut(d *directive.Directive) bool {
	return asksWho().MatchString(strings.Join(d.Args(), " ")) || ReturnsError(d)
}

// SameRules is the note for two locations that share a route, but not their access rules.
const SameRules = "a route applies the same login and address rules to its files and its servers: use the same rules in both locations"
