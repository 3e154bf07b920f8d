package haproxy

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/api/convert"
	"github.com/pharos-lb/pharos/cluster/api/convert/allowed"
	"github.com/pharos-lb/pharos/cluster/api/convert/directive"
	"github.com/pharos-lb/pharos/cluster/registry"
)

// HAProxy validates a JSON web token with a row of deny rules: one for the signature, and one for each claim. This file
// makes one auth.jwt of such a row.

// tokenTest is a rule that denies requests by one test of their bearer token.
type tokenTest struct {
	among  []string // These are the words of the other conditions, which select the requests.
	calls  []call   // These converters are applied to the token.
	values string   // The result is compared with these words.
	must   bool     // A request passes if the comparison holds. Otherwise it passes if the comparison fails.
}

// maxTokenRules bounds how far from the signature's rule the others are looked for.
const maxTokenRules = 32

// tokenRules returns the rules for the lines of a section that validate tokens. Only the line for the signature has one.
func (c *converter) tokenRules(s *section) map[*directive.Directive][]*rule {
	made := map[*directive.Directive][]*rule{}
	for i, line := range s.lines() {
		if c.tokenKeys[line] == "" {
			continue
		}
		signature, ok := c.tokenTest(s, line)
		if !ok || !signature.must || signature.values != "1" || len(signature.calls) != 1 || signature.calls[0].name != "jwt_verify" {
			continue
		}
		when, err := c.terms(s, append([]string{"TRUE"}, signature.among...), 0)
		if c.whole(line); err != nil {
			continue
		}
		auth := &registry.Auth{JWT: &registry.JWTAuth{PublicKeys: c.issuerKeys(line)}}
		for _, other := range refusalsAround(s.lines(), i) {
			if test, ok := c.tokenTest(s, other); ok && slices.Equal(test.among, signature.among) && c.requireClaim(s, other, test, auth.JWT) {
				made[other] = nil
			}
		}
		if auth.JWT.Audience == nil {
			auth.JWT.Audience = []string{"*"}
		}
		made[line] = []*rule{{line: line, when: when, does: action{change: func(c *changes) error {
			if c.auth != nil {
				return unable("a route can have only one auth, and an earlier rule already sets it: use auth.forward for several checks")
			}
			c.auth = auth
			return nil
		}}}}
	}
	return made
}

var tokenKey = convert.Pattern(`(?s)^(.*?jwt_verify\([^,]*,)(.*)(\).*)$`)

// hideTokenKey moves the key of a jwt_verify from its line to tokenKeys. With HMAC, it is the secret itself, which neither
// the report nor a comment may repeat.
func (c *converter) hideTokenKey(line *directive.Directive) {
	for i, word := range line.Words {
		if !strings.Contains(word, "jwt_verify(") {
			continue
		}
		if m := tokenKey().FindStringSubmatch(word); m != nil {
			c.tokenKeys[line], line.Words[i] = strings.Trim(m[2], `"'`), m[1]+"..."+m[3]
			line.Source = strings.Join(strings.Fields(textOf(line)), " ")
		}
	}
}

// refusalsAround returns the lines next to one line among which no request is changed, answered or let through.
func refusalsAround(lines []*directive.Directive, i int) []*directive.Directive {
	belongs := func(at int) bool {
		return at >= max(0, i-maxTokenRules) && at < min(len(lines), i+maxTokenRules) &&
			(lines[at].Words[0] != "http-request" || lines[at].Arg(1) == "deny" || isVariableAction(lines[at].Arg(1)))
	}
	from, to := i, i
	for belongs(from - 1) {
		from--
	}
	for belongs(to) {
		to++
	}
	return lines[from:to]
}

// tokenTest reads a line whose condition ends with a test of the bearer token. ok is false for all other lines.
func (c *converter) tokenTest(s *section, line *directive.Directive) (t tokenTest, ok bool) {
	at := slices.IndexFunc(line.Words, func(w string) bool { return w == "if" || w == "unless" })
	if !begins(line, "http-request", "deny") || at < 0 || line.Words[len(line.Words)-1] != "}" {
		return t, false
	}
	words := line.Words[at+1 : len(line.Words)-1]
	brace := len(words) - 2
	for brace >= 0 && words[brace] != "{" && words[brace] != "!{" {
		brace--
	}
	if brace < 0 || slices.ContainsFunc(words, func(w string) bool {
		return w == "||" || w == "!" || strings.EqualFold(w, "or") || strings.Contains(w, " ")
	}) {
		return t, false
	}
	unless := line.Words[at] == "unless"
	all := c.substitute(s, line, calls(words[brace+1]))
	if unless && brace > 0 || len(all) < 2 || all[0].name != "http_auth_bearer" || len(all[0].args) > 0 || c.changedBefore(s, line, []string{"authorization"}) {
		return t, false
	}
	values := strings.Join(words[brace+2:], " ")
	for _, usual := range []string{"-m str ", "-m int ", "eq "} {
		values = strings.TrimPrefix(values, usual)
	}
	return tokenTest{among: words[:brace], calls: all[1:], values: values, must: unless != (words[brace] == "!{")}, true
}

// substitute replaces a variable at the beginning of an expression by its value, if that is the same for all requests.
func (c *converter) substitute(s *section, line *directive.Directive, all []call) []call {
	for _, before := range slices.Backward(s.lines()[:slices.Index(s.lines(), line)]) {
		if all[0].name != "var" || len(all[0].args) != 1 {
			break
		}
		name := all[0].args[0]
		if !slices.Contains(c.written[before], name) {
			continue
		}
		if !begins(before, "http-request", "set-var("+name+")") || len(before.Words) != 3 {
			break
		}
		all = append(calls(before.Arg(2)), all[1:]...)
	}
	return all
}

// requireClaim adds the test of a line to auth.jwt, and reports whether that is possible.
func (c *converter) requireClaim(s *section, line *directive.Directive, t tokenTest, to *registry.JWTAuth) bool {
	if len(t.calls[0].args) == 0 {
		return false
	}
	claim, values, note := t.calls[0].name+" "+t.calls[0].args[0], strings.Fields(t.values), ""
	if claim == "jwt_payload_query $.exp" && !t.must && t.values == "lt 0" && len(t.calls) == 2 && t.calls[1].name == "sub" {
		now := c.substitute(s, line, []call{{name: "var", args: t.calls[1].args}})
		if len(now) != 1 || now[0].name != "date" || len(now[0].args) > 0 {
			return false
		}
		c.account.Say(line, convert.Converted, "Pharos accepts a token for one more minute, since clocks differ")
		return true
	}
	switch {
	case !t.must || len(t.calls) > 1 || len(values) == 0 || t.values[0] == '-' || registry.Unfit("header_value", t.values) != "":
		return false
	case claim == "jwt_header_query $.alg" && !strings.Contains(t.values, "HS") && !strings.Contains(t.values, "none"):
		note = "Pharos accepts each signature algorithm that fits the key"
	case claim == "jwt_payload_query $.iss" && len(values) == 1 && len(t.values) <= allowed.Issuer && to.Issuer == "":
		to.Issuer = t.values
	case claim == "jwt_payload_query $.aud" && len(values) <= allowed.Audience && !slices.Contains(values, "*") && to.Audience == nil:
		to.Audience, note = distinct(values), "a token with several audiences passes if one of them matches"
	default:
		return false
	}
	c.account.Say(line, convert.Converted, note)
	return true
}

// issuerKeys reads the file that jwt_verify names. If that fails, auth.jwt gets no key, so that nobody can apply a
// document that lets all requests pass.
func (c *converter) issuerKeys(line *directive.Directive) string {
	data, _, err := c.file(c.tokenKeys[line])
	keys := string(convert.PlainText(data))
	if err != nil {
		c.account.Say(line, convert.Lost, "the key is not a readable file, and Pharos does not support shared secrets (HMAC): add the issuer's key as auth.jwt.public_keys")
		return ""
	}
	if reason := registry.Unfit("public_keys", keys); reason != "" {
		c.account.Say(line, convert.Lost, fmt.Sprintf("auth.jwt.public_keys cannot have the file of this key: %s", reason))
		return ""
	}
	c.account.Say(line, convert.Converted, "tokens must also have the claims exp and sub, and clients without a valid one get status 401")
	return keys
}
