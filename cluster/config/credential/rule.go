package credential

import (
	"slices"
	"strings"
	"unicode"

	"github.com/pharos-lb/pharos/cluster/config/formats"
)

// This file decides which texts count as credentials.

// Confidential reports whether the text is sealed, or must be. A credential for a server can have any name, so what
// goes to a server is confidential unless it is evidently harmless. Other values need a name or a form that suggests one.
func (c Credential) Confidential() bool {
	if c.kind == passwordHash || strings.HasPrefix(c.Text, SealedPrefix) {
		return true
	}
	if c.kind == wafRules {
		return rulesSuggestCredential(c.Text)
	}
	if c.kind == checkArgument {
		return !harmlessArgument().MatchString(c.Text)
	}
	literal := c.Text
	if strings.Contains(literal, "${") {
		literal = plainVariable().ReplaceAllString(literal, " ")
	}
	words := strings.FieldsFunc(literal, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
	switch {
	case len(words) == 0, len(words) == 1 && isAuthScheme(words[0]), isDescriptiveHeader(c.name):
		return false
	case c.kind == namedRegex:
		named := Suggests(c.name) || strings.Contains(literal, "=") && passwordSetting().MatchString(literal)
		return slices.ContainsFunc(words, isToken) || named && longLiteral().MatchString(regexClass().ReplaceAllString(literal, " "))
	case Suggests(c.name), isAuthScheme(words[0]), slices.ContainsFunc(words, isToken),
		strings.Contains(literal, "@") && urlPassword().MatchString(literal):
		return true
	case c.kind == namedValue:
		return strings.Contains(literal, "=") && passwordSetting().MatchString(literal)
	case c.kind == urlQuery:
		return Suggests(literal)
	}
	short := literal != c.Text || len(strings.Join(words, "")) <= longestWord // Words between variables label them.
	return !short || Suggests(literal) || slices.ContainsFunc(words, func(w string) bool { return !isPlainWord(w) })
}

var (
	harmlessArgument = formats.LazyRegexp(`^(--[a-z][a-z-]*|-[A-Za-z]|[0-9]{1,5})$`)
	// plainVariable does not match a variable with the filter default, which has a value of its own.
	plainVariable = formats.LazyRegexp(`\$\{[^}|]*(\|\s*[^d\s][^}|]*)*\}`)
	urlPassword   = formats.LazyRegexp(`://[^/@\s]*:[^/@\s]*@`)
	// passwordSetting finds the password in a connection string.
	passwordSetting = formats.LazyRegexp(`(?i)(pass(word|wd)?|pwd|secret|token|key)\s*=\s*[^\s;&]`)
	regexClass      = formats.LazyRegexp(`\[[^\]]*\]|\\.`)
	longLiteral     = formats.LazyRegexp(`[\w-]{7}`) // longer than "Bearer"
)

// longestWord is the number of letters up to which a value counts as a label, such as production or eu-west-1.
const longestWord = 12

// isPlainWord reports whether a word is one of a language, a small number, or a version such as v2.
func isPlainWord(w string) bool {
	if digits := strings.TrimPrefix(w, "v"); digits != "" && strings.Trim(digits, "0123456789") == "" {
		return len(digits) <= 5
	}
	return len(w) <= longestWord && !strings.ContainsFunc(w, unicode.IsDigit) && (w == strings.ToUpper(w) || !strings.ContainsFunc(w[1:], unicode.IsUpper))
}

// isToken reports whether a word looks generated.
func isToken(w string) bool {
	return len(w) >= longestWord && strings.ContainsFunc(w, unicode.IsDigit) && strings.ContainsFunc(w, unicode.IsLetter)
}

func isAuthScheme(w string) bool {
	return strings.EqualFold(w, "Bearer") || strings.EqualFold(w, "Basic")
}

// Suggests reports whether a name or a text has a word that is usual for credentials.
func Suggests(text string) bool {
	text = strings.ToLower(text)
	return strings.HasSuffix(text, "_pw") || slices.ContainsFunc([]string{
		"auth", "cookie", "credential", "dsn", "hmac", "jwt", "key", "login", "pass", "pwd", "salt", "secret", "session", "signature", "token", "verify",
	}, func(word string) bool { return strings.Contains(text, word) })
}

// isDescriptiveHeader reports whether a standard gives a header another meaning than that of a credential.
func isDescriptiveHeader(name string) bool {
	switch name = strings.ToLower(name); name {
	case "accept", "cache-control", "connection", "etag", "forwarded", "host", "origin", "pragma", "upgrade", "user-agent", "via", "www-authenticate", "x-real-ip",
		"x-forwarded-for", "x-forwarded-host", "x-forwarded-port", "x-forwarded-prefix", "x-forwarded-proto", "x-forwarded-server":
		return true
	}
	return strings.HasPrefix(name, "accept-") || strings.HasPrefix(name, "access-control-") || strings.HasPrefix(name, "content-")
}
