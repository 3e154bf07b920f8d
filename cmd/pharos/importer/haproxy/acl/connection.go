package acl

import (
	"cmp"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config/formats"
	"github.com/pharos-lb/pharos/cluster/config/variable"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/directive"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/cfg"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/cond"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/loss"
)

// This file uses the key when for conditions on the client's connection, which no rule can change.

// testConnection reads a condition on the version of HTTP or TLS, or on the client's certificate. It returns nil for others.
func testConnection(expression string, with comparison) (*cond.Formula, error) {
	name := certificateValue(expression)
	switch strings.ToLower(expression) {
	case "req.ver", "req_ver", "capture.req.ver", "fc_http_major":
		return ofVersion(expression, with)
	case "ssl_fc_protocol":
		name = "${tls.version}"
	case "ssl_c_s_dn(cn)":
		name = "${certificate.first_common_name}"
	case "ssl_c_used":
		return nil, nil // It is a number, and testCertificate has read its usual forms.
	}
	if name == "" {
		return nil, nil
	}
	return testText(name, with)
}

// testText makes a condition on the text of a variable.
func testText(name string, with comparison) (*cond.Formula, error) {
	if with.method == "found" {
		return cond.NewAtom(cond.Atom{On: cond.Variable, Name: name}), nil
	}
	how, known := cond.MatchTypes[cmp.Or(with.method, "str")]
	if !known {
		return nil, loss.Error("routes cannot compare this value with -m " + with.method)
	}
	e := Sample{On: cond.Variable, Name: name, Match: how}
	texts, err := e.texts(with.values, with.fold)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(texts, func(t cond.Pattern) bool { return t.Matches("") }) {
		return nil, loss.Error("routes cannot distinguish an empty value from a missing one: use -m found, or a regex that needs a character")
	}
	return e.oneOf(texts)
}

// ofVersion makes a condition of the versions of HTTP for which a comparison holds.
func ofVersion(sample string, with comparison) (*cond.Formula, error) {
	if sample == "fc_http_major" {
		with.method = cmp.Or(with.method, "int")
	}
	return with.among("${http.version}", sample, []string{"HTTP/1.0", "HTTP/1.1", "HTTP/2.0", "HTTP/3.0"}, func(text string) string {
		version := strings.TrimPrefix(text, "HTTP/")
		switch sample {
		case "capture.req.ver": // HAProxy keeps only whether the version was 1.0.
			if text != "HTTP/1.0" {
				return "HTTP/1.1"
			}
			return text
		case "fc_http_major":
			return version[:1]
		}
		return version
	})
}

// among makes the condition that a variable has one of those texts for which a comparison holds. inHAProxy returns the
// value of the sample for a text.
func (with comparison) among(variable, sample string, all []string, inHAProxy func(string) string) (*cond.Formula, error) {
	var texts []cond.Pattern
	for _, text := range all {
		holds, err := with.decide(sample, inHAProxy(text))
		if err != nil {
			return nil, err
		}
		if holds.Op == cond.Always {
			texts = append(texts, cond.Pattern{Match: cond.Exact, Text: text})
		}
	}
	return Sample{On: cond.Variable, Name: variable}.oneOf(texts)
}

// testProxyHeader decides fc_rcvd_proxy, which is possible if it is the same for all clients of a section.
func (c *matcher) testProxyHeader(s *cfg.Section) (*cond.Formula, error) {
	found := map[bool]bool{}
	for _, f := range c.File.Sections {
		if f.Head != s.Head && !cfg.LeadsTo(f, s) {
			continue
		}
		for _, line := range f.Own {
			if line.Words[0] == "bind" {
				found[slices.Contains(line.Words, "accept-proxy")] = true
			} else if line.Words[0] == "tcp-request" && line.Arg(2) == "expect-proxy" {
				found[true] = true
			}
		}
	}
	if len(found) > 1 {
		return nil, loss.Error("routes cannot test whether a client sent a PROXY header: use a separate frontend for the clients that send one")
	}
	return cond.Certain(cond.TruthOf(found[true])), nil
}

// testCertificate reads a condition on the client's certificate. It returns nil for others.
func (c *Compiler) testCertificate(words []string) (*cond.Formula, error) {
	if words[0] == "ssl_c_verify" && IgnoresErrors(c.File) {
		with, err := c.Files.comparison(words[1:])
		if err != nil {
			return nil, err
		}
		return testError(with)
	}
	switch strings.Join(words, " ") {
	case "ssl_c_used", "ssl_c_used 1", "ssl_c_used -m bool", "ssl_fc_has_crt", "ssl_fc_has_crt -m bool":
		return cond.About(cond.HasCertificate), nil
	case "ssl_c_verify 0", "ssl_c_verify eq 0", "ssl_c_verify -m int 0":
		return cond.About(cond.UsesTLS), nil // A certificate that is invalid ends the handshake.
	}
	return nil, nil
}

// ofSubject makes a condition on the common name or the organization in the client's certificate.
func ofSubject(args []string, with comparison) (*cond.Formula, error) {
	const other = loss.Error("auth.certificate can match only the common name or the organization, case-sensitively, with * as a wildcard")
	how, known := cond.MatchTypes[cmp.Or(with.method, "str")]
	a := cond.Atom{On: cond.CertificateName, Name: strings.ToLower(strings.Join(args, ","))}
	if !known || a.Name != "cn" && a.Name != "o" || len(with.values) == 0 {
		return nil, other
	}
	for _, v := range with.values {
		t := cond.Pattern{Match: how, Text: v, Fold: with.fold}
		if reason := cond.NotRegex(t); reason != "" {
			return nil, loss.Error(reason)
		}
		t = cond.Simplify(t)
		pattern := map[bool]string{true: "*"}[t.Match == cond.Suffix || t.Match == cond.Substring] + t.Text + map[bool]string{true: "*"}[t.Match == cond.Prefix || t.Match == cond.Substring]
		if t.Fold || t.Match > cond.Substring || t.Text == "" || strings.Contains(t.Text, "*") || formats.Check("header_value", pattern) != "" {
			return nil, other
		}
		a.Patterns = append(a.Patterns, cond.Pattern{Text: pattern})
	}
	return cond.NewAtom(a), nil
}

// testError reads a condition on ssl_c_verify. It asks HAProxy's comparison about each number that Pharos can report.
func testError(with comparison) (*cond.Formula, error) {
	for _, v := range with.values {
		if !slices.Contains([]string{"0", "1", "9", "10", "18", "23", "eq", "gt", "ge", "lt", "le"}, v) {
			return nil, loss.Error("Pharos tells only the errors 9, 10, 18 and 23 from the others: see ${certificate.error}")
		}
	}
	with.method = cmp.Or(with.method, "int")
	return with.among("${certificate.error}", "ssl_c_verify", []string{"0", "9", "10", "18", "21", "23"}, func(number string) string { return number })
}

// ofCertificate has the variables for expressions about the client's certificate.
var ofCertificate = map[string]variable.Name{
	"ssl_c_s_dn": "certificate.subject_slashes", "ssl_c_s_dn(,0,rfc2253)": "certificate.subject",
	"ssl_c_i_dn": "certificate.issuer_slashes", "ssl_c_i_dn(,0,rfc2253)": "certificate.issuer",
	"ssl_c_der,sha2,hex,lower": "certificate.fingerprint", "ssl_c_der,sha2(256),hex,lower": "certificate.fingerprint",
	"ssl_c_sha1,hex": "certificate.sha1_upper", "ssl_c_sha1,hex,lower": "certificate.sha1",
	"ssl_c_notbefore": "certificate.not_before_short", "ssl_c_notafter": "certificate.not_after_short",
	"ssl_c_der,base64": "certificate.der", "ssl_c_serial,hex": "certificate.serial", "ssl_c_used": "certificate.used",
}

// certificateValue returns the text for an expression about the client's certificate, or "".
func certificateValue(expression string) string {
	if variable, known := ofCertificate[strings.ReplaceAll(strings.ReplaceAll(expression, " ", ""), "()", "")]; known {
		return "${" + string(variable) + "}"
	}
	return ""
}

// IgnoresErrors reports whether any bind serves clients with invalid certificates.
func IgnoresErrors(f *cfg.File) bool {
	return f.AnyLine("ignores errors", func(d *directive.Directive) bool {
		return slices.Contains(d.Words, "ca-ignore-err") || slices.Contains(d.Words, "crt-ignore-err")
	})
}
