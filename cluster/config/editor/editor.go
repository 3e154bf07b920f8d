// Package editor changes one value or object of a configuration by its path, for "pharos set", and completes such paths.
package editor

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/internal/objects"
	"github.com/pharos-lb/pharos/cluster/config/schema"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
)

// Edit is a change of one value or object. Path has the keys and the names that lead to it, such as
// "pools.app.servers.app1.weight". Value is written as in a document, but text needs no quotes, and a list no brackets.
type Edit struct {
	Path   string
	Value  string
	Remove bool   // Path is removed, and there is no Value.
	Add    string // Path is a list, and Value becomes its new element with this name.
}

// Apply returns the document of a configuration after an edit. It does not check the result.
func Apply(c config.Config, e Edit) ([]byte, error) {
	root, err := Tree(c, e)
	if err != nil {
		return nil, err
	}
	return root.Document(), nil
}

// Tree is like Apply, but does not write the document.
func Tree(c config.Config, e Edit) (yamldoc.Node, error) {
	c, e = e.forNode(c)
	root := schema.Encode(reflect.ValueOf(c))
	if e.Add != "" && !e.Remove {
		err := e.addTo(&root)
		return root, err
	}
	at, err := targetIn(&root, e.Path, !e.Remove)
	switch {
	case err != nil:
	case e.Remove:
		at.remove()
	default:
		err = at.set(e.Path, e.Value)
	}
	return root, err
}

// forNode adapts an edit of nodes.NAME.KEY. A node exists without an entry, so its first key creates the entry, and
// removing its last key removes the entry.
func (e Edit) forNode(c config.Config) (config.Config, Edit) {
	path, ok := strings.CutPrefix(strings.ToLower(e.Path), "nodes.")
	name, key, _ := strings.CutLast(path, ".")
	field := schema.Of(reflect.TypeFor[config.Node]()).ByKey[key]
	if !ok || field == nil || name == "" || key == "name" || e.Add != "" {
		return c, e
	}
	node, bare := c.Node(name), config.Node{Name: name}
	if node == bare && !e.Remove && !slices.Contains(c.Nodes, bare) {
		c.Nodes = append(slices.Clip(c.Nodes), bare)
	} else if node != bare && e.Remove {
		if reflect.ValueOf(&node).Elem().Field(field.Index).SetZero(); node == bare {
			e.Path = "nodes." + name
		}
	}
	return c, e
}

// addTo appends the new element to its list.
func (e Edit) addTo(root *yamldoc.Node) error {
	list, err := findIn(root, e.Path, true)
	switch {
	case err != nil:
		return err
	case list.typ.Kind() != reflect.Slice || !schema.HasNames(list.typ.Elem()):
		return fmt.Errorf("%q is not a list of objects with names, such as pools.app.servers", e.Path)
	case slices.Contains(list.node.Names(), e.Add):
		return fmt.Errorf(`%[1]s.%[2]s exists already: to change it, use "pharos set %[1]s.%[2]s.KEY VALUE"`, e.Path, e.Add)
	}
	return list.newElement(e.Add).set(e.Path+"."+e.Add, e.Value)
}

// Next returns what may follow a path, for the completion of commands: the keys of a record, or the
// names of the elements of a list.
func Next(c config.Config, path string) []string {
	root := schema.Encode(reflect.ValueOf(c))
	at, err := findIn(&root, path, true)
	switch {
	case err != nil || at.named != "":
		return nil
	case at.typ.Kind() == reflect.Struct && !schema.IsScalar(at.typ):
		return schema.KeysOf(at.typ)
	case at.typ.Kind() == reflect.Slice && schema.HasNames(at.typ.Elem()):
		return at.node.Names()
	}
	return nil
}

// Choices returns the values of the key at a path: its words, true and false, or the names of the objects to which
// it can refer. It returns nil if the key takes other values, such as numbers.
func Choices(c config.Config, path string) []string {
	root := schema.Encode(reflect.ValueOf(c))
	at, err := targetIn(&root, path, true)
	switch {
	case err != nil || at.field == nil:
		return nil
	case at.field.Ref != "":
		return Next(c, at.field.Ref)
	case at.field.Switch == schema.SwitchRefused:
		return []string{"true"}
	case at.typ.Kind() == reflect.Bool, at.field.Switch != "":
		return []string{"true", "false"}
	}
	return slices.Clone(at.field.Words)
}

// OwnerAt returns the owner of the object that a path leads into.
func OwnerAt(c config.Config, path string) string {
	if len(c.Owners) == 0 {
		return config.Platform
	}
	list, rest, _ := strings.Cut(path, ".")
	switch list {
	case "vips":
		if one, _ := named(c.VIPs, rest); one != nil {
			return one.Owner
		}
	case "certificates":
		if one, _ := named(c.Certificates, rest); one != nil {
			return one.Owner
		}
	case "pools":
		if one, _ := named(c.Pools, rest); one != nil {
			return one.Owner
		}
	case "listeners":
		if l, rest := named(c.Listeners, rest); l != nil {
			if route, _ := named(l.Routes, strings.TrimPrefix(rest, "routes.")); route != nil && strings.HasPrefix(rest, "routes.") {
				return route.Owner
			}
			return l.Owner
		}
	}
	return config.Platform
}

// named returns the object with whose name a path starts, or nil, and the rest of the path.
func named[T any](list []T, path string) (*T, string) {
	if at, rest := NamedBy(path, objects.Names(reflect.ValueOf(list))); at >= 0 {
		return &list[at], rest
	}
	return nil, ""
}
