package manual

import (
	"cmp"
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cmd/pharos/docs"
)

// Key describes a key of the configuration or of the node file.
type Key struct {
	Path     string          `json:"path"`               // such as pools[].health_check.interval
	AlsoAt   []string        `json:"also_at,omitempty"`  // other paths of the same key
	NodeFile bool            `json:"node_file,omitzero"` // false: the cluster's configuration
	Meaning  string          `json:"meaning"`
	Value    string          `json:"value"` // the type and the limits
	Default  string          `json:"default,omitempty"`
	Required bool            `json:"required,omitzero"`
	Choices  []Choice        `json:"choices,omitempty"`
	Keys     []string        `json:"keys,omitempty"` // the nested ones
	Example  json.RawMessage `json:"example,omitempty"`
}

// Choice is an allowed value that has a description.
type Choice struct {
	Value   any    `json:"value"`
	Meaning string `json:"meaning"`
}

// Name returns the last part of the path.
func (k Key) Name() string { return k.Path[strings.LastIndex(k.Path, ".")+1:] }

// nodeFilePrefix makes the paths of the node file differ from those of the configuration, which has some of the same keys.
const nodeFilePrefix = "node-file."

// Query returns the words that find only this key, and need no quotes in a shell.
func (k Key) Query() string {
	path := strings.ReplaceAll(k.Path, "[]", "")
	if k.NodeFile {
		return nodeFilePrefix + path
	}
	return path
}

// rule has the parts of a JSON Schema that describe a key.
type rule struct {
	Ref              string `json:"$ref"`
	Description      string
	Examples         []json.RawMessage
	Enum             []any
	EnumDescriptions []string
	Items            *rule
	AllOf            []*rule
	Properties       map[string]*rule
	Definitions      map[string]*rule
}

// A place is one path at which a key may stand. Places of the same key share their rule.
type place struct {
	path     []string // A list that leads to the key ends with "[]".
	nodeFile bool
	rule     *rule
	nested   []string
}

// Keys has every path of the configuration and of the node file.
type Keys struct{ places []place }

// NewKeys reads the generated schemas.
func NewKeys() *Keys {
	k := new(Keys)
	for i, text := range []string{config.JSONSchema, docs.NodeFileSchema} {
		root := new(rule)
		if err := json.Unmarshal([]byte(text), root); err != nil {
			panic(err) // it is generated, and part of the program
		}
		k.add(root, []*rule{root}, nil, i == 1)
	}
	slices.SortStableFunc(k.places, func(a, b place) int { return len(a.path) - len(b.path) })
	return k
}

// add adds the keys of the last of records. The others are those around it.
func (k *Keys) add(root *rule, records []*rule, path []string, nodeFile bool) {
	properties := records[len(records)-1].Properties
	for _, name := range slices.Sorted(maps.Keys(properties)) {
		r := properties[name]
		p := place{path: append(slices.Clone(path), name), nodeFile: nodeFile, rule: r}
		if r.Items != nil {
			r, name = r.Items, name+"[]"
		}
		if len(r.AllOf) > 0 {
			inner := root.Definitions[strings.TrimPrefix(r.AllOf[0].Ref, "#/definitions/")]
			p.nested = slices.Sorted(maps.Keys(inner.Properties))
			if !slices.Contains(records, inner) { // Conditions contain conditions.
				k.add(root, append(records, inner), append(slices.Clone(path), name), nodeFile)
			}
		}
		k.places = append(k.places, p)
	}
}

// Find returns the keys whose path ends with the query, or only those whose whole path it is, if it has several parts.
// A list may be followed by an index or a name: pools[0].slow_start, pools.app.slow_start.
func (k *Keys) Find(query string) []Key {
	words, onlyNodeFile := partsOf(query)
	var found []place
	best := 0
	for _, p := range k.places {
		if onlyNodeFile && !p.nodeFile {
			continue
		}
		for start := range p.path {
			names, ok := matches(p.path[start:], words)
			if !ok {
				continue
			}
			// A word is rather a key than a name, and a path is rather whole than partial.
			cost := 2 * names
			if start > 0 && (len(words) > 1 || onlyNodeFile) {
				cost++
			}
			if len(found) == 0 || cost < best {
				found, best = nil, cost
			}
			if cost == best {
				found = append(found, p)
			}
		}
	}
	var keys []Key
	index := map[*rule]int{}
	for _, p := range found {
		if i, ok := index[p.rule]; ok {
			keys[i].AlsoAt = append(keys[i].AlsoAt, strings.Join(p.path, "."))
			continue
		}
		index[p.rule] = len(keys)
		keys = append(keys, p.describe())
	}
	return keys
}

func partsOf(query string) (words []string, nodeFile bool) {
	query, nodeFile = strings.CutPrefix(strings.ToLower(query), nodeFilePrefix)
	query = regexp.MustCompile(`\[[^\]]*\]`).ReplaceAllString(query, "")
	return strings.Split(strings.ReplaceAll(strings.Trim(query, ".:"), "-", "_"), "."), nodeFile
}

// matches reports whether words are a path, and how many of them are names of list elements.
func matches(path, words []string) (names int, ok bool) {
	if len(path) == 0 || len(words) == 0 {
		return 0, len(path) == len(words)
	}
	key, list := strings.CutSuffix(path[0], "[]")
	if key != words[0] {
		return 0, false
	}
	if names, ok = matches(path[1:], words[1:]); ok || !list || len(words) < 2 {
		return names, ok
	}
	names, ok = matches(path[1:], words[2:])
	return names + 1, ok
}

// describe splits the description, whose form [config.JSONSchema] documents.
func (p place) describe() Key {
	key := Key{Path: strings.Join(p.path, "."), NodeFile: p.nodeFile, Keys: p.nested}
	for paragraph := range strings.SplitSeq(p.rule.Description, "\n\n") {
		switch label, text, _ := strings.Cut(strings.TrimSuffix(paragraph, "."), ": "); label {
		case "Value":
			key.Value = text
		case "Default":
			key.Default = text
		case "Required":
			key.Required = true
		default:
			key.Meaning = strings.TrimSpace(key.Meaning + " " + paragraph)
		}
	}
	values := cmp.Or(p.rule.Items, p.rule)
	for i, meaning := range values.EnumDescriptions {
		if meaning != "" {
			key.Choices = append(key.Choices, Choice{values.Enum[i], meaning})
		}
	}
	if len(p.rule.Examples) > 0 {
		key.Example = p.rule.Examples[0]
	}
	return key
}

// Suggest returns a query that finds a key, for one that finds none, or "".
func (k *Keys) Suggest(query string) string {
	var names []string
	for _, p := range k.places {
		names = append(names, p.path[len(p.path)-1])
	}
	words, _ := partsOf(query)
	last := len(words) - 1
	if words[last] = diag.Nearest(words[last], names); words[last] == "" {
		return ""
	}
	if whole := strings.Join(words, "."); len(k.Find(whole)) > 0 {
		return whole
	}
	return words[last]
}
