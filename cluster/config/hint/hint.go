// Package hint says what somebody probably meant by an unknown key or value: another spelling, a key at another level,
// or the word of another load balancer.
package hint

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/pharos-lb/pharos/cluster/config/diag"
)

// Model knows the keys of one kind of document.
type Model struct {
	keys     map[string][]string // by place
	paths    map[string][]string // by the stem of their last key
	nodeFile bool
}

// NewModel takes the keys of each place of a document. A place is the path of a record with [] for each list, such as
// "pools[].health_check". The top level is "".
func NewModel(keys map[string][]string) *Model {
	m := &Model{keys: keys, paths: map[string][]string{}, nodeFile: !slices.Contains(keys[""], "vips")}
	for _, place := range slices.Sorted(maps.Keys(keys)) {
		for _, key := range keys[place] {
			m.paths[stem(key)] = append(m.paths[stem(key)], strings.TrimPrefix(place+"."+key, "."))
		}
	}
	return m
}

// ForKey returns advice on a key that a place does not have.
func (m *Model) ForKey(place, key string) string {
	valid := m.keys[place]
	guessed, moved, typo := m.guessed(place, key), m.moved(place, key), diag.Nearest(key, valid)
	respelled := slices.IndexFunc(valid, func(k string) bool { return stem(k) == stem(key) })
	// The order is that of the evidence: hosts in a listener is a key of its routes, rather than a typo of hsts.
	switch {
	case respelled >= 0:
		return "did you mean " + valid[respelled] + "?"
	case guessed.text != "" && (moved.text == "" || guessed.up <= moved.up):
		return guessed.text
	case moved.text != "" && (moved.up == 0 || typo == ""):
		return moved.text
	case typo != "":
		return "did you mean " + typo + "?"
	case len(valid) == 0:
		return "no keys are allowed here: write {}"
	}
	return "the valid keys are " + strings.Join(valid, ", ")
}

// advice is a text about keys that are up levels above the place of an error, or below that level.
type advice struct {
	text string
	up   int
}

// mostNamed is how many alternatives a hint names.
const mostNamed = 3

// guessed returns the advice of the nearest rows of the table.
func (m *Model) guessed(place, key string) advice {
	var found []advice
	for _, g := range byWord()[stem(key)] {
		path, _, _ := strings.Cut(g.Target, ": ")
		parent := diag.Parent(path)
		up, _ := distance(place, parent)
		only, _, _ := strings.Cut(g.Words, " ")
		if !strings.HasSuffix(only, "[]") {
			only = parent
		}
		target := g.Target
		if parent == "" && up > 0 {
			target += " at the top level"
		} else if slices.Equal(m.keys[place], m.keys[parent]) { // One record may be used at several places.
			target = strings.TrimPrefix(target, parent+".")
		}
		switch {
		case g.Kind == Value, m.nodeFile && g.Kind == Sibling:
		case g.Kind == NodeFile && !m.nodeFile:
			found = append(found, advice{g.text(g.Target + " in the node file (pharos.yaml)"), up})
		case g.Kind == Key && m.nodeFile:
			found = append(found, advice{g.text(g.Target) + " (in the cluster's configuration, not in the node file)", up + 1})
		case slices.Equal(m.keys[place], m.keys[only]):
			found = append(found, advice{g.text(target), -1})
		case g.Kind != Sibling:
			found = append(found, advice{g.text(target), up})
		}
	}
	if len(found) == 0 {
		return advice{}
	}
	least := slices.MinFunc(found, func(a, b advice) int { return cmp.Compare(a.up, b.up) }).up
	var texts []string
	for _, a := range found {
		if a.up == least && !slices.Contains(texts, a.text) && len(texts) < mostNamed {
			texts = append(texts, a.text)
		}
	}
	return advice{strings.Join(texts, "; or "), least}
}

func (g Guess) text(target string) string { return strings.TrimSpace("use " + target + " " + g.Note) }

// moved returns the nearest places that have a key.
func (m *Model) moved(place, key string) advice {
	const farthest = 2 // Beyond that many levels down, the same word probably means something else.
	var nearest []string
	var least [2]int
	for _, path := range m.paths[stem(key)] {
		up, down := distance(place, diag.Parent(path))
		switch order := cmp.Or(cmp.Compare(up, least[0]), cmp.Compare(down, least[1])); {
		case down > farthest:
		case nearest == nil || order < 0:
			nearest, least = []string{path}, [2]int{up, down}
		case order == 0:
			nearest = append(nearest, path)
		}
	}
	switch {
	case len(nearest) == 0 || len(nearest) > mostNamed:
		return advice{}
	case !strings.Contains(nearest[0], "."):
		return advice{"did you mean " + nearest[0] + " at the top level?", least[0]}
	}
	return advice{"did you mean " + diag.AnyOf(nearest) + "?", least[0]}
}

// distance returns how many levels lead up from one place, and then down to another.
func distance(from, to string) (up, down int) {
	dot := func(r rune) bool { return r == '.' }
	a, b := strings.FieldsFunc(from, dot), strings.FieldsFunc(to, dot)
	for len(a) > 0 && len(b) > 0 && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	return len(a), len(b)
}

// ForValue returns advice on a value that is not among the words of its key, or "".
func ForValue(key, value string, words []string) string {
	if i := slices.IndexFunc(words, func(w string) bool { return stem(w) == stem(value) }); i >= 0 {
		return "did you mean " + words[i] + "?"
	}
	for _, g := range byWord()[stem(value)] {
		path, word, _ := strings.Cut(g.Target, ": ")
		switch word = strings.Trim(word, "[]"); {
		case g.Kind != Value || !strings.HasPrefix(g.Words, key+" "):
		case !strings.HasSuffix(path, "."+key):
			return g.text(g.Target)
		case slices.Contains(words, word):
			return "did you mean " + word + "?"
		}
	}
	// Short words and numbers, such as tcp and 1.2, differ from each other as little as from a typo.
	if near := diag.Nearest(value, words); len(near) > 4 && !strings.ContainsAny(near, "0123456789") {
		return "did you mean " + near + "?"
	}
	return ""
}

// byWord has the rows of the table by the stems of their words.
var byWord = sync.OnceValue(func() map[string][]Guess {
	rows := map[string][]Guess{}
	for _, g := range Guesses() {
		words := strings.Fields(g.Words)
		if g.Kind == Value {
			words = words[1:]
		}
		for _, word := range words {
			rows[stem(word)] = append(rows[stem(word)], g)
		}
	}
	return rows
})

var separators = strings.NewReplacer("_", "", "-", "", " ", "")

// stem returns what the spellings of a word have in common: healthChecks, health-check and health_check have one stem.
func stem(word string) string {
	s := separators.Replace(strings.ToLower(word))
	if strings.HasSuffix(s, "sses") {
		return strings.TrimSuffix(s, "es")
	}
	if strings.HasSuffix(s, "ss") || s == "https" {
		return s
	}
	return strings.TrimSuffix(s, "s")
}
