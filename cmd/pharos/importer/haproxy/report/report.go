// Package report is the last pass. It gives an outcome to each line that no other pass has reported.
package report

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cmd/pharos/importer"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/directive"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/certs"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/cfg"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/loss"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/pools"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/resolve"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/rules"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/regex"
)

// reporter completes the report once all other passes have run.
type reporter struct {
	*resolve.Model
	certs *certs.Store
	pools *pools.Converter
	rules *rules.Converter
}

// Complete writes the report into the draft.
func Complete(m *resolve.Model, store *certs.Store, backends *pools.Converter, lists *rules.Converter) {
	c := &reporter{Model: m, certs: store, pools: backends, rules: lists}
	c.settle()
	c.Account.SayMistakes(m.Mistakes)
	c.Account.Report(c.Draft, m.Heads, unsaid)
	c.excuseUnreached()
	c.markRefusals()
}

// settle says what became of sections as a whole, of which nothing else was said.
func (c *reporter) settle() {
	for _, to := range c.Links.BySocket {
		if !cfg.IsReported(c.Account, to.Line) {
			c.Account.Say(to.Line, importer.Lost, "no converted line leads to this socket: add a listener for it, if other programs use it")
		}
	}
	for _, s := range c.File.Sections {
		c.noteDifferences(s)
		c.excuseRefusals(s)
		outcome, note := outcomeOfSection(s)
		switch {
		case cfg.IsReported(c.Account, s.Head):
		case s.IsMain():
			c.Account.Say(s.Head, importer.Converted, "")
		default:
			c.Account.Say(s.Head, outcome, note)
		}
		for _, note := range s.SharedPortNotes {
			c.Account.Also(s.Head, note)
		}
		if s.Kind == "global" || s.Kind == "defaults" {
			for _, line := range s.Own {
				if outcome, _ := c.Account.Outcome(line); outcome == importer.Converted && len(line.Comments) > 0 {
					line.Comments = append(line.Comments, "("+line.String()+")") // it stands above the whole document
				}
			}
		}
		for _, line := range s.Own {
			if !s.IsMain() && !cfg.IsReported(c.Account, line) {
				c.Account.Say(line, outcome, note)
			}
		}
	}
}

// unsaid says what became of a directive of which no part of the converter has said anything.
func unsaid(d *directive.Directive) (importer.Outcome, string) {
	words := d.Words
	if words[0] == "no" && len(words) > 1 {
		return importer.NotNeeded, "this turns off a feature that Pharos does not have"
	}
	if words[0] == "source" && len(words) == 2 && cfg.IsAnySource(words[1]) {
		return importer.NotNeeded, "this lets the kernel choose the source address, as Pharos does"
	}
	if words[0] == "tcp-request" && (slices.Contains(words, "reject") || slices.Contains(words, "silent-drop")) {
		return importer.Lost, "only listeners can refuse connections by network: use deny on the listener, or sources on a route"
	}
	for n := min(len(words), 3); n > 0; n-- {
		key := strings.Join(words[:n], " ")
		if note, known := loss.Impossible[key]; known {
			return importer.Lost, note
		}
		if note, known := loss.Unneeded[key]; known {
			return importer.NotNeeded, note
		}
	}
	if strings.HasPrefix(words[0], "tune.quic.") {
		return importer.NotNeeded, importer.OwnQUIC
	}
	for _, group := range []string{"tune.", "httpclient.", "harden.", "ocsp-update."} {
		if strings.HasPrefix(words[0], group) {
			return importer.NotNeeded, loss.Process
		}
	}
	for _, group := range []string{"51degrees-", "deviceatlas-", "wurfl-"} {
		if strings.HasPrefix(words[0], group) {
			return importer.NotNeeded, "this setting affects only rules that use device detection"
		}
	}
	return importer.Lost, loss.UnknownDirective
}

// wholly has the reasons why sections need no counterpart as a whole.
var wholly = map[string]string{
	"crt-store": "certificates are stored in the document", "peers": "Pharos nodes need no shared stick table", "mailers": "Pharos reports failed servers in its metrics", "ring": loss.Logs, "log-profile": loss.Logs, "traces": loss.Process,
	"userlist": "no rule uses this userlist", "resolvers": "no server uses it", "http-errors": "no section uses it", "cache": "no route stores responses in it",
}

// outcomeOfSection returns what becomes of a section that is no proxy, if no other line uses it.
func outcomeOfSection(s *cfg.Section) (importer.Outcome, string) {
	if note, known := wholly[s.Kind]; known {
		return importer.NotNeeded, note
	}
	switch command := s.Last("command"); {
	case s.Kind == "fcgi-app":
		return importer.NotNeeded, "no converted backend uses this application"
	case s.Kind == "log-forward":
		return importer.Lost, "Pharos does not parse syslog messages: write a udp or tcp listener with a pool of the log servers"
	case s.Kind == "program" && command != nil && filepath.Base(command.Arg(1)) == "dataplaneapi":
		return importer.NotNeeded, "the Data Plane API only manages HAProxy: programs that call it must use the API of Pharos (pharos docs api)"
	case s.Kind == "program":
		return importer.Lost, "Pharos does not start other programs: run this one as a service of its own"
	}
	return importer.Lost, "sections of this kind have no equivalent"
}

// markRefusals marks lines in the finished report that refuse clients, although their text does not show it: a use_backend
// whose backend exists only for that, and a call of a script. If such a line is lost, the operator must be warned.
func (c *reporter) markRefusals() {
	refusing := map[string]bool{}
	for _, s := range c.File.Sections {
		if s.OnlyRefuses() {
			refusing[s.Name] = true
		}
	}
	lines := map[importer.Position]bool{}
	for _, s := range c.File.Sections {
		for _, line := range s.Named("use_backend", "http-request", "tcp-request", "filter") {
			if line.Words[0] == "use_backend" && refusing[line.Arg(1)] || resolve.HandsToScript(line) {
				lines[line.At] = true
			}
		}
	}
	for i := range c.Draft.Entries {
		e := &c.Draft.Entries[i]
		e.Refuses = e.Refuses || lines[e.At]
	}
}

// What follows is about sections that no client gets to.

// excuseRefusals is for a backend that exists only to refuse clients, such as a default that each frontend overrides. It gets
// no pool, so nothing else reads its lines.
func (c *reporter) excuseRefusals(s *cfg.Section) {
	if c.rules.HasRead(s) || c.pools.Used[s] || s.Kind != "backend" || s.HasServers() {
		return
	}
	for _, line := range s.OwnNamed("tcp-request") {
		if cfg.IsVerdict(line) && !cfg.IsReported(c.Account, line) {
			c.Account.Say(line, importer.NotNeeded, "this backend has no servers, and no converted rule leads to it")
		}
	}
}

// ofBackend finds the names of backends in samples such as nbsrv(app), and in the track of a server.
var ofBackend = regex.Pattern(`(?:\(| track )([^\s(),/]+)`)

// unreached returns the backends that nothing in the files leads to or asks about. It returns none where
// the files cannot tell: if they have no listener, and so are a part of something, or if names are made at run time.
func (c *reporter) unreached() []*cfg.Section {
	if len(c.Draft.Listeners) == 0 {
		return nil
	}
	named := map[string]bool{}
	for _, line := range c.File.AllLines() {
		switch name := line.Words[0]; {
		case name == "use_backend" && strings.Contains(line.Arg(1), "%"), strings.HasPrefix(name, "lua-load"), cfg.HasPrefix(line, "filter", "spoe"):
			return nil
		case name == "use_backend" || name == "default_backend":
			if c.File.Backend(line.Arg(1)) == nil {
				return nil // Any backend may be the one that is meant.
			}
			named[line.Arg(1)] = true
		}
		for _, m := range ofBackend().FindAllStringSubmatch(cfg.TextOf(line), -1) {
			named[m[1]] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(c.File.Sections), func(s *cfg.Section) bool { return s.Kind != "backend" || named[s.Name] })
}

// excuseUnreached takes the losses of such backends out of the finished report, since no client notices them. The
// comments at their pools stay, for whoever leads clients there later.
func (c *reporter) excuseUnreached() {
	if !slices.ContainsFunc(c.Draft.Entries, func(e importer.Entry) bool { return e.Outcome == importer.Lost }) {
		return
	}
	within := map[importer.Position]bool{}
	for _, s := range c.unreached() {
		for _, line := range s.Own {
			within[line.At] = true
		}
	}
	for i := range c.Draft.Entries {
		if e := &c.Draft.Entries[i]; e.Outcome == importer.Lost && e.Note != loss.UnknownDirective && within[e.At] {
			e.Outcome, e.Note = importer.NotNeeded, "no frontend uses this backend; if one did: "+e.Note
		}
	}
}

// differences are small ones that converted lines have, by what is in their text.
var differences = []struct {
	word string // It is in each match, and much faster to look for.
	in   func() *regexp.Regexp
	note string
}{
	{"dom", regex.Pattern(`(?i)hdr(_dom\(host\)|\(host\)( -i)? -m dom) [^}]*\.`), "this matches the domain and its subdomains, but not a host that continues after the domain, for example with .net"},
	{
		"hdr", regex.Pattern(`(?i)(^acl \S+|\{) (req\.)?f?hdr((_str|_end|_reg)?\(host\)(,lower)? |_(beg|sub)\(host\) [^-])`),
		"routes ignore the letter case and the port of the host, so Example.com:80 also matches example.com, except in allow and in exceptions to a refusal",
	},
	{"%[", regex.Pattern(`^redirect .*%\[`), "Pharos fills in the samples, which HAProxy does only in http-request redirect"},
	{"redirect", regex.Pattern(`redirect (.* )?prefix \S+/( |$)`), "Pharos puts one slash between the prefix and the path, where HAProxy has two"},
	{"base_sub", regex.Pattern(`base_sub [^-]`), "routes ignore the letter case of the host"},
	{"len", regex.Pattern(`hdr_len\(|hdr\([^)]*\) -m len`), "routes count characters, not bytes"},
	{"_cnt", regex.Pattern(`hdr_cnt\([^)]*\) (eq )?1\b`), "routes do not count, so this also matches a header that has several values"},
	{"ip", regex.Pattern(`(^acl \S+|\{) (req\.)?f?hdr(_ip\(|\([^)]*\) -m ip)`), "the networks become a regex, which also accepts numbers above 255 in the host part of the address"},
	{"%", regex.Pattern(`-header .*(%\[url\]|%HU)`), "the value is always the path and query; for HTTP/2 clients, HAProxy also includes the scheme and the host"},
	{"%[date", regex.Pattern(`^http-(after-)?response .*%\[date`), "Pharos uses the time of the request, not the time of the response"},
	{"ltime(", regex.Pattern(`,ltime\(`), "the time is in the time zone of each node"},
	{"bind", regex.Pattern(`^(bind|ssl-default-bind-options) .*(ssl-min-ver (SSL|TLSv1\.[01])|force-tlsv1[01])`), "clients must use TLS 1.2 or later"},
	{"),map", regex.Pattern(`str\([^)]*\),map(_str)?\(`), "the import uses the map's current value: to switch later, change the pool of the route"},
	{"replace-value", regex.Pattern(`^http-response replace-value `), "Pharos treats the URL as one value, even if it contains a comma"},
	{"normalize-uri", regex.Pattern(`^http-request normalize-uri `), "routes match the normalised path, but servers get the path and the query as the client has sent them"},
	{"balance", regex.Pattern(`^balance (source|uri|hdr|hash)`), "Pharos uses a different hash from HAProxy, so clients may move to another server once"},
}

// fromSlash finds the conditions that a URL begins with a slash.
var fromSlash = regex.Pattern(`(^acl \S+|\{) url(_beg)? (-i )?/|HTTP_URL_SLASH`)

// noteDifferences adds the differences to the converted lines of a section.
func (c *reporter) noteDifferences(s *cfg.Section) {
	for _, line := range s.Own {
		if outcome, said := c.Account.Outcome(line); !said || outcome != importer.Converted {
			continue
		}
		text := cfg.TextOf(line)
		if c.certs.HasCertificates() && fromSlash().MatchString(text) {
			c.Account.Say(line, importer.Converted, "in Pharos this also matches HTTP/2 requests; in HAProxy it does not, because their URL begins with the scheme and the host")
		}
		for _, d := range differences {
			if strings.Contains(text, d.word) && d.in().MatchString(text) {
				c.Account.Say(line, importer.Converted, d.note)
			}
		}
		c.noteIgnored(line)
	}
}

// noteIgnored names the options of a converted line that have no effect on the document.
func (c *reporter) noteIgnored(line *directive.Directive) {
	var ignored, found []string
	switch line.Words[0] {
	case "bind", "ssl-default-bind-options":
		if ignored = loss.IgnoredOfBinds; slices.Contains(line.Words, "allow-0rtt") {
			c.Account.Say(line, importer.Lost, importer.EarlyData)
		}
	case "server", "default-server", "server-template":
		ignored = loss.IgnoredOfServers
	case "http-check":
		ignored = []string{"send-state"}
	case "compression":
		ignored = []string{"offload"}
	}
	for _, word := range line.Args() {
		if slices.Contains(ignored, word) {
			found = append(found, word)
		}
	}
	if len(found) > 0 {
		c.Account.Also(line, "the import leaves out "+strings.Join(found, ", ")+", so Pharos uses its own defaults")
	}
}
