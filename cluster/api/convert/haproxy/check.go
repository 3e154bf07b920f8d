package haproxy

import (
	"encoding/hex"
	"fmt"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/convert"
	"github.com/pharos-lb/pharos/cluster/api/convert/directive"
	"github.com/pharos-lb/pharos/cluster/registry"
)

// check makes the health check of a pool, from the section's directives and what its servers have in
// common.
func (c *converter) check(s *section, p *convert.Pool, o settings) {
	h := &registry.HealthCheck{Interval: o.interval, Fall: o.fall, Rise: o.rise, FastInterval: o.fast, DownInterval: o.slow}
	p.HealthCheck = h
	h.Timeout = min(h.Interval, 10*time.Second)
	if d, line := c.timeout(s, "check", ""); line != nil {
		if h.Timeout = within(d, time.Millisecond, 10*time.Second); d > h.Timeout {
			c.account.Say(line, convert.Converted, "a check can wait for 10s at most")
		}
	}
	if o.close {
		h.OnDown = registry.OnDownClose
	}
	h.Port = uint16(o.port)
	if a, err := netip.ParseAddr(o.address); err == nil && !a.IsUnspecified() {
		h.Address = a
	}
	if own := o.checkSpeech(); own.secure {
		h.TLS = &registry.CheckTLS{ServerName: own.name, InsecureSkipVerify: own.insecure}
	}
	// The last option that names a kind of check counts.
	for _, line := range slices.Backward(s.lines()) {
		if line.Words[0] != "option" || !c.checkKind(s, line, h) {
			continue
		}
		c.account.Say(line, convert.Converted, "")
		c.account.Keep(line, &p.Comments, "health_check")
		break
	}
	if h.HTTP != "" {
		c.httpCheck(s, h)
	}
}

// checkKind sets what a check asks for. It reports whether the option is about that.
func (c *converter) checkKind(s *section, line *directive.Directive, h *registry.HealthCheck) bool {
	user := places(line.Args(), "user")["user"]
	switch line.Arg(1) {
	case "httpchk":
		h.HTTP, h.Method = "/", "OPTIONS"
		args := line.Words[2:]
		switch len(args) {
		case 0:
		case 1:
			h.HTTP = args[0]
		default:
			h.Method, h.HTTP = args[0], args[1]
			c.checkHeaders(h, strings.Join(args[2:], " "))
		}
		if h.HTTP == "" {
			h.HTTP = "/"
		}
	case "tcp-check":
		c.dialogue(s, h)
	case "mysql-check":
		h.MySQL = &registry.MySQLCheck{}
		if isToken(user) && len(user) <= 32 {
			h.MySQL.User = user
		}
	case "pgsql-check":
		h.Postgres = &registry.PostgresCheck{}
		if isToken(user) && len(user) <= 63 {
			h.Postgres.User = user
		}
	case "redis-check":
		h.Redis = &registry.RedisCheck{}
	case "smtpchk":
		h.SMTP = &registry.SMTPCheck{}
		if name := strings.ToLower(line.Arg(3)); simpleHost.MatchString(name) {
			h.SMTP.Hello = name
		}
	case "ldap-check":
		h.LDAP = &registry.LDAPCheck{}
	case "ssl-hello-chk":
		if h.TLS == nil {
			h.TLS = &registry.CheckTLS{InsecureSkipVerify: true}
		}
	case "external-check":
		program := s.last("external-check", "command")
		if program == nil {
			return false
		}
		h.Command = []string{filepath.Base(program.Arg(2))}
		c.account.Say(program, convert.Converted, "put the program into the folder that check_commands of the node file names")
		if h.Command[0] == "." || h.Command[0] == "/" || h.Command[0] == ".." {
			h.Command = nil
			c.account.Say(program, convert.Lost, "it names no program")
		}
		if folders := s.last("external-check", "path"); folders != nil {
			c.account.Say(folders, convert.NotNeeded, "check_commands of the node file names the folder")
		}
		h.TLS = nil
	default:
		return false
	}
	return true
}

// checkHeaders reads what old files write behind the version: HTTP/1.1\r\nHost: example.com.
func (c *converter) checkHeaders(h *registry.HealthCheck, version string) {
	for i, line := range strings.Split(strings.ReplaceAll(version, `\r\n`, "\r\n"), "\r\n") {
		if name, value, found := strings.Cut(line, ":"); i > 0 && found {
			checkHeader(h, strings.TrimSpace(name), strings.TrimSpace(value))
		}
	}
}

func checkHeader(h *registry.HealthCheck, name, value string) {
	switch {
	case strings.EqualFold(name, "host"):
		if value = strings.ToLower(value); registry.Unfit("host_field", value) == "" {
			h.Host = value
		}
	case registry.Unfit("request_header", name) == "" && registry.Unfit("header_value", value) == "" && len(h.Headers) < 64:
		if h.Headers == nil {
			h.Headers = map[string]string{}
		}
		h.Headers[name] = value
	}
}

// checkRules returns the directives of a name that count for a section. One that has a rule of its own, or the option
// that makes one, takes none from its defaults.
func (c *converter) checkRules(s *section, name, option string) []*directive.Directive {
	isRule := func(d *directive.Directive) bool {
		return d.Words[0] == name && d.Arg(1) != "disable-on-404" && d.Arg(1) != "send-state" || begins(d, "option", option)
	}
	from := s
	for from.defaults != nil && !slices.ContainsFunc(from.own, isRule) {
		from = from.defaults
	}
	var all []*directive.Directive
	for _, line := range s.lines() {
		switch {
		case line.Words[0] != name:
		case isRule(line) && !slices.Contains(from.own, line):
			c.account.Say(line, convert.NotNeeded, "the sections with checks have rules of their own, which count in its place")
		default:
			all = append(all, line)
		}
	}
	return all
}

// httpCheck reads the http-check directives of a section.
func (c *converter) httpCheck(s *section, h *registry.HealthCheck) {
	sends, expects := 0, 0
	for status := 200; status < 400; status++ {
		h.ExpectStatus = append(h.ExpectStatus, status)
	}
	for _, line := range c.checkRules(s, "http-check", "httpchk") {
		c.account.Say(line, convert.Converted, "")
		switch line.Arg(1) {
		case "expect":
			statuses, body := h.ExpectStatus, h.Body
			if err := expect(h, line.Words[2:]); err != nil {
				c.account.Say(line, convert.Lost, err.Error())
				continue
			}
			if expects++; expects == 1 {
				continue
			}
			// A response has to meet all of them.
			both := slices.DeleteFunc(slices.Clone(statuses), func(status int) bool { return !slices.Contains(h.ExpectStatus, status) })
			if len(both) == 0 || body != "" && body != h.Body {
				c.account.Say(line, convert.Lost, "a check expects one list of statuses, and one regex in the body")
				continue
			}
			h.ExpectStatus = both
		case "disable-on-404":
			h.DrainOn = []int{404}
		case "send":
			if sends++; sends > 1 {
				c.account.Say(line, convert.Lost, "a check has one request")
				continue
			}
			words := line.Words[2:]
			for i := 0; i+1 < len(words); i += 2 {
				switch value := words[i+1]; words[i] {
				case "meth":
					h.Method = value
				case "uri":
					h.HTTP = value
				case "hdr":
					if i+2 < len(words) {
						checkHeader(h, value, words[i+2])
						i++
					}
				case "body", "uri-lf", "body-lf":
					c.account.Say(line, convert.Lost, "the request of a check has no body and no variables")
				}
			}
		case "connect":
			args := places(line.Words, "port", "sni")
			if n, err := strconv.ParseUint(args["port"], 10, 16); err == nil {
				h.Port = uint16(n)
			}
			if slices.Contains(line.Words, "ssl") {
				h.TLS = &registry.CheckTLS{InsecureSkipVerify: true}
			}
		case "send-state", "comment":
			c.account.Say(line, convert.NotNeeded, "")
		default:
			c.account.Say(line, convert.Lost, "a check has a request and what it expects")
		}
	}
	if h.HTTP != "" && h.HTTP[0] != '/' && registry.Unfit("path", "/"+h.HTTP) == "" && h.Body == "" && len(h.DrainOn) == 0 {
		asProxy(h)
		return
	}
	if reason := registry.Unfit("path", h.HTTP); reason != "" {
		c.account.Say(s.head, convert.Lost, "the path of the check "+reason)
		h.HTTP = "/"
	}
	if registry.Unfit("method", h.Method) != "" && isToken(h.Method) && h.Body == "" && len(h.DrainOn)+len(h.Headers) == 0 {
		asDialogue(h, h.Host) // It sends the method as it is written, such as get.
		return
	}
	if reason := registry.Unfit("method", h.Method); reason != "" {
		c.account.Say(s.head, convert.Lost, "the method of the check "+reason)
		h.Method = ""
	}
	if h.Method == "GET" {
		h.Method = ""
	}
	if h.Method == "HEAD" {
		h.Body = ""
	}
	if len(h.DrainOn) > 0 {
		h.ExpectStatus = slices.DeleteFunc(h.ExpectStatus, func(status int) bool { return status == 404 })
	}
}

// asProxy makes a dialogue of a check that asks a forward proxy, for a host or a whole URL.
func asProxy(h *registry.HealthCheck) {
	host := h.Host
	if host == "" {
		host = strings.TrimPrefix(strings.TrimPrefix(h.HTTP, "http://"), "https://")
		host, _, _ = strings.Cut(host, "/")
	}
	asDialogue(h, host)
}

// asDialogue makes a dialogue of a check of HTTP. Without a host, it speaks HTTP/1.0, as HAProxy does.
func asDialogue(h *registry.HealthCheck, host string) {
	var statuses []string
	for _, status := range h.ExpectStatus {
		statuses = append(statuses, strconv.Itoa(status))
	}
	version := " HTTP/1.0"
	if host != "" {
		version = " HTTP/1.1\r\nHost: " + host
	}
	h.Dialogue = []registry.CheckLine{
		{Send: h.Method + " " + h.HTTP + version + "\r\n\r\n"},
		{Expect: `^HTTP/1\.[01] (` + strings.Join(statuses, "|") + ")"},
	}
	h.HTTP, h.Method, h.Host, h.Headers, h.ExpectStatus = "", "", "", nil, nil
}

// expect reads what a check expects of a response.
func expect(h *registry.HealthCheck, words []string) error {
	for len(words) > 2 && slices.Contains([]string{"min-recv", "comment", "ok-status", "error-status", "tout-status", "on-success", "on-error", "status-code"}, words[0]) {
		words = words[2:]
	}
	not := len(words) > 0 && words[0] == "!"
	if not {
		words = words[1:]
	}
	if len(words) < 2 {
		return unable("what it expects is missing")
	}
	pattern := strings.Join(words[1:], " ")
	switch words[0] {
	case "status", "rstatus":
		passes := func(status int) bool { return inRanges(pattern, status) }
		if words[0] == "rstatus" {
			r, err := regexp.Compile(pattern)
			if err != nil {
				return unable(err.Error())
			}
			passes = func(status int) bool { return r.MatchString(strconv.Itoa(status)) }
		}
		h.ExpectStatus = nil
		for status := 200; status < 600; status++ {
			if passes(status) != not {
				h.ExpectStatus = append(h.ExpectStatus, status)
			}
		}
		if len(h.ExpectStatus) == 0 {
			h.ExpectStatus = []int{200}
			return unable(fmt.Sprintf("%q has no status of a response", pattern))
		}
		return nil
	case "string", "rstring":
		if words[0] == "string" {
			pattern = regexp.QuoteMeta(pattern)
		}
		if _, err := regexp.Compile(pattern); err != nil || not || pattern == "" || len(pattern) > 1024 {
			return unable("a check expects a regex in the body, as in RE2, and not its absence")
		}
		if h.Method == "HEAD" {
			return unable("the response to HEAD has no body")
		}
		h.Body, h.ExpectStatus = pattern, nil
		for status := 200; status < 600; status++ {
			h.ExpectStatus = append(h.ExpectStatus, status)
		}
		return nil
	}
	return unable(words[0] + " has no counterpart")
}

// inRanges reports whether a status is in a list such as 200,300-399.
func inRanges(list string, status int) bool {
	for one := range strings.SplitSeq(list, ",") {
		from, to, ranged := strings.Cut(strings.TrimSpace(one), "-")
		low, err := strconv.Atoi(from)
		high := low
		if ranged {
			high, _ = strconv.Atoi(to)
		}
		if err == nil && status >= low && status <= high {
			return true
		}
	}
	return false
}

// dialogue reads the tcp-check directives of a section.
func (c *converter) dialogue(s *section, h *registry.HealthCheck) {
	connected := false
	for _, line := range c.checkRules(s, "tcp-check", "") {
		c.account.Say(line, convert.Converted, "")
		args := line.Words[min(2, len(line.Words)):]
		text := strings.Join(args, " ")
		var step registry.CheckLine
		switch line.Arg(1) {
		case "connect":
			if connected {
				c.account.Say(line, convert.Lost, "a check has one connection: write a program for command")
				continue
			}
			connected = true
			if n, err := strconv.ParseUint(places(args, "port")["port"], 10, 16); err == nil && n > 0 {
				h.Port = uint16(n)
			}
			if slices.Contains(args, "ssl") {
				h.TLS = &registry.CheckTLS{InsecureSkipVerify: true}
			}
			continue
		case "comment":
			continue
		case "send":
			step.Send = text
		case "send-binary":
			step.SendHex = text
		case "expect":
			for len(args) > 2 && slices.Contains([]string{"min-recv", "comment", "ok-status", "error-status", "on-success", "on-error"}, args[0]) {
				args = args[2:]
			}
			if len(args) > 1 {
				text = strings.Join(args[1:], " ")
				switch args[0] {
				case "string":
					step.Expect = regexp.QuoteMeta(text)
				case "rstring":
					step.Expect = text
				case "binary":
					step.ExpectHex = text
				}
			}
		}
		_, err := regexp.Compile(step.Expect)
		_, sent := hex.DecodeString(step.SendHex)
		_, wanted := hex.DecodeString(step.ExpectHex)
		if step == (registry.CheckLine{}) || err != nil || sent != nil || wanted != nil || len(step.Expect) > 1024 || len(step.Send) > 4096 {
			c.account.Say(line, convert.Lost, "a dialogue sends a text, and expects a regex as in RE2 or bytes")
			continue
		}
		if len(h.Dialogue) == 50 {
			c.account.Say(line, convert.Lost, "a dialogue has at most 50 steps")
			continue
		}
		h.Dialogue = append(h.Dialogue, step)
	}
}
