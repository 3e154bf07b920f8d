package registry

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// Edit is a change of one value or object. Config.With says how Path and Value are written.
type Edit struct {
	Path   string
	Value  string
	Remove bool   // Path is removed, and there is no Value.
	Add    string // Path is a list, and Value becomes its new element with this name.
}

// Edited returns the document of a configuration after an edit. It does not check the result.
func (c Config) Edited(e Edit) ([]byte, error) {
	switch {
	case e.Remove:
		return c.Without(e.Path)
	case e.Add == "":
		return c.With(e.Path, e.Value)
	}
	root := describe(reflect.ValueOf(c))
	list, err := root.find(e.Path, true)
	switch {
	case err != nil:
		return nil, err
	case list.typ.Kind() != reflect.Slice || !hasNames(list.typ.Elem()):
		return nil, fmt.Errorf("%q is not a list of objects with names, such as pools.app.servers", e.Path)
	case slices.Contains(list.node.names(), e.Add):
		return nil, fmt.Errorf(`%[1]s.%[2]s exists already: to change it, use "pharos set %[1]s.%[2]s.KEY VALUE"`, e.Path, e.Add)
	}
	if err := list.newElement(e.Add).set(e.Path+"."+e.Add, e.Value); err != nil {
		return nil, err
	}
	return root.document(), nil
}

// Edit returns what ParseWith makes of c.Edited(e), but it reads and checks only the pool or listener that the edit
// is about. It returns false for any other edit, and if anything is wrong. The caller must then take the whole document.
func (v *Validator) Edit(c Config, e Edit, open Opener, refusals ...Refusals) (Config, Size, bool) {
	r := editor{revision: revision{config: c}}
	if !editIn(&r, e, "pools.", poolList) && !editIn(&r, e, "listeners.", listenerList) {
		return Config{}, Size{}, false
	}
	before := v.edited.Load()
	if before == nil || !before.config.Equal(c) {
		checked, faults := v.validate(c, open, refusals)
		if len(faults) > 0 {
			return Config{}, Size{}, false
		}
		before = &sized{checked, documentSize(c.Excerpt())}
	}
	// Many small edits must not make a document that is too large to be applied.
	was, is := r.replaced.Excerpt(), r.added[0].alone.Excerpt()
	size := before.size.replace(was, is)
	next, ok := r.check(before.valid, open, refusals)
	if ok && !sameZones(was, is) {
		size = documentSize(next.config.Excerpt()) // A zone counts once, so other listeners matter too.
	}
	if !ok || size.Bytes > MaxDocument || size.marks > maxMarks {
		return Config{}, Size{}, false
	}
	v.last.Store(&next)
	v.edited.Store(&sized{next, size})
	return next.config, size, true
}

// Size says how large the document of a configuration is.
type Size struct {
	Bytes  int
	Memory uint64 // See MemoryFor.
	marks  int
}

type sized struct {
	valid
	size Size
}

func documentSize(doc []byte) Size {
	s := Size{Bytes: len(doc), Memory: MemoryFor(doc)}
	for _, b := range doc {
		s.marks += int(isMark[b])
	}
	return s
}

// replace returns the size of the document after some of its lines were replaced.
func (s Size) replace(old, by []byte) Size {
	was, is := documentSize(old), documentSize(by)
	return Size{s.Bytes + is.Bytes - was.Bytes, s.Memory + is.Memory - was.Memory, s.marks + is.marks - was.marks}
}

// editor makes a revision in which one object is replaced.
type editor struct {
	revision
	replaced Config // It has the old object alone.
}

// editIn makes an edit whose path leads into an object of one list.
func editIn[T any](r *editor, e Edit, prefix string, of func(*Config) *[]T) bool {
	path, ok := strings.CutPrefix(e.Path, prefix)
	if !ok {
		return false
	}
	list := slices.Clone(*of(&r.config))
	names := make([]string, len(list))
	for i := range list {
		names[i] = nameIn(reflect.ValueOf(&list[i]).Elem())
	}
	at, _ := namedBy(path, names)
	if at < 0 {
		return false
	}
	*of(&r.replaced) = []T{list[at]}
	doc, err := r.replaced.Edited(e)
	if err != nil {
		return false
	}
	root, ok := readSimple(bodyOf(doc), newComposer())
	if !ok {
		return false
	}
	one, ok := readObject(root)
	if !ok || len(*of(&one.alone)) != 1 {
		return false
	}
	list[at] = (*of(&one.alone))[0]
	*of(&r.config) = list
	return r.add(one)
}
