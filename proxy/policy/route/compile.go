package route

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"runtime"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/proxy/policy"
	"github.com/pharos-lb/pharos/proxy/policy/dfa"
)

// Compile makes a table of the rules, which must not change afterwards. It returns all faults at once, joined,
// each as a *policy.FieldError: conditions that cannot hold together, and rules that
// can never match because an earlier rule, named in the fault, has the same
// conditions for a host.
func Compile(rules []Rule) (*Table, error) { return compile(rules, false) }

// CompileListed is like Compile, for a table in which the first rule that matches applies, however
// specific the others are; see the package's comment, "Listed order".
func CompileListed(rules []Rule) (*Table, error) { return compile(rules, true) }

func compile(rules []Rule, listed bool) (*Table, error) {
	var v validator
	defer runtime.KeepAlive(&v)
	for i := range rules {
		v.rule(i, &rules[i])
	}
	if err := v.errs.Err(); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(rules, func(r Rule) bool { return r.Owner != "" }) {
		return compileShared(rules, listed)
	}
	d := drafted(slices.All(rules), len(rules), listed)
	if err := d.errs.Err(); err != nil {
		return nil, err
	}
	t := d.table()
	t.rules = rules
	return t, nil
}

// drafted returns the draft of n valid rules, with an error for each that can never match.
func drafted(rules iter.Seq2[int, Rule], n int, listed bool) *draft {
	d := newDraft(n)
	d.listed = listed
	for i, r := range rules {
		d.add(i, r)
	}
	if listed {
		d.checkBuried()
	} else {
		d.checkShadowed()
	}
	return d
}

// draft collects the rules from which a Table is made.
type draft struct {
	listed     bool
	all        bool                    // The table keeps rules that an earlier one hides, for eachCandidate.
	hosts      map[string]*hostDraft   // by canonical name; "" for rules without hosts
	taken      map[ruleKey]int         // index of the rule by its host and conditions
	conditions map[string][]*condition // by key; rules with the same conditions share them
	errs       policy.FieldErrors
}

func newDraft(rules int) *draft {
	return &draft{hosts: map[string]*hostDraft{}, taken: make(map[ruleKey]int, rules), conditions: map[string][]*condition{}}
}

// hostDraft collects the rules of one host.
type hostDraft struct {
	tree    nodeDraft
	regexes []patternDraft
	byRegex map[string]int // It has the indexes of regexes.
	rest    []entry
}

// nodeDraft collects the rules of one path.
type nodeDraft struct {
	children      map[string]*nodeDraft
	exact, prefix []entry
}

type patternDraft struct {
	regex   string
	entries []entry
}

// add adds a valid rule to each of its hosts.
func (d *draft) add(i int, r Rule) {
	key := r.key()
	conditions := d.compileConditions(r, key.conditions)
	names := []string{""}
	if len(r.Hosts) > 0 {
		names = r.Hosts
	}
	for j, name := range names {
		name = canonicalHost(name)
		key.host = name
		if other, taken := d.taken[key]; taken && !d.all {
			at, where := fmt.Sprintf("rules[%d]", i), ""
			if len(r.Hosts) > 0 {
				at, where = fmt.Sprintf("%s.hosts[%d]", at, j), " at "+name
			}
			d.errs.Add(at, "can never match: rules[%d] has the same conditions%s, and comes first", other, where)
			continue
		}
		d.taken[key] = i
		h := d.hosts[name]
		if h == nil {
			h = &hostDraft{}
			d.hosts[name] = h
		}
		entries := h.place(key)
		for _, c := range conditions {
			*entries = append(*entries, entry{condition: c, rule: int32(i)})
		}
	}
}

// place returns the list to which the entries of a rule belong.
func (h *hostDraft) place(key ruleKey) *[]entry {
	switch key.kind {
	case noPath:
		return &h.rest
	case Regex:
		i, known := h.byRegex[key.path]
		if !known {
			if i = len(h.regexes); i == 0 {
				h.byRegex = map[string]int{}
			}
			h.byRegex[key.path] = i
			h.regexes = append(h.regexes, patternDraft{regex: key.path})
		}
		return &h.regexes[i].entries
	}
	n := &h.tree
	if key.path != "" {
		for segment := range strings.SplitSeq(key.path[1:], "/") {
			child := n.children[segment]
			if child == nil {
				child = &nodeDraft{}
				if n.children == nil {
					n.children = map[string]*nodeDraft{}
				}
				n.children[segment] = child
			}
			n = child
		}
	}
	if key.kind == Exact {
		return &n.exact
	}
	return &n.prefix
}

// rulePath returns the normal form of a rule's path. Prefixes have no slash at
// the end, so the prefix that matches every path is empty.
func rulePath(r Rule) string {
	path, _ := normalise(make([]byte, 0, 128), []byte(r.Path), strict)
	if r.PathKind != Exact {
		return strings.TrimSuffix(string(path), "/")
	}
	return string(path)
}

// Whole returns a regex that matches only whole values. The given regex must be
// valid by itself. Its dots also match a line feed: paths and parameters are
// decoded, so otherwise /admin/%0a would get past a rule for /admin/.*.
func Whole(regex string) string { return `\A(?s:` + regex + `)\z` }

// checkShadowed reports regexes that can never match, because a prefix before
// them matches every path.
func (d *draft) checkShadowed() {
	for _, name := range slices.Sorted(maps.Keys(d.hosts)) {
		h := d.hosts[name]
		i := slices.IndexFunc(h.tree.prefix, func(e entry) bool { return e.condition == nil })
		if i < 0 {
			continue
		}
		if name == "" {
			name = "every host"
		}
		for _, p := range h.regexes {
			for _, e := range p.entries {
				d.errs.Add(fmt.Sprintf("rules[%d].path", e.rule),
					"can never match at %s: rules[%d], the prefix /, comes before every regex; leave its path out to make it the default", name, h.tree.prefix[i].rule)
			}
		}
	}
}

// noPath is the kind in the key of a rule without a path.
const noPath PathKind = "none"

// ruleKey has the conditions of a rule at one host, in a canonical form.
type ruleKey struct {
	kind                   PathKind
	host, path, conditions string
}

// key returns the key of a rule without its host.
func (r Rule) key() ruleKey {
	kind, path := r.PathKind, r.Path
	switch {
	case path == "":
		kind = noPath
	case kind != Regex:
		kind = cmp.Or(kind, Prefix)
		path = rulePath(r)
	}
	return ruleKey{kind: kind, path: path, conditions: r.conditionKey()}
}

// layout is the state of converting a draft into a table.
type layout struct {
	t       *Table
	all     bool              // as in draft
	numbers map[string]uint32 // the numbers of the hosts, by name
}

// table converts the draft into a Table. Hosts and nodes are numbered in the
// order of their names, so that data used together is close together in memory.
func (d *draft) table() *Table {
	nodes, labels := 0, 0
	for name, h := range d.hosts {
		nodes += h.tree.size()
		labels += 1 + strings.Count(name, ".")
	}
	l := layout{
		t: &Table{
			listed: d.listed, filters: map[uint32]prefilter{},
			hosts: make([]host, 1, 1+len(d.hosts)), labels: make([]label, 1), nodes: make([]node, 1, 1+nodes), patterns: make([]patternIndex, 1),
			exact: newIndex(len(d.hosts)), domains: newIndex(labels), segments: newIndex(nodes),
		},
		all: d.all, numbers: make(map[string]uint32, len(d.hosts)),
	}
	names := slices.Sorted(maps.Keys(d.hosts))
	for _, name := range names {
		l.addHost(name, d.hosts[name])
	}
	for _, name := range names {
		h := &l.t.hosts[l.numbers[name]]
		if name != "" {
			// A wildcard does not match its domain itself. The next less
			// specific host is therefore the same as for a name of that domain.
			h.up = l.t.wild([]byte(strings.TrimPrefix(name, "*.")))
		}
	}
	for i := range l.t.hosts {
		for at := uint32(i); at != 0; at = l.t.hosts[at].up {
			l.t.hosts[i].pathsUp = l.t.hosts[i].pathsUp || l.t.hosts[at].paths
		}
	}
	return l.t
}

// size is the number of nodes from this one down.
func (n *nodeDraft) size() int {
	sum := 1
	for _, child := range n.children {
		sum += child.size()
	}
	return sum
}

func (l *layout) addHost(name string, d *hostDraft) {
	t := l.t
	number := uint32(len(t.hosts))
	l.numbers[name] = number
	h := host{rest: l.list(d.rest), paths: len(d.regexes) > 0}
	if t.listed {
		h.firstPath = d.firstPath()
	}
	if len(d.tree.prefix)+len(d.tree.children) > 0 {
		h.paths = true
		h.root = l.addNode(&d.tree, 0)
	}
	if len(d.regexes) > 0 {
		h.regexes = uint32(len(t.patterns))
		patterns := make([]pattern, 0, len(d.regexes))
		for _, p := range d.regexes {
			order := p.entries[0].rule // The list sorts the entries.
			patterns = append(patterns, pattern{dfa.MustCompile(Whole(p.regex)), order, l.list(p.entries)})
		}
		t.patterns = append(t.patterns, newPatternIndex(patterns))
	}
	t.hosts = append(t.hosts, h)
	switch domain, wild := strings.CutPrefix(name, "*."); {
	case name == "":
		t.any = number
	case wild:
		l.addWildcard(domain, number)
	default:
		t.exact.add(0, name, number)
	}
}

func (l *layout) addWildcard(domain string, number uint32) {
	t := l.t
	at := uint32(0)
	labels := strings.Split(domain, ".")
	for i := len(labels) - 1; i >= 0; i-- {
		child := t.domains.child(at, []byte(labels[i]))
		if child == 0 {
			child = uint32(len(t.labels))
			t.labels = append(t.labels, label{})
			t.labels[at].inner = true
			t.domains.add(at, labels[i], child)
		}
		at = child
	}
	t.labels[at].host = number
}

// addNode adds a node and all nodes below it to the table. up is the nearest
// node above with a prefix rule.
func (l *layout) addNode(d *nodeDraft, up uint32) uint32 {
	number := uint32(len(l.t.nodes))
	l.t.nodes = append(l.t.nodes, node{up: up, inner: len(d.children) > 0, exact: l.list(d.exact), prefix: l.list(d.prefix)})
	if len(d.children) == 0 {
		return number
	}
	if len(d.prefix) > 0 {
		up = number
	}
	for _, segment := range slices.Sorted(maps.Keys(d.children)) {
		l.t.segments.add(number, segment, l.addNode(d.children[segment], up))
	}
	return number
}

// list sorts the entries of one list and adds them to the table.
func (l *layout) list(entries []entry) list {
	if !l.t.listed { // they are in the order of the configuration already
		sortEntries(entries)
	}
	switch {
	case len(entries) == 0:
		return list{rule: None}
	case entries[0].condition == nil && (!l.all || len(entries) == 1):
		return list{rule: entries[0].rule}
	}
	begin := uint32(len(l.t.entries))
	l.t.entries = append(l.t.entries, entries...)
	if f := newPrefilter(len(entries), func(i int, all []clue) []clue { return entries[i].condition.clues(all) }); f != nil {
		l.t.filters[begin] = f
	}
	return list{rule: None, begin: begin, after: uint32(len(l.t.entries))}
}
