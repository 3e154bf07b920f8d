package registry

import (
	"reflect"
	"slices"
)

// objectName identifies an element of one of the top lists.
type objectName struct{ list, name string }

// nameIn returns the name of an object.
func nameIn(object reflect.Value) string { return object.Field(nameOf(object.Type()).index).String() }

// eachList calls visit for each of the top lists.
func (c *Config) eachList(visit func(key string, list reflect.Value)) {
	v := reflect.ValueOf(c).Elem()
	for _, f := range recordOf(v.Type()).fields {
		if isList(f.key) {
			visit(f.key, v.Field(f.index))
		}
	}
}

// eachObject calls visit for each element of the top lists.
func (c *Config) eachObject(visit func(objectName, reflect.Value)) {
	c.eachList(func(key string, list reflect.Value) {
		for i := range list.Len() {
			visit(objectName{key, nameIn(list.Index(i))}, list.Index(i))
		}
	})
}

// references calls visit for each name in a value whose field has the tag ref. list is the tag of the value itself.
func references(v reflect.Value, list string, visit func(objectName)) {
	switch v.Kind() {
	case reflect.String:
		if list != "" && v.Len() > 0 {
			visit(objectName{list, v.String()})
		}
	case reflect.Pointer:
		references(v.Elem(), list, visit)
	case reflect.Slice:
		for i := range v.Len() {
			references(v.Index(i), list, visit)
		}
	case reflect.Struct:
		fields := recordOf(v.Type()).fields
		for i := range fields {
			if f := &fields[i]; f.ref != "" || f.nested {
				references(v.Field(f.index), f.ref, visit)
			}
		}
	}
}

// only returns the settings, the wanted objects, and those to which they refer. It adds the latter to wanted.
func (c Config) only(wanted map[objectName]bool) Config {
	done := make(map[objectName]bool, len(wanted))
	for before := -1; len(wanted) > before; {
		before = len(wanted)
		c.eachObject(func(o objectName, v reflect.Value) {
			if wanted[o] && !done[o] {
				done[o] = true
				references(v, "", func(to objectName) { wanted[to] = true })
			}
		})
	}
	c.eachList(func(key string, list reflect.Value) {
		kept := reflect.Zero(list.Type())
		for i := range list.Len() {
			if wanted[objectName{key, nameIn(list.Index(i))}] {
				kept = reflect.Append(kept, list.Index(i))
			}
		}
		list.Set(kept)
	})
	return c
}

// equalsIn returns a function that finds the object of a list that equals another one. It returns nil if there is none.
func equalsIn[T any](list []T) func(*T) *T {
	name := func(v *T) string { return nameIn(reflect.ValueOf(v).Elem()) }
	byName := make(map[string]*T, len(list))
	for i := range list {
		byName[name(&list[i])] = &list[i]
	}
	return func(v *T) *T {
		if found := byName[name(v)]; found != nil && (identical(found, v) || reflect.DeepEqual(found, v)) {
			return found
		}
		return nil
	}
}

// sharedWith returns a copy of own that has the objects of others where they are equal.
func sharedWith[T any](others, own []T) []T {
	own, equal := slices.Clone(own), equalsIn(others)
	for i := range own {
		if other := equal(&own[i]); other != nil {
			own[i] = *other
		}
	}
	return own
}
