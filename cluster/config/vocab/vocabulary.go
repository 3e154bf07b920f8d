// Package vocab describes what a build can read of the stored data, and finds what another build could not read.
package vocab

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/credential"
	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/schema"
	"github.com/pharos-lb/pharos/cluster/config/variable"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
)

// Vocabulary describes what a build can read of the data that the cluster stores. It has a Term
// for the path of each key. The paths contain neither the numbers of list elements nor the
// names in a mapping of names. Nodes with different builds compare their vocabularies, so that
// nothing is stored that one of them cannot read.
//
// The vocabulary of a configuration is derived from the types and tags of the model, so it
// needs no separate declaration. A format that accepts more than before needs a new name.
// Otherwise, older nodes would get values that they refuse.
type Vocabulary map[string]Term

// Term is a type, such as "list of text", with the tags of the model that limit the values,
// such as text words:"bgp arp".
type Term string

// The types that contain other values.
const (
	recordType  Term = "keys"          // a mapping of known keys
	recordsType Term = "list of keys"  // a list of those
	namedType   Term = "names of keys" // a mapping of names to those
	// configType stands for a whole configuration. The paths of its terms begin at configRoot.
	configType Term = "configuration"
)

// configRoot is the path at which the terms of a configuration begin.
const configRoot = "config"

// limitingTags are the tags that limit which stored values a build accepts.
var limitingTags = []string{"required", "for", "range", "off", "named", "whole", "words", "format", "keys", "max", "single", "statuses", "empty"}

// NewTerm returns the Term for a type, with those of the tags that limit its values.
func NewTerm(typ string, tags reflect.StructTag) Term {
	for _, name := range limitingTags {
		if value, ok := tags.Lookup(name); ok {
			typ += " " + name + ":" + strconv.Quote(value)
		}
	}
	return Term(typ)
}

// Tag returns the value of one of the term's tags.
func (t Term) Tag(name string) string { return t.tags().Get(name) }

func (t Term) tags() reflect.StructTag {
	i := strings.IndexByte(string(t), ':')
	if i < 0 {
		return ""
	}
	return reflect.StructTag(t[strings.LastIndexByte(string(t[:i]), ' ')+1:])
}

func (t Term) typ() Term {
	return Term(strings.TrimSpace(strings.TrimSuffix(string(t), string(t.tags()))))
}

// ConfigTerm returns the Term of a field that holds a whole Config.
func ConfigTerm() Term { return configType }

// Understood returns the Vocabulary of this build's Config.
func Understood() Vocabulary {
	v := Vocabulary{configRoot: recordType, variablesRoot: variablesTerm(), credentialsRoot: credentialsTerm}
	v.learn(configRoot, reflect.TypeFor[config.Config]())
	return v
}

func (v Vocabulary) learn(path string, t reflect.Type) {
	for _, f := range schema.Of(t).Fields {
		at := diag.Join(path, f.Key)
		typ := typeName(f.Typ)
		v[at] = NewTerm(typ, t.Field(f.Index).Tag)
		if Term(typ) == recordType || Term(typ) == recordsType {
			inner := f.Typ
			for inner.Kind() == reflect.Pointer || inner.Kind() == reflect.Slice {
				inner = inner.Elem()
			}
			v.learn(at, inner)
		}
	}
}

// scalarTypes returns the types of single values, by their names in a Term.
func scalarTypes() map[string]reflect.Type {
	return map[string]reflect.Type{
		"text": reflect.TypeFor[string](), "truth": reflect.TypeFor[bool](), "whole": reflect.TypeFor[int64](), "number": reflect.TypeFor[float64](),
		"duration": reflect.TypeFor[time.Duration](), "address": reflect.TypeFor[netip.Addr](), "address and port": reflect.TypeFor[netip.AddrPort](),
		"address or host and port": reflect.TypeFor[config.Endpoint](),
		"network":                  reflect.TypeFor[netip.Prefix](), "base64": reflect.TypeFor[[]byte](),
	}
}

// typeName returns the name of a type of the model. The name depends only on how values are
// written, so types that differ only in Go have the same name.
func typeName(t reflect.Type) string {
	for name, scalar := range scalarTypes() {
		if t == scalar {
			return name
		}
	}
	switch t.Kind() {
	case reflect.Pointer:
		return typeName(t.Elem())
	case reflect.Slice:
		return "list of " + typeName(t.Elem())
	case reflect.Map:
		return "names of " + typeName(t.Elem())
	case reflect.Struct:
		return string(recordType)
	case reflect.String:
		return "text"
	case reflect.Bool:
		return "truth"
	case reflect.Float64:
		return "number"
	default:
		return "whole"
	}
}

// typeNamed returns the type for a name from typeName. It returns nil for unknown types, and for those with known keys.
func typeNamed(name string) reflect.Type {
	if inner, ok := strings.CutPrefix(name, "list of "); ok {
		if t := typeNamed(inner); t != nil {
			return reflect.SliceOf(t)
		}
	}
	if inner, ok := strings.CutPrefix(name, "names of "); ok {
		if t := typeNamed(inner); t != nil {
			return reflect.MapOf(reflect.TypeFor[string](), t)
		}
	}
	return scalarTypes()[name]
}

// Lines returns a vocabulary as text, one term a line, sorted by path. Parse reads
// it.
func (v Vocabulary) Lines() []string {
	lines := make([]string, 0, len(v))
	for _, path := range slices.Sorted(maps.Keys(v)) {
		lines = append(lines, path+" "+string(v[path]))
	}
	return lines
}

// Parse reads the lines that Lines of any build returned.
func Parse(lines []string) (Vocabulary, error) {
	v := make(Vocabulary, len(lines))
	for _, line := range lines {
		path, term, ok := strings.Cut(line, " ")
		if !ok || path == "" {
			return nil, fmt.Errorf("read the keys that a build supports: %s is not a path with a type", diag.Quote(line))
		}
		v[path] = Term(term)
	}
	return v, nil
}

// comparison finds the parts of a value from this build that another build cannot read.
type comparison struct {
	own, theirs Vocabulary
	needs       map[string][]string // keys that only the other build requires, by the path of their record
	protocol    string              // the protocol of the listener that is being compared
	reported    map[string]bool     // the paths of terms that were already reported: a thousand routes may use the same new key
	unknown     []variable.Name     // variables that only this build has
	opens       bool                // the other build opens sealed credentials
	lacks       []string
}

// Lacks lists what a build with the vocabulary v cannot read in a value. written is the value
// as JSON, from this build with the vocabulary own. root is the path of the value in both
// vocabularies. The list has only the first place for each term. Paths in a configuration are
// those of its document.
func (v Vocabulary) Lacks(own Vocabulary, root string, written []byte) ([]string, error) {
	n, err := yamldoc.ReadJSON(written)
	if err != nil {
		return nil, fmt.Errorf("compare with the keys that another build supports: %w", err)
	}
	c := &comparison{own: own, theirs: v, needs: map[string][]string{}, reported: map[string]bool{}, unknown: v.unknownVariables(), opens: v.OpensCredentials()}
	for path, term := range v {
		if term.Tag("required") == "true" && own[path].Tag("required") != "true" {
			c.needs[diag.Parent(path)] = append(c.needs[diag.Parent(path)], path)
		}
	}
	c.record(root, root, n)
	return c.lacks, nil
}

// record compares a mapping of known keys. path is the path of its term, and at is the path of
// the value, for messages.
func (c *comparison) record(path, at string, n yamldoc.Node) {
	present := map[string]bool{}
	for _, p := range n.Pairs {
		present[diag.Join(path, p.Key)] = true
		if p.Key == "protocol" {
			c.protocol = p.Value.Text
		}
	}
	for _, p := range n.Pairs {
		c.value(diag.Join(path, p.Key), diag.Join(at, p.Key), p.Value)
	}
	c.variables(path, at, n)
	for _, needed := range c.needs[path] {
		if !present[needed] {
			c.report(needed, at+" without "+strings.TrimPrefix(needed, path+"."))
		}
	}
}

func (c *comparison) report(path, what string) {
	if !c.reported[path] {
		c.reported[path] = true
		c.lacks = append(c.lacks, what)
	}
}

func (c *comparison) value(path, at string, n yamldoc.Node) {
	if n.Kind == yamldoc.Null {
		return // nothing is there
	}
	own, theirs := c.own[path], c.theirs[path]
	if own.typ() == configType && theirs.typ() == configType {
		c.record(configRoot, "", n)
		return
	}
	c.credentials(path, at, n)
	same := own == theirs // With equal terms, a value that is valid in this build is valid in the other build too.
	switch typ := theirs.typ(); {
	case theirs == "":
		c.report(path, at)
	case !same && !c.of(theirs):
		c.report(path, at+" with protocol "+c.protocol)
	case typ == recordType && n.Kind == yamldoc.Mapping:
		c.record(path, at, n)
	case typ == recordsType && n.Kind == yamldoc.List && (same || within(len(n.Items), theirs)):
		for i, item := range n.Items {
			c.record(path, diag.Element(at, i), item)
		}
	case typ == namedType && n.Kind == yamldoc.Mapping:
		for _, p := range n.Pairs {
			c.record(path, diag.Join(at, p.Key), p.Value)
		}
	case !same && !theirs.takes(n):
		c.report(path, at+valueForMessage(n))
	}
}

// of reports whether a term has an effect with the listener's protocol.
func (c *comparison) of(t Term) bool {
	protocols := strings.Fields(t.Tag("for"))
	return len(protocols) == 0 || slices.Contains(protocols, c.protocol)
}

func within(n int, t Term) bool {
	most, err := strconv.Atoi(t.Tag("max"))
	return err != nil || n <= most
}

// takes reports whether the term's build would accept a value. It reads and checks the value in
// the same way.
func (t Term) takes(n yamldoc.Node) (ok bool) {
	typ := typeNamed(string(t.typ()))
	if typ == nil {
		return false
	}
	// A later build may have tags and formats that this build does not know.
	defer func() { ok = recover() == nil && ok }()
	return schema.Accepts(typ, t.tags(), n)
}

// valueForMessage returns a value for a message, if it is a word or a number.
func valueForMessage(n yamldoc.Node) string {
	if n.Text == "" || len(n.Text) > 40 || strings.Contains(n.Text, credential.SealedPrefix) {
		return ""
	}
	return ": " + n.Text
}

// Fingerprint returns a hash of the vocabulary, for places that have no space for the whole. It
// is never 0.
func (v Vocabulary) Fingerprint() uint64 {
	sum := sha256.Sum256([]byte(strings.Join(v.Lines(), "\n")))
	return max(binary.BigEndian.Uint64(sum[:]), 1)
}
