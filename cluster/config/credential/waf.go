package credential

import (
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config/formats"
)

var (
	transformation = formats.LazyRegexp(`\bt:\w+`) // such as t:base64Decode, which looks like a token
	wordPattern    = formats.LazyRegexp(`[\pL\pN]+`)
	// secRule finds the variables of a rule, and the beginning of its operator.
	secRule = formats.LazyRegexp(`(?i)\bSecRule[\s\\]+(\S+)[\s\\]+"?!?(@\w+)?`)
	// namedVariable finds a header, cookie or parameter, unless the rule only counts it or leaves it out.
	namedVariable = formats.LazyRegexp(`(?i)(?:^"?|\|)(REQUEST_HEADERS|REQUEST_COOKIES|ARGS\w*):([^|"]+)`)
)

// rulesSuggestCredential reports whether custom rules of the WAF may contain a credential, such as the value of a header
// that lets a scanner pass.
func rulesSuggestCredential(rules string) bool {
	if passwordSetting().MatchString(rules) || urlPassword().MatchString(rules) {
		return true
	}
	if slices.ContainsFunc(wordPattern().FindAllString(transformation().ReplaceAllString(rules, ""), -1), isToken) {
		return true
	}
	for _, rule := range secRule().FindAllStringSubmatch(rules, -1) {
		for _, variable := range namedVariable().FindAllStringSubmatch(rule[1], -1) {
			collection, name := strings.ToUpper(variable[1]), variable[2]
			switch {
			case Suggests(name), strings.EqualFold(rule[2], "@streq") && !isDescriptiveHeader(name):
				return true
			case !strings.HasPrefix(collection, "ARGS") && !isDescriptiveHeader(name):
				return true
			}
		}
	}
	return false
}
