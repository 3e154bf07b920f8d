package manual

import (
	"slices"
	"strings"
	"unicode"
)

// synonyms returns groups of terms that mean the same to someone who searches: the manual's terms, and those of other
// load balancers.
func synonyms() [][]string {
	return [][]string{
		{"sticky", "stickiness", "affinity", "persistence"},
		{"backend", "upstream", "pool"},
		{"frontend", "listener"},
		{"vhost", "virtual host", "route"},
		{"ssl", "tls"},
		{"http3", "http/3", "h3", "quic"},
		{"mtls", "mutual tls", "client certificate"},
		{"letsencrypt", "let's encrypt", "certbot", "acme"},
		{"ratelimit", "throttle", "throttling", "rate limit"},
		{"realip", "real ip", "xff", "x-forwarded-for"},
		{"whitelist", "allowlist", "allow"},
		{"blacklist", "blocklist", "denylist", "deny"},
		{"healthcheck", "health check"},
		{"garp", "gratuitous arp"},
		{"floating ip", "virtual ip", "vip"},
		{"gzip", "compress", "compression"},
		{"k8s", "kubernetes"},
		{"postgres", "postgresql"},
		{"dsr", "direct server return"},
		{"modsecurity", "waf"},
		{"troubleshoot", "debug", "explain"},
		{"quickstart", "tutorial", "install"},
	}
}

func split(text string) []string {
	return strings.FieldsFunc(strings.ToLower(text), func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
}

// normal returns the stems of a text's words, with a space before and after each. One normal text contains
// another if it has the same words in a row, so "X-Forwarded-For" and "slow_start" need no rules of their own.
func normal(text string) string {
	var out strings.Builder
	out.WriteByte(' ')
	for _, word := range split(text) {
		out.WriteString(stem(word))
		out.WriteByte(' ')
	}
	return out.String()
}

// stem removes the most common English endings. The result need not be a word: it only has to be the same for
// "cache", "cached" and "caching".
func stem(word string) string {
	const shortest = 4 // "dns" and "tls" are not plurals
	if word == "https" {
		return word
	}
	if base, ok := strings.CutSuffix(word, "ies"); ok && len(base) >= shortest {
		return base + "y"
	}
	if len(word) >= shortest && !strings.HasSuffix(word, "ss") {
		word = strings.TrimSuffix(word, "s")
	}
	for _, ending := range []string{"ing", "ed", "e"} {
		if base, ok := strings.CutSuffix(word, ending); ok && len(base) >= shortest {
			return base
		}
	}
	return word
}

// A term is a word of a query in normal form, followed by its synonyms.
type term []string

func termsOf(query string) []term {
	filler := strings.Fields("a an the to of in on for with and or is are do does how what why i my can")
	words := strings.Fields(strings.ToLower(query))
	if rest := slices.DeleteFunc(slices.Clone(words), func(w string) bool { return slices.Contains(filler, w) }); len(rest) > 0 {
		words = rest
	}
	var terms []term
	for i := 0; i < len(words); i++ {
		t := withSynonyms(words[i])
		if i+1 < len(words) {
			if pair := withSynonyms(words[i] + " " + words[i+1]); len(pair) > 1 {
				t = pair
				i++
			}
		}
		if t[0] != " " {
			terms = append(terms, t)
		}
	}
	return terms
}

func withSynonyms(text string) term {
	t := term{normal(text)}
	for _, group := range synonyms() {
		for i := range group {
			group[i] = normal(group[i])
		}
		if i := slices.Index(group, t[0]); i >= 0 {
			t = append(t, slices.Delete(group, i, i+1)...)
		}
	}
	return t
}

// count returns how often a normal text has the term. A synonym counts half.
func (t term) count(text string) float64 {
	n := float64(strings.Count(text, t[0]))
	for _, synonym := range t[1:] {
		n += float64(strings.Count(text, synonym)) / 2
	}
	return n
}
