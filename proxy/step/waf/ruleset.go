package waf

import (
	"fmt"
	"io/fs"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	coreruleset "github.com/corazawaf/coraza-coreruleset/v4"

	"github.com/pharos-lb/pharos/proxy/policy"
)

// ruleIndex has the numbers, tags and variables of rules.
type ruleIndex struct {
	ids       []int
	tags      map[string][]int
	variables map[int][]variable // For each rule, it has the variables of all links of the rule's chain.
}

var (
	ruleID  = regexp.MustCompile(`\bid:'?(\d+)`)
	ruleTag = regexp.MustCompile(`\btag:'([^']+)'`)
)

// coreStatements reads the files of the core rule set that match a pattern.
func coreStatements(pattern string) (all []statement) {
	files, _ := fs.Glob(coreruleset.FS, "@owasp_crs/"+pattern) // it is a part of the program
	for _, name := range files {
		text, _ := fs.ReadFile(coreruleset.FS, name)
		all = append(all, statements(string(text))...)
	}
	return all
}

// ruleSet reads the rules of base and of the core rule set. Their numbers are sorted.
var ruleSet = sync.OnceValue(func() *ruleIndex {
	all := append(statements(base), coreStatements("*.conf")...)
	k := (&ruleIndex{tags: map[string][]int{}, variables: map[int][]variable{}}).with(all)
	slices.Sort(k.ids)
	return k
})

// with returns a copy that also has the rules of some statements.
func (k *ruleIndex) with(more []statement) *ruleIndex {
	if len(more) == 0 {
		return k
	}
	all := &ruleIndex{ids: slices.Clone(k.ids), tags: maps.Clone(k.tags), variables: maps.Clone(k.variables)}
	id := 0
	for i, s := range more {
		later := i > 0 && chained.MatchString(more[i-1].text) // The later statements of a chain have no number.
		if !later {
			id = 0
		}
		if m := ruleID.FindStringSubmatch(s.text); m != nil {
			id, _ = strconv.Atoi(m[1])
			all.ids = append(all.ids, id)
			for _, tag := range ruleTag.FindAllStringSubmatch(s.text, -1) {
				all.tags[tag[1]] = append(slices.Clip(all.tags[tag[1]]), id)
			}
		}
		for _, v := range s.variables() {
			v.later = later
			all.variables[id] = append(slices.Clip(all.variables[id]), v)
		}
	}
	return all
}

// counting returns those rules of an exclusion that count its part of the request. They must be left out whole. If the
// part were only hidden from them, a rule such as "the request has no Host" would match every request. A rule such as
// "there are too many parameters" stays, since a lower count cannot make it match.
func (k *ruleIndex) counting(e *exclusion) []int {
	if !e.partial() {
		return nil
	}
	return slices.DeleteFunc(k.chosen(e), func(id int) bool { return !slices.ContainsFunc(k.variables[id], e.upsets) })
}

// laterLinks returns the actions that hide the part of an exclusion for all paths from the later links of chains,
// which its updates do not reach. Unlike updates they take time in each request, so they are only for links that
// look at the part. alone is true if one of these rules can have exceptions for such parts, to which coraza would
// add those of a request: see engine.
func (k *ruleIndex) laterLinks(e *exclusion) (actions string, alone bool) {
	if e.Path != "" || !e.partial() {
		return "", false
	}
	for _, id := range k.chosen(e) {
		all := k.variables[id]
		if slices.ContainsFunc(all, e.upsets) {
			continue // The rule is left out whole.
		}
		for _, v := range all {
			if v.later && e.hides(v) {
				actions += fmt.Sprintf(",ctl:ruleRemoveTargetById=%d;%s", id, e.target(v.collection))
				alone = alone || slices.ContainsFunc(all, func(o variable) bool { return o.collection == v.collection && (!o.later || o.negated) })
			}
		}
	}
	return actions, alone
}

// within returns the rules that a number or a range names.
func (k *ruleIndex) within(text string) (ids []int) {
	low, high, ranged := strings.Cut(text, "-")
	first, err := strconv.Atoi(strings.TrimSpace(low))
	last := first
	if err == nil && ranged {
		last, err = strconv.Atoi(strings.TrimSpace(high))
	}
	if err != nil {
		return nil
	}
	for _, id := range k.ids {
		if id >= first && id <= last {
			ids = append(ids, id)
		}
	}
	return ids
}

// chosen returns the rules that an exclusion names.
func (k *ruleIndex) chosen(e *exclusion) (ids []int) {
	for _, r := range e.Rules {
		ids = append(ids, k.within(r)...)
	}
	for _, tag := range e.Tags {
		ids = append(ids, k.tags[tag]...)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// lacks reports whether a statement updates a rule by a number that is not known.
func (k *ruleIndex) lacks(s statement) bool {
	words := strings.Fields(s.text)
	if word := s.word(); word != "secruleupdatetargetbyid" && word != "secruleupdateactionbyid" || len(words) < 2 {
		return false
	}
	id, err := strconv.Atoi(words[1])
	return err == nil && !slices.Contains(k.ids, id)
}

// exclusionErrors returns what is wrong with the exclusions.
func (o *options) exclusionErrors(own []statement) (errs policy.FieldErrors) {
	all := ruleSet().with(own)
	for i, e := range o.Exclude {
		field := fmt.Sprintf("exclude[%d]", i)
		for _, r := range e.Rules {
			if len(all.within(r)) == 0 {
				errs.Add(field, "names the rule %s, which does not exist: the report of blocked requests has the numbers", r)
			}
		}
		for _, tag := range e.Tags {
			if len(all.tags[tag]) == 0 {
				errs.Add(field, "names the tag %q, which no rule has: attack-sqli and attack-xss are examples", tag)
			}
		}
	}
	return errs
}
