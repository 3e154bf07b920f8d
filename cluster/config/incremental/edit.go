package incremental

import (
	"reflect"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/credential"
	"github.com/pharos-lb/pharos/cluster/config/diff"
	"github.com/pharos-lb/pharos/cluster/config/docsize"
	"github.com/pharos-lb/pharos/cluster/config/editor"
	"github.com/pharos-lb/pharos/cluster/config/internal/objects"
	"github.com/pharos-lb/pharos/cluster/config/schema"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
)

// Edit returns the same result as ParseWith for editor.Apply(c, e), but it reads and checks only the edited pool or listener.
// It returns false for any other edit, and if anything is wrong. The caller must then take the whole document. memory is
// that of the smallest node, or 0 if it is unknown.
func (v *Validator) Edit(c config.Config, e editor.Edit, memory uint64, open credential.Opener, refusals ...config.Refusals) (config.Config, docsize.Size, bool) {
	r := revision{config: c}
	if !editIn(&r, e, "pools", poolList) && !editIn(&r, e, "listeners", listenerList) {
		return config.Config{}, docsize.Size{}, false
	}
	before := v.last.Load()
	if before == nil || !diff.Equal(before.config, c) {
		checked, errs := v.validate(c, open, refusals)
		if len(errs) > 0 {
			return config.Config{}, docsize.Size{}, false
		}
		before = &checked
	}
	next, ok := r.check(valid{c, before.states}, open, refusals)
	if !ok {
		return config.Config{}, docsize.Size{}, false
	}
	// Many small edits must not make a document that is too large to be applied.
	measured := v.measured.Load().after(next.config)
	if measured.rough && !measured.size.Fits(2, memory) {
		measured = measure(next.config)
	}
	if !measured.size.Fits(1, memory) {
		return config.Config{}, docsize.Size{}, false
	}
	v.last.Store(&next)
	v.measured.Store(measured)
	return next.config, measured.size, true
}

// editIn makes an edit whose path leads into an object of one list.
func editIn[T any](r *revision, e editor.Edit, key string, of func(*config.Config) *[]T) bool {
	path, ok := strings.CutPrefix(e.Path, key+".")
	if !ok {
		return false
	}
	list := slices.Clone(*of(&r.config))
	at, rest := editor.NamedBy(path, objects.Names(reflect.ValueOf(list)))
	if at < 0 {
		return false
	}
	all := window{objects.ChildKey[T](), 0, objects.Children(&list[at]).Len()}
	few := all.around(e, rest, objects.Children(&list[at]))
	one, ok := editObject(&list[at], e, few, of)
	if !ok && few != all { // Perhaps the other children need new checks.
		one, ok = editObject(&list[at], e, all, of)
	}
	if !ok {
		return false
	}
	list[at] = (*of(&one.alone))[0]
	*of(&r.config) = list
	return r.add(one)
}

// window is the range of an object's children that an edit decodes again.
type window struct {
	key      string
	from, to int
}

// around narrows the window of all children to those that an edit needs. path begins within the object.
// The window has two children, so that a removal leaves a list.
func (w window) around(e editor.Edit, path string, children reflect.Value) window {
	key, rest, _ := strings.Cut(path, ".")
	if w.to < objects.ManyChildren || path == "" || key == w.key && rest == "" && (e.Add == "" || e.Remove) {
		return w
	}
	if at, _ := editor.NamedBy(rest, objects.Names(children)); key == w.key && at >= 0 {
		w.to = min(at+2, w.to)
	}
	w.from = w.to - 2
	return w
}

// editObject returns an object after an edit. The children outside of the window stay as they are.
func editObject[T any](object *T, e editor.Edit, w window, of func(*config.Config) *[]T) (newObject, bool) {
	var alone config.Config
	*of(&alone) = []T{*object}
	children := objects.Children(object)
	objects.Children(&(*of(&alone))[0]).Set(children.Slice(w.from, w.to))
	root, err := editor.Tree(alone, e)
	if err != nil {
		return newObject{}, false
	}
	if w.to-w.from < children.Len() {
		kept := make([]yamldoc.Node, children.Len(), children.Len()+1)
		for i := range kept {
			kept[i].Kept = int32(i + 1)
		}
		list, _, _ := strings.Cut(e.Path, ".")
		items := &root.Under(list).Items[0].Under(w.key).Items
		*items = slices.Replace(kept, w.from, w.to, *items...)
	}
	var one newObject
	options := config.DocumentOptions()
	options.Earlier = children
	one.doc = schema.Decode(root, &one.alone, options)
	// The number of values that are left out is limited for the whole document.
	if len(one.doc.Errors) > 0 || one.doc.HasEmptyKeys() || len(*of(&one.alone)) != 1 {
		return one, false
	}
	one.places = one.doc.Matches
	return one, one.places == nil || checksAlike(object, &(*of(&one.alone))[0])
}

// sized is a configuration with the size of its document.
type sized struct {
	config config.Config
	size   docsize.Size
	rough  bool // It was derived from an applied document, which may leave out defaults.
}

// Size returns the size of a configuration's document. It is quick if the last call was for a similar configuration.
func (v *Validator) Size(c config.Config) docsize.Size {
	measured := v.measured.Load().after(c)
	v.measured.Store(measured)
	return measured.size
}

func measure(c config.Config) *sized {
	return &sized{config: c, size: docsize.Of(c.Excerpt())}
}

// after returns the size of the document after a change to another configuration. If the change is small, it writes
// only the parts that differ. s may be nil.
func (s *sized) after(next config.Config) *sized {
	if s == nil {
		return measure(next)
	}
	from, to := diff.Narrow(s.config, next)
	old, fresh := from.Excerpt(), to.Excerpt()
	was, is := docsize.Of(old), docsize.Of(fresh)
	// A zone counts once, so other listeners matter too. And a rough size may be less than that of the parts.
	if !docsize.SameZones(old, fresh) || was.Bytes > s.size.Bytes/2 || was.Marks > s.size.Marks || was.Memory > s.size.Memory {
		return measure(next)
	}
	size := docsize.Size{Bytes: s.size.Bytes + is.Bytes - was.Bytes, Memory: s.size.Memory + is.Memory - was.Memory, Marks: s.size.Marks + is.Marks - was.Marks}
	return &sized{next, size, s.rough}
}
