package editor

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/schema"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
)

// ValueError says that the value for a path cannot be read. Its text may quote that value.
type ValueError struct {
	Path string
	Err  error
}

func (e *ValueError) Error() string { return e.Path + ": " + e.Err.Error() }

// set stores a value in the node that a path names.
func (at location) set(path, value string) error {
	n, err := typedValue(at.field, value)
	if err != nil {
		return &ValueError{path, err}
	}
	if err := at.refuse(path, n); err != nil {
		return err
	}
	isName := func(p yamldoc.Pair) bool { return p.Key == "name" }
	switch {
	case at.named != "": // a new element of a list
		n.Pairs = append([]yamldoc.Pair{{Key: "name", Value: yamldoc.TextNode(at.named)}}, slices.DeleteFunc(n.Pairs, isName)...)
	case at.field == nil && schema.Of(at.typ).ByKey["name"].Required && !slices.ContainsFunc(n.Pairs, isName):
		n.Pairs = append([]yamldoc.Pair{{Key: "name", Value: *at.node.Under("name")}}, n.Pairs...)
	}
	*at.node = n
	return nil
}

// refuse returns an error if a value cannot stand for an object or a list of objects. The checks of the document
// would come too late, since node.document leaves such a value out. The error does not quote the value, which may be a secret.
func (at location) refuse(path string, n yamldoc.Node) error {
	noKeys := func(n yamldoc.Node) bool { return len(n.Pairs) == 0 }
	switch t := at.typ; {
	case at.named != "" && n.Kind != yamldoc.Mapping:
		return fmt.Errorf("there is no %q: to add it, give all its required keys, such as '{address: \"10.0.0.1:80\"}'", path)
	case at.field != nil && at.field.Switch != "" && yamldoc.Unquoted(n).Kind == yamldoc.Bool:
	case !schema.IsScalar(t) && n.Kind != yamldoc.Mapping:
		return fmt.Errorf("%[1]s has keys, but the value is %[2]s: set %[1]s.KEY, where KEY is one of %[3]s", path, n.Kind, shortList(schema.KeysOf(t)))
	case at.field == nil && at.named == "" && noKeys(n):
		return fmt.Errorf("%s: the value has no keys: to remove the object, use unset", path)
	case t.Kind() == reflect.Slice && schema.HasNames(t.Elem()) && (n.Kind != yamldoc.List || slices.ContainsFunc(n.Items, noKeys)):
		return fmt.Errorf("%[1]s is a list of objects with names: set %[1]s.NAME.KEY, or give the whole list, such as '[{name: a, ...}]'", path)
	}
	return nil
}

// newElement appends an empty element to a list, and returns its spot.
func (at location) newElement(name string) location {
	list := at.node
	list.Kind, list.Items = yamldoc.List, append(list.Items, yamldoc.Node{})
	return location{node: &list.Items[len(list.Items)-1], typ: at.typ.Elem(), named: name}
}

// targetIn is like findIn, for a value that is to be replaced or removed. It refuses a path whose last step is
// empty, as with an empty variable in a script, since the change would hit everything before that step.
func targetIn(n *yamldoc.Node, path string, create bool) (location, error) {
	at, err := findIn(n, path, create)
	switch {
	case err != nil:
	case at.node == n:
		err = errors.New("a path is needed, such as pools.app.servers.app1.weight")
	case at.dotted:
		err = fmt.Errorf("the path %q ends with a dot: add the name or key that is missing, or remove the dot", path)
	}
	return at, err
}

// location is a node that a path leads to.
type location struct {
	node   *yamldoc.Node
	typ    reflect.Type
	field  *schema.Field // nil: it is an element of a list
	named  string        // the name of an element that is not there yet
	dotted bool          // A dot follows the last step. A dot at the end of a name does not count.
	remove func()
}

// findIn returns the node that a path leads to. If create is true, the keys on the way, and the last
// element, may be missing.
func findIn(n *yamldoc.Node, path string, create bool) (location, error) {
	at, rest := location{node: n, typ: reflect.TypeFor[config.Config]()}, path
	place := "" // as hints name it
	for rest != "" {
		parent, t := at.node, at.typ
		step, next, _ := strings.Cut(rest, ".")
		switch {
		case t.Kind() == reflect.Struct && !schema.IsScalar(t):
			f := schema.Of(t).ByKey[step]
			if f == nil {
				advice := schema.Hints(reflect.TypeFor[config.Config]()).ForKey(place, step)
				return at, fmt.Errorf("%s: unknown key %q; %s", path, step, strings.ReplaceAll(advice, "[]", ".NAME"))
			}
			place = strings.TrimPrefix(place+"."+f.Key, ".")
			i := slices.IndexFunc(parent.Pairs, func(p yamldoc.Pair) bool { return p.Key == f.Key })
			if i < 0 {
				if !create {
					return at, fmt.Errorf("%s is not set", path)
				}
				i, parent.Kind = len(parent.Pairs), yamldoc.Mapping
				parent.Pairs = append(parent.Pairs, yamldoc.Pair{Key: f.Key})
			}
			at = location{node: &parent.Pairs[i].Value, typ: f.Typ, field: f, remove: func() { parent.Pairs = slices.Delete(parent.Pairs, i, i+1) }}
			if f.Typ.Kind() == reflect.Pointer {
				at.typ = f.Typ.Elem()
			}
		case t.Kind() == reflect.Slice && schema.HasNames(t.Elem()):
			names := parent.Names()
			place += "[]"
			if schema.Of(t.Elem()).ByKey["name"].Notation == schema.NotationNode {
				rest = strings.ToLower(rest)
			}
			i, after := NamedBy(rest, names)
			if i < 0 {
				if !create || after != "" {
					return at, fmt.Errorf("%s: there is no %q%s", path, step, nameHint(step, names))
				}
				return at.newElement(rest), nil
			}
			at = location{node: &parent.Items[i], typ: t.Elem(), remove: func() { parent.Items = slices.Delete(parent.Items, i, i+1) }}
			step, next = names[i], after
		case t == reflect.TypeFor[[]config.Share](): // The pools of a split serve as its names.
			var pools []string
			for i := range parent.Items {
				pools = append(pools, parent.Items[i].Under("pool").Text)
			}
			i, after := NamedBy(rest, pools)
			if i < 0 || after == "" {
				return at, fmt.Errorf("%s: set split.POOL.weight for one of %s, or give the whole list, such as '[{pool: a, weight: 1}]'", path, shortList(pools))
			}
			at, step, next = location{node: &parent.Items[i], typ: t.Elem()}, pools[i], after
		case t.Kind() == reflect.Map && (parent.Kind == yamldoc.Mapping || parent.Kind == yamldoc.Null):
			i := slices.IndexFunc(parent.Pairs, func(p yamldoc.Pair) bool { return strings.EqualFold(p.Key, rest) }) // A key may have dots.
			if i < 0 {
				if !create {
					return at, fmt.Errorf("%s is not set", path)
				}
				i, parent.Kind = len(parent.Pairs), yamldoc.Mapping
				parent.Pairs = append(parent.Pairs, yamldoc.Pair{Key: rest})
			}
			whole := at.remove
			at = location{node: &parent.Pairs[i].Value, typ: t.Elem(), field: &schema.Field{Typ: t.Elem()}, remove: func() {
				if parent.Pairs = slices.Delete(parent.Pairs, i, i+1); len(parent.Pairs) == 0 {
					whole() // A document has no empty mappings.
				}
			}}
			step, next = strings.TrimSuffix(rest, "."), ""
		case t.Kind() == reflect.Map:
			return at, fmt.Errorf("%s: %q is a single value without a name: set it to a mapping first, such as '{old: A, new: B}'", path, strings.TrimSuffix(path, "."+rest))
		default:
			return at, fmt.Errorf("%s: %q is a single value, so it has no key %s", path, strings.TrimSuffix(strings.TrimSuffix(path, rest), "."), step)
		}
		at.dotted, rest = rest == step+".", next
	}
	return at, nil
}

// NamedBy returns the index of the name that a path begins with, and the rest of the path.
// Names may have dots, so the longest one counts. If there is none, the index is -1, and rest is
// empty if the path may be a new name.
func NamedBy(path string, names []string) (index int, rest string) {
	index, longest := -1, -1
	for i, name := range names {
		if after, ok := strings.CutPrefix(path, name); ok && (after == "" || after[0] == '.') && len(name) > longest {
			index, longest, rest = i, len(name), strings.TrimPrefix(after, ".")
		}
	}
	if index < 0 && strings.Contains(path, ".") {
		return -1, path
	}
	return index, rest
}

// nameHint follows the error for a name that no element of a list has.
func nameHint(wrong string, known []string) string {
	if near := diag.Nearest(wrong, known); near != "" {
		return fmt.Sprintf(", did you mean %s?", near)
	}
	if len(known) == 0 {
		return ""
	}
	return ": the names are " + shortList(known)
}

// shortList joins words, but not hundreds.
func shortList(words []string) string {
	const most = 12
	if len(words) > most {
		return strings.Join(words[:most], ", ") + fmt.Sprintf(" and %d more", len(words)-most)
	}
	return strings.Join(words, ", ")
}

// typedValue reads a value that somebody typed in a command. f is the schema of its field; nil: it is an
// element of a list.
func typedValue(f *schema.Field, text string) (yamldoc.Node, error) {
	if f != nil {
		t := f.Typ
		if t.Kind() == reflect.Pointer {
			t = t.Elem()
		}
		if t.Kind() == reflect.String || f.Single && !strings.HasPrefix(strings.TrimSpace(text), "{") {
			return yamldoc.TextNode(text), nil
		}
		if t.Kind() == reflect.Slice && !schema.HasNames(t.Elem()) && !strings.HasPrefix(strings.TrimSpace(text), "[") && (schema.IsScalar(t.Elem()) || t.Elem().Kind() == reflect.String) {
			text = "[" + text + "]"
		}
	}
	read, errs := yamldoc.Read([]byte("value: " + text))
	if len(errs) > 0 {
		return yamldoc.Node{}, fmt.Errorf("the value cannot be read: %s", errs[0].Message) // The error does not quote the value, since it may be a secret.
	}
	if len(read.Pairs) != 1 || read.Pairs[0].Value.Kind == yamldoc.Null {
		return yamldoc.Node{}, errors.New("the value is empty: to remove it, use unset")
	}
	return read.Pairs[0].Value, nil
}
