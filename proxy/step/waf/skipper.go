package waf

import (
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strconv"
	"strings"

	coreruleset "github.com/corazawaf/coraza-coreruleset/v4"
	"github.com/corazawaf/coraza/v3/experimental/plugins/plugintypes"
	"github.com/corazawaf/coraza/v3/types/variables"
	"github.com/corazawaf/libinjection-go"

	"github.com/pharos-lb/pharos/proxy/step/waf/prefilter"
)

// skipper is the operator @skipIdleRules. It runs once the body is parsed, and removes from the transaction those rules
// of the core rule set that match none of its values. It never matches. The operator's own rules come before the core
// rule set and all run, so they cannot tell the difference.
type skipper struct {
	filter  *prefilter.Filter
	changed []int // The operator has changed these rules, so the filter does not describe them.
}

// skipperRule returns the rule that calls the skipper. It is empty if the operator's statements change unknown rules.
func skipperRule(own []statement) string {
	var changed strings.Builder
	for _, s := range own {
		word := s.word()
		if word != "secdefaultaction" && !strings.HasPrefix(word, "secruleupdate") || onlyExcludes.MatchString(s.text) {
			continue
		}
		m := updatesOne.FindStringSubmatch(s.text)
		if m == nil {
			return ""
		}
		changed.WriteString(" " + m[1])
	}
	return fmt.Sprintf("SecRule REQUEST_METHOD \"@skipIdleRules%s\" \"id:%d,phase:2,t:none,pass,nolog\"\n", &changed, fieldsRule+1)
}

var (
	// onlyExcludes matches an update that gives rules fewer values.
	onlyExcludes = regexp.MustCompile(`(?i)^SecRuleUpdateTargetBy\w+\s+(?:[^\s"]+|"[^"]*")\s+"?![^\s|,"]+(?:[|,]![^\s|,"]+)*"?$`)
	// updatesOne finds the number in an update of a single rule.
	updatesOne = regexp.MustCompile(`(?i)^SecRuleUpdate\w+ById\s+(\d{1,9})\s+(?:"[^"]*"|[^\s"]+)$`)
)

func newSkipper(o plugintypes.OperatorOptions) (plugintypes.Operator, error) {
	s := &skipper{}
	for word := range strings.FieldsSeq(o.Arguments) {
		id, err := strconv.Atoi(word)
		if err != nil {
			return nil, err
		}
		s.changed = append(s.changed, id)
	}
	// All engines share the filter, and it is released with the last one.
	made, err := o.Memoizer.Do("pharos-prefilter", func() (any, error) { return prefilter.New(filteredRules(o.Memoizer)) })
	s.filter, _ = made.(*prefilter.Filter)
	return s, err
}

// ruleRemover is the method of coraza's transactions behind ctl:ruleRemoveById.
type ruleRemover interface{ RemoveRuleByID(id int) }

// Evaluate implements [plugintypes.Operator].
func (s *skipper) Evaluate(tx plugintypes.TransactionState, _ string) bool {
	remover, can := tx.(ruleRemover)
	if !can {
		return false
	}
	i := inspectionOf(tx)
	s.filter.Idle(tx, number(tx, "detection_paranoia_level"), func(n int) bool { return i.tooLate(tx, n) }, func(id int) {
		if !slices.Contains(s.changed, id) {
			remover.RemoveRuleByID(id)
		}
	})
	return false
}

var (
	// coreRule splits a rule of the core rule set into its variables, its operator with the argument, and its actions.
	coreRule       = regexp.MustCompile(`^SecRule (\S+) "@(\w+) ?((?:[^"\\]|\\.)*)"\s*"(id:(\d+),\s*phase:2,.*)"$`)
	transformation = regexp.MustCompile(`,\s*t:(\w+)`)
	paranoiaTag    = regexp.MustCompile(`tag:'paranoia-level/(\d)'`)
	// fixedVariable matches the variables that no rule can change in phase 2, unless a regex chooses their keys.
	fixedVariable = regexp.MustCompile(`^(?:(?:ARGS|REQUEST_|FILES|QUERY_STRING|MULTIPART_PART_HEADERS)\w*(?::[\w.-]+)?|XML:/\*|XML://@\*)$`)
)

// filteredRules returns the rules of phase 2 that the filter can examine. The others always run.
func filteredRules(memo plugintypes.Memoizer) (all []prefilter.Rule) {
	for _, s := range coreStatements("REQUEST-*.conf") {
		m := coreRule.FindStringSubmatch(s.text)
		if m == nil {
			continue
		}
		actions := m[4]
		r := prefilter.Rule{Variables: fixedVariables(m[1]), MultiMatch: strings.Contains(actions, "multiMatch")}
		if r.Variables == nil || !describeOperator(&r, m[2], strings.ReplaceAll(m[3], `\"`, `"`), memo) {
			continue
		}
		r.ID, _ = strconv.Atoi(m[5])
		if level := paranoiaTag.FindStringSubmatch(actions); level != nil {
			r.Level, _ = strconv.Atoi(level[1])
		}
		for _, t := range transformation.FindAllStringSubmatch(actions, -1) {
			if r.Transformations = append(r.Transformations, t[1]); t[1] == "none" {
				r.Transformations = nil
			}
		}
		all = append(all, r)
	}
	return all
}

// fixedVariables returns the variables of a list without its exceptions, or nil if the filter cannot read one.
func fixedVariables(list string) (all []prefilter.Variable) {
	for text := range strings.SplitSeq(list, "|") {
		if strings.HasPrefix(text, "!") {
			continue
		}
		name, key, _ := strings.Cut(text, ":")
		collection, err := variables.Parse(name)
		if err != nil || !fixedVariable.MatchString(text) {
			return nil
		}
		all = append(all, prefilter.Variable{Collection: collection, Key: strings.ToLower(key)})
	}
	return all
}

// maxInjection is the length up to which the filter runs libinjection itself. Coraza shortens some longer values first.
const maxInjection = 1024

// describeOperator tells the filter which values an operator may match. It returns false if that is not known.
func describeOperator(r *prefilter.Rule, name, argument string, memo plugintypes.Memoizer) bool {
	switch name {
	case "rx":
		x, err := newExpression(plugintypes.OperatorOptions{Arguments: argument, Memoizer: memo})
		if err != nil {
			return false
		}
		r.Expression, r.MayMatch = argument, x.(*expression).mayMatch
	case "pm":
		r.Phrases = phrases(strings.Fields(argument))
		return r.Phrases != nil && !strings.Contains(argument, "|")
	case "pmFromFile":
		text, _ := fs.ReadFile(coreruleset.FS, "@owasp_crs/"+argument)
		r.Phrases = phrases(slices.DeleteFunc(strings.Split(string(text), "\n"), func(line string) bool {
			line = strings.TrimSpace(line)
			return line == "" || line[0] == '#'
		}))
		return r.Phrases != nil
	case "detectSQLi":
		r.MayMatch = func(value string) bool {
			if len(value) > maxInjection {
				return true
			}
			is, _ := libinjection.IsSQLi(value)
			return is
		}
	case "detectXSS":
		r.MayMatch = func(value string) bool { return len(value) > maxInjection || libinjection.IsXSS(value) }
	default:
		return false
	}
	return true
}

// phrases returns a part of each phrase that coraza takes literally, or nil if one has none. It decodes what is between
// two bars, and also searches for the lower case of letters outside ASCII.
func phrases(list []string) (all []string) {
	for _, phrase := range list {
		if i := strings.IndexFunc(phrase, func(r rune) bool { return r == '|' || r > '~' }); i >= 0 {
			phrase = phrase[:i]
		}
		if phrase = strings.TrimSpace(phrase); phrase == "" {
			return nil
		}
		all = append(all, phrase)
	}
	return all
}
