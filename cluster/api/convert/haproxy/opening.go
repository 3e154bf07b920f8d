package haproxy

import (
	"encoding/hex"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/convert"
	"github.com/pharos-lb/pharos/cluster/api/convert/allowed"
	"github.com/pharos-lb/pharos/cluster/api/convert/directive"
	"github.com/pharos-lb/pharos/cluster/registry"
)

// This file is about frontends for TCP that choose by what a client opens its connection with: certain
// bytes, the path or header fields of the first request, or a protocol of ALPN.

// Subjects of the conditions that only opening returns.
const (
	leading subject = "bytes"       // name has their offset, and the bytes in hexadecimal digits
	offered subject = "alpn"        // the ClientHello offers the protocol name
	agreed  subject = "ssl_fc_alpn" // the frontend has agreed with its client on one of the protocols in texts
	headed  subject = "first hdr"   // the first request has the field name, with a value that meets one of texts
)

// opening reads a condition as condition does, but keeps the very bytes and protocols that it asks for.
func (c *converter) opening(s *section, words []string) ([]string, *formula, error) {
	c.exact = true
	defer func() { c.exact = false }()
	rest, when, err := c.condition(s, words)
	if err == nil {
		when, _ = when.with(talks, yes) // A client that matches any first bytes has sent something.
	}
	return rest, when, err
}

// exactly reads a test of bytes, of protocols or of the values of a header field. It returns nil for other tests.
func exactly(words []string) *formula {
	all, values, way := calls(words[0]), words[1:], ""
	fold := false
	for len(values) > 1 && (values[0] == "-m" || values[0] == "-i") {
		if values[0] == "-i" {
			fold, values = true, values[1:]
		} else {
			way, values = values[1], values[2:]
		}
	}
	whole := way == "" || way == "str"
	if len(all) > 1 || len(values) == 0 || strings.HasPrefix(values[0], "-") {
		return nil
	}
	name, how, isText := all[0].name, equal, whole
	if before, suffix, found := strings.Cut(name, "hdr_"); found && way == "" {
		name, way = before+"hdr", suffix
	}
	if way != "" {
		how, isText = suffixes[way]
	}
	var any []*formula
	for _, v := range values {
		var one *formula
		switch {
		case name == "ssl_fc_alpn" && whole:
			one = newAtom(atom{on: agreed, texts: []text{{equal, v, fold}}})
		case (name == "hdr" || name == "req.hdr") && isText && notRegex(text{how: how, text: v}) == "" && len(all[0].args) == 1 && registry.Unfit("token", all[0].args[0]) == "" &&
			v != "" && v == strings.TrimSpace(v) && !strings.ContainsAny(v, `,"`) && registry.Unfit("header_value", v) == "":
			one = newAtom(atom{on: headed, name: all[0].args[0], texts: []text{{how, v, fold}}})
		case fold:
		case name == "req.ssl_alpn" && way == "sub" && v == "h2": // The only other protocol with this text is h2c, which is not for TLS.
			one = newAtom(atom{on: offered, name: v})
		case name == "req.ssl_alpn" && (whole || way == "sub" && v == "http/1.1") && registry.Unfit("alpn", v) == "":
			one = newAtom(atom{on: offered, name: v})
		case plain[name] == payload && len(all[0].args) == 2:
			one = bytesAt(all[0].args, way, v)
		}
		if one == nil {
			return nil
		}
		any = append(any, one)
	}
	return join(or, any...)
}

// bytesAt makes a condition of the arguments of req.payload and one value, or returns nil. HAProxy compares
// the whole sample, so the value must have its size. The size 0 stands for all that has come.
func bytesAt(args []string, way, value string) *formula {
	offset, err := strconv.Atoi(args[0])
	size, other := strconv.Atoi(args[1])
	if err != nil || other != nil || !allowed.FirstBytesOffset.Holds(offset) {
		return nil
	}
	b := []byte(value)
	if way == "bin" {
		b, err = hex.DecodeString(value)
	}
	fits := len(b) == size && (way == "bin" || way == "str" || way == "beg") || size == 0 && way == "beg"
	if err != nil || !fits || len(b) == 0 || len(b) > 256 {
		return nil
	}
	return newAtom(atom{on: leading, name: fmt.Sprintf("%d %x", offset, b)})
}

// mentions reports whether a condition is about one of some subjects.
func mentions(when *formula, subjects ...subject) bool {
	return when.has(func(a *atom) bool { return slices.Contains(subjects, a.on) })
}

// onlyWaits reports whether a line accepts clients by their first bytes where no rule refuses any. All it
// does is to end the wait for these bytes.
func (c *converter) onlyWaits(s *section, line *directive.Directive) bool {
	if !begins(line, "tcp-request", "content", "accept") || s.http() || refusesContent(s) {
		return false
	}
	_, when, err := c.opening(s, line.From(2))
	return err == nil && mentions(when, leading, offered, sni)
}

// delay returns how long a frontend waits for the first bytes. It is 0 if no rule has it wait: then HAProxy
// chooses the backend at once, and sees bytes only if they happen to be there.
func (c *converter) delay(s *section) time.Duration {
	line := s.last("tcp-request", "inspect-delay")
	if line == nil || !slices.ContainsFunc(s.lines(), func(d *directive.Directive) bool {
		if !begins(d, "tcp-request", "content", "accept") || len(d.Words) == 3 {
			return false
		}
		_, when, err := c.opening(s, d.From(2))
		return err == nil && (when.op == always || mentions(when, leading, offered, hello, asks, others, path, headed))
	}) {
		return 0
	}
	d, _ := duration(line.Arg(2)) // 0 if it is no time
	return d
}

// signsOf returns rules without a pool of which one matches where a condition holds. ok is false if there
// are none such. protocols are those that the listener can agree on.
func signsOf(when *formula, protocols []string) (rules []registry.FirstBytesRule, ok bool) {
	for _, one := range when.alternatives() {
		if r, ok := fieldsOf(one); ok {
			rules = append(rules, r)
			continue
		}
		if mentions(one, path) && one.op == and { // only a request has a path
			if rest, _ := one.with(asks, yes); rest.op == is {
				one = rest
			}
		}
		if rest, _ := one.with(hello, no); rest.op == is && rest.atom.on == leading && !mayBeTLS(rest.atom) && one.op == and {
			if secure, _ := one.with(hello, yes); secure.op == never { // these bytes say as much
				one = rest
			}
		}
		if one.op != is {
			return nil, false
		}
		switch a := one.atom; {
		case a.on == asks && a.name == "":
			rules = append(rules, registry.FirstBytesRule{HTTP: true})
		case a.on == agreed:
			if some := slices.DeleteFunc(slices.Clone(protocols), func(p string) bool {
				return !slices.ContainsFunc(a.texts, func(t text) bool { return t.holds(p) })
			}); len(some) > 0 {
				rules = append(rules, registry.FirstBytesRule{ALPN: some})
			}
		case a.on == leading:
			at, digits, _ := strings.Cut(a.name, " ")
			offset, _ := strconv.Atoi(at) // bytesAt has written it
			rules = append(rules, registry.FirstBytesRule{Offset: offset, Hex: []string{digits}})
		case a.on == path && slices.ContainsFunc(a.texts, func(t text) bool { return t.how != equal && t.how != begin }):
			for _, part := range parts(a.texts) {
				if slices.ContainsFunc(part, func(t text) bool { return t.how < match && !simplePath().MatchString("/a"+t.text) }) {
					return nil, false // The text was decoded, and the path of the first request is not.
				}
				rules = append(rules, registry.FirstBytesRule{PathRegex: regexOf(part, "")})
			}
		case a.on == path && len(a.texts) > 0:
			for _, t := range a.texts {
				r := registry.FirstBytesRule{IgnoreCase: t.fold}
				switch {
				case registry.Unfit("path", t.text) != "":
					return nil, false
				case t.how == equal:
					r.Paths = []string{t.text}
				default:
					r.PathPrefixes = []string{t.text}
				}
				rules = append(rules, r)
			}
		default:
			return nil, false
		}
	}
	return rules, true
}

// fieldsOf returns a rule without a pool for a condition that asks for header fields alone.
func fieldsOf(when *formula) (r registry.FirstBytesRule, ok bool) {
	if rest, _ := when.with(asks, no); rest.op == never {
		when, _ = when.with(asks, yes) // only a request has fields
	}
	parts := []*formula{when}
	if when.op == and {
		parts = when.parts
	}
	for _, p := range parts {
		if p.op != is || p.atom.on != headed {
			return r, false
		}
		name, value := http.CanonicalHeaderKey(p.atom.name), p.atom.texts[0]
		to := &r.Headers
		if len(p.atom.texts) > 1 || value.how != equal || len(r.Headers) > 0 && r.IgnoreCase != value.fold {
			to, value.text = &r.HeaderRegexes, regexOf(p.atom.texts, "")
		} else {
			r.IgnoreCase = value.fold
		}
		if *to == nil {
			*to = map[string]string{}
		}
		if (*to)[name] != "" || len(value.text) > 900 {
			return r, false
		}
		(*to)[name] = value.text
	}
	return r, len(parts) <= allowed.FirstBytesHeaders
}

// mayBeTLS reports whether a client of TLS could send the bytes of an atom.
func mayBeTLS(a *atom) bool {
	return !strings.HasPrefix(a.name, "0 ") || strings.HasPrefix(a.name, "0 16")
}

// exactNames returns the server names that a condition asks a client of TLS for. It returns nil if it asks
// for anything else, or if names and wildcards would match other clients than it does.
func exactNames(when *formula) []string {
	for _, protocol := range []subject{asks, others} {
		if rest, _ := speaks(when, protocol).with(sni, no); rest.op != never {
			return nil
		}
	}
	when = speaks(when, hello)
	names, reason := serverNames(when, false)
	if reason != "" || slices.ContainsFunc(when.atom.texts, func(t text) bool { return t.how == end && t.text[0] != '.' || t.how == contain }) {
		return nil
	}
	return names
}

// shortWait is the time for a request that follows its connection at once. Clients that wait for the server hardly notice it.
const shortWait = 100 * time.Millisecond

// byFirstBytes converts the choice of a frontend whose conditions are all on the first bytes, where others of
// a listener cannot tell its clients apart. It reports whether it has.
func (c *converter) byFirstBytes(s *section, l *convert.Listener, b bind) bool {
	wait := c.delay(s)
	var protocols []string
	if l.TLS != nil {
		protocols = l.TLS.ALPN
	}
	type choice struct {
		line  *directive.Directive
		to    *section
		signs []registry.FirstBytesRule
		names []string
		races bool // It asks for the request, and no rule waits for that.
	}
	var choices []choice
	served := convert.ServerNames{}
	var secured *section // the backend of clients of TLS, if it is another frontend
	needed, count, likeTLS := b.tls, 0, false
	unspoken := false // there may be no rule left, where the listener agrees on none of the protocols
	for _, line := range s.named("use_backend") {
		words, when, err := c.opening(s, line.Args())
		if err != nil || len(words) == 0 || c.backend(words[0]) == nil {
			return false
		}
		races := wait == 0 && mentions(when, path, headed) && when.onlyAbout(path, headed, asks)
		if rest, _ := when.with(agreed, no); wait == 0 && !races && (rest.op != never || mentions(when, leading, headed, path, hello, asks, others, sni)) {
			return false // only the protocol is known without waiting
		}
		to := c.onward(c.backend(words[0]))
		// Server names come before all bytes in a listener, so no rule before them may take a client of TLS.
		if names := exactNames(when); names != nil && !b.tls && !b.handed && !likeTLS && secured == nil {
			names = slices.DeleteFunc(names, served.Covers)
			served.Add(names)
			choices = append(choices, choice{line: line, to: to, names: names})
			continue
		}
		signs, ok := signsOf(when, protocols)
		_, linked := c.linkOf(to, b)
		switch isHello := when.op == is && when.atom.on == hello && when.atom.name == ""; {
		case isHello && linked && !b.tls && secured == nil:
			secured = to
		case isHello && !linked:
			signs = []registry.FirstBytesRule{{Hex: []string{"1603"}}} // RFC 8446 section 5.1
		case !ok || linked:
			return false
		}
		for _, r := range signs {
			count++
			for _, digits := range r.Hex {
				_, err := spoken([]string{digits}, true)
				needed = needed || err != nil || r.Offset > 0
				likeTLS = likeTLS || r.Offset > 0 || strings.HasPrefix(digits, "16")
			}
		}
		// others would have a listener read the requests for a backend that gets bytes.
		needed = needed || mentions(when, path, headed, agreed) || mentions(when, asks) && !to.http()
		unspoken = unspoken || mentions(when, agreed)
		choices = append(choices, choice{line: line, to: to, signs: signs, races: races})
	}
	var rest *section
	last := s.last("default_backend")
	if last != nil {
		if rest = c.onward(c.backend(last.Arg(1))); rest == nil {
			return false
		}
	} else if s.kind == "listen" && c.hasServers(s) {
		rest = s
	}
	if _, linked := c.linkOf(rest, b); linked { // The linked frontend accepts only TLS.
		if b.tls || secured != nil && secured != rest {
			return false
		}
		secured, rest = rest, nil
	}
	// If TLS and SSH have their own rules, the default backend is for a third protocol. The key "others" of a listener
	// would send that protocol to the SSH server. A record of the TLS handshake begins with the byte 16 (hexadecimal).
	needed = needed || rest != nil && !rest.http() && (likeTLS || len(served) > 0) && slices.ContainsFunc(choices, func(one choice) bool {
		return one.to != rest && slices.ContainsFunc(one.signs, func(r registry.FirstBytesRule) bool { return len(r.Hex) > 0 && !strings.HasPrefix(r.Hex[0], "16") })
	})
	if !needed || count == 0 && (!unspoken || rest == nil) || count > allowed.FirstBytesRules || secured != nil && (likeTLS || b.handed) {
		return false
	}
	if count > 0 {
		l.FirstBytes = &registry.FirstBytes{}
	}
	if count > 0 && wait > 0 {
		l.FirstBytes.Wait = allowed.FirstBytesWait.Clamp(wait)
		c.account.Say(s.last("tcp-request", "inspect-delay"), convert.Converted, "")
	}
	idle := time.Duration(0)
	lead := func(to *section) string {
		c.streamTimeouts(s, l, to)
		idle = max(idle, l.Timeouts.Idle)
		return c.pool(to, false, b.port).Name
	}
	h := &handing{converter: c, from: s, l: l, bind: b, made: map[*section]string{}}
	for _, one := range choices {
		note := ""
		if one.to.http() && len(one.signs) > 0 {
			note = "the first request chooses the pool for the connection, as in HAProxy, and its server gets all requests unchanged"
		}
		if one.races {
			l.FirstBytes.Wait = shortWait
			note = fmt.Sprintf("no rule waits for the request, so in HAProxy this matches only if the request happens to have arrived: the listener waits up to %v, and the first request chooses the pool for the connection", shortWait)
		}
		c.account.Say(one.line, convert.Converted, note)
		if len(one.names) > 0 {
			if name := h.listener(one.to); name != "" {
				c.account.Keep(one.line, &l.Comments, fmt.Sprintf("others.server_names[%d]", len(h.others.ServerNames)))
				h.others.ServerNames = append(h.others.ServerNames, registry.OtherName{Names: one.names, Listener: name})
			}
		}
		for _, r := range one.signs {
			r.Pool = lead(one.to)
			c.account.Keep(one.line, &l.Comments, fmt.Sprintf("first_bytes.rules[%d]", len(l.FirstBytes.Rules)))
			l.FirstBytes.Rules = append(l.FirstBytes.Rules, r)
		}
	}
	if rest != nil {
		l.Pool = lead(rest)
	}
	l.Timeouts.Idle = idle // a listener has one, and the longest cuts no connection too early
	if secured != nil {
		h.others.TLS = h.listener(secured)
	}
	if h.others.TLS != "" || len(h.others.ServerNames) > 0 {
		l.Others = &h.others
	}
	if last != nil {
		c.account.Say(last, convert.Converted, "")
	}
	return true
}

// byProtocol converts a use_backend that asks for protocols in the ClientHello, and reports whether the line
// is one. late says that a rule before it takes clients of TLS by their server name.
func (h *handing) byProtocol(line *directive.Directive, late bool) bool {
	words, when, err := h.opening(h.from, line.Args())
	if err != nil || len(words) == 0 || !mentions(when, offered) || h.backend(words[0]) == nil {
		return false
	}
	var protocols []string
	for _, one := range speaks(when, hello).alternatives() {
		if one.op != is || one.atom.on != offered {
			return false
		}
		protocols = append(protocols, one.atom.name)
	}
	switch {
	case h.bind.tls || len(protocols) > allowed.OtherProtocols || len(h.others.ALPN) == allowed.OtherALPN:
		return false
	case late:
		h.account.Say(line, convert.Lost, "Pharos matches ALPN protocols before the server name: move this rule to the top if that order is acceptable")
		return true
	}
	h.account.Say(line, convert.Converted, "")
	if name := h.listener(h.backend(words[0])); name != "" {
		h.account.Keep(line, &h.l.Comments, fmt.Sprintf("others.alpn[%d]", len(h.others.ALPN)))
		h.others.ALPN = append(h.others.ALPN, registry.OtherProtocol{Protocols: distinct(protocols), Listener: name})
	}
	return true
}
