package schema

import (
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
)

// Decoder converts nodes into values of the model, and collects the errors. It can find every
// field in the document by its path: see find. The checks of the model know only paths, and their
// errors get the positions from here.
type Decoder struct {
	Options
	Errors  diag.FieldErrors
	root    reflect.Type // of the top level
	records map[string]writtenRecord
	chosen  map[string]yamldoc.Node // the root, and the values of keys that no record knows
	null    map[string]bool         // keys that are present without a value
	broken  map[string]bool         // These paths could not be read, so their values in the model mean nothing.

	asked   writtenRecord // It caches the last result of the method certainly.
	askedAt string

	Matches []int // It has the index in earlier of each child, or -1. It is nil if none was kept.
}

// Options say how a document is read. The zero value is for stored data.
type Options struct {
	// FillIn is for a document that an operator wrote: the defaults that are stored with the configuration are filled
	// in, and values may have other spellings than the stored one, such as "80", 10MB, 1d and AS1.10.
	FillIn bool
	loose  bool // Numbers may use any notation, and may be written as text.
	// Unrestricted says what happens if a key of a record has no value, or "" if that is harmless. It may be nil.
	Unrestricted func(record any, key string) string
	Earlier      reflect.Value // Kept nodes stand for children of this list.
}

// Decode reads a document into the struct that record points to. The result has the errors, and knows what was written.
func Decode(root yamldoc.Node, record any, o Options) *Decoder {
	r := newDecoder(root)
	r.Options, r.root = o, reflect.TypeOf(record).Elem()
	r.readRecord("", root, reflect.ValueOf(record).Elem())
	return r
}

// HasEmptyKeys reports whether the document has a key without a value.
func (r *Decoder) HasEmptyKeys() bool { return len(r.null) > 0 }

func newDecoder(root yamldoc.Node) *Decoder {
	return &Decoder{records: make(map[string]writtenRecord, root.Mappings()), chosen: map[string]yamldoc.Node{"": root}, null: map[string]bool{}, broken: map[string]bool{}}
}

// errorf adds an error about the field at path.
func (r *Decoder) errorf(path string, at yamldoc.Position, format string, args ...any) {
	r.Errors.Add(diag.FieldError{Line: at.Line, Column: at.Column, Path: path, Message: fmt.Sprintf(format, args...)})
}

// wrong adds an error for a value that could not be read.
func (r *Decoder) wrong(path string, n yamldoc.Node, format string, args ...any) {
	r.broken[path] = true
	r.errorf(path, n.At, format, args...)
}

// readRecord reads a mapping of known keys into a struct.
func (r *Decoder) readRecord(path string, n yamldoc.Node, to reflect.Value) {
	schema := Of(to.Type())
	for i := range schema.Fields {
		if f := &schema.Fields[i]; r.FillIn && f.Filled && f.Default.IsValid() {
			f.set(to.Field(f.Index))
		}
	}
	if n.Kind != yamldoc.Mapping {
		r.wrong(path, n, "is %s, must be %s", n.Kind, recordShape(to.Type()))
		n = yamldoc.Node{Kind: yamldoc.Mapping}
	}
	record := path
	aliased, written := map[string]yamldoc.Position{}, writtenRecord{schema: schema, pairs: n.Pairs}
	r.pairs(path, n, func(key string, at yamldoc.Position, path string, value yamldoc.Node) {
		f := schema.ByKey[key]
		if f == nil {
			r.chosen[path] = value
			r.unknown(record, key, at)
			return
		}
		if r.FillIn && f.Switch != "" && truth(value) != "" {
			var given bool
			if value, given = r.switched(path, value, f); !given {
				return
			}
		}
		written.fields |= 1 << f.Index
		written.empty = written.empty || value.Kind == yamldoc.Null
		if f.alias != "" {
			if _, twice := aliased[f.Key]; twice {
				r.errorf(path, at, "%s and %s mean the same: write one of them", f.Key, f.alias)
				return
			}
			aliased[f.Key] = at
			if key == f.alias {
				// From here on, the value is a list with one element.
				path, value = strings.TrimSuffix(path, key)+f.Key, value.AsList()
			}
		}
		r.value(path, value, to.Field(f.Index), f)
	})
	r.records[path] = written
	if written.empty && r.Unrestricted != nil {
		r.emptyRestrictions(path, written, to.Addr().Interface())
	}
	if v, ok := to.Addr().Interface().(Filler); ok && r.FillIn {
		v.FillInDefaults(func(key string) bool { return r.Missing(diag.Join(path, key)) })
	}
	// This is not a dependent default, since a record that is stored or made by a program says what it means.
	if f := schema.variables; f != nil && r.FillIn && to.Addr().Interface().(templated).ImpliesVariables() && r.Missing(diag.Join(path, f.Key)) {
		to.Field(f.Index).SetBool(true)
	}
}

// pairs calls read for each key of a mapping.
func (r *Decoder) pairs(path string, n yamldoc.Node, read func(key string, at yamldoc.Position, path string, value yamldoc.Node)) {
	if n.Kind != yamldoc.Mapping {
		r.wrong(path, n, "is %s, must be a mapping such as {NAME: VALUE}", n.Kind)
		return
	}
	seen := make(map[string]yamldoc.Position, len(n.Pairs))
	for _, p := range n.Pairs {
		child := diag.Join(path, p.Key)
		if first, ok := seen[p.Key]; ok {
			r.errorf(child, p.At, "duplicate key; it is already set in line %d", first.Line)
			continue
		}
		seen[p.Key] = p.At
		if p.Value.Kind == yamldoc.Null {
			r.null[child] = true
		}
		read(p.Key, p.At, child, p.Value)
	}
}

// value reads a value of any kind, and calls record for a mapping of known keys. If there is no
// value, the default in the field stays.
func (r *Decoder) value(path string, n yamldoc.Node, to reflect.Value, f *Field) {
	t := to.Type()
	if n.Kind == yamldoc.Null {
		if t.Kind() == reflect.Pointer && !IsScalar(t.Elem()) {
			// It is unclear whether this means all defaults or nothing at all.
			r.wrong(path, n, "is empty: %s", f.instead(t.Elem()))
		}
		return
	}
	switch {
	case f.Statuses:
		r.statuses(path, n, to.Addr().Interface().(*[]int))
	case t == reflect.TypeFor[[]byte]():
		r.bytes(path, n, to)
	case t.Kind() == reflect.Pointer:
		v := reflect.New(t.Elem())
		r.value(path, n, v.Elem(), f)
		if !r.broken[path] {
			to.Set(v)
		}
	case t.Kind() == reflect.Slice:
		r.list(path, n, to, f)
	case t.Kind() == reflect.Map:
		r.mapping(path, n, to, f)
	case !IsScalar(t):
		r.readRecord(path, n, to)
	default:
		r.scalar(path, n, to, f)
	}
}

// instead says what to write for a key that has no value.
func (f *Field) instead(t reflect.Type) string {
	required := func(f Field) bool { return f.Required }
	switch {
	case f.null != "":
		return f.null
	case slices.ContainsFunc(Of(t).Fields, required):
		return "add its required keys, or remove it"
	default:
		return "write {} for all defaults, or remove it"
	}
}

func (r *Decoder) list(path string, n yamldoc.Node, to reflect.Value, f *Field) {
	if n.Kind != yamldoc.List {
		r.wrong(path, n, "is %s, must be %s", n.Kind, listShape(n, to.Type().Elem()))
		return
	}
	if len(n.Items) == 0 && !f.KeepsEmpty {
		return
	}
	all := reflect.MakeSlice(to.Type(), len(n.Items), len(n.Items))
	for i, item := range n.Items {
		if item.Kept > 0 && r.Earlier.IsValid() {
			if r.Matches == nil {
				r.Matches = slices.Repeat([]int{-1}, len(n.Items))
			}
			r.Matches[i] = int(item.Kept - 1)
			all.Index(i).Set(r.Earlier.Index(r.Matches[i]))
			continue
		}
		child := diag.Element(path, i)
		if item.Kind == yamldoc.Null {
			r.wrong(child, item, "is empty: give it a value or remove it")
			continue
		}
		r.value(child, item, all.Index(i), f)
	}
	to.Set(all)
}

// mapping reads a mapping whose keys are chosen by the operator.
func (r *Decoder) mapping(path string, n yamldoc.Node, to reflect.Value, f *Field) {
	all := reflect.MakeMap(to.Type())
	if f.Single && n.Kind != yamldoc.Mapping {
		v := reflect.New(to.Type().Elem()).Elem()
		if r.value(path, n, v, f); !r.broken[path] {
			all.SetMapIndex(reflect.ValueOf(SingleKey), v)
			to.Set(all)
		}
		return
	}
	if r.FillIn && f.Notation == NotationNode {
		n = withLowerKeys(n)
	}
	r.pairs(path, n, func(key string, at yamldoc.Position, path string, value yamldoc.Node) {
		r.chosen[path] = value
		switch {
		case value.Kind == yamldoc.Null && (f.Single || to.Type().Elem().Kind() == reflect.String):
			r.wrong(path, value, "is empty: give it a value or remove it")
			return
		case f.Single && key == SingleKey:
			r.wrong(path, value, "has an empty key: write a single value, or put a name before each value")
			return
		}
		v := reflect.New(to.Type().Elem()).Elem()
		r.value(path, value, v, f)
		all.SetMapIndex(reflect.ValueOf(key), v)
	})
	if all.Len() > 0 {
		to.Set(all)
	}
}

func (r *Decoder) scalar(path string, n yamldoc.Node, to reflect.Value, f *Field) {
	if r.loose && f.Unit != "" {
		n = inDigits(n) // first, since 0x1B and 1e3 are no sizes
	}
	if r.FillIn && (n.Kind == yamldoc.Text || n.Kind == yamldoc.Float && f.Notation == NotationASN) {
		var err error
		if n, err = f.respell(n, to.Type()); err != nil {
			r.wrong(path, n, "is %s, %v", diag.Quote(n.Text), err)
			return
		}
	}
	switch to := to.Addr().Interface().(type) {
	case *time.Duration:
		r.duration(path, n, to)
		return
	case *netip.Addr:
		r.address(path, n, to)
		return
	case *netip.AddrPort:
		r.addressPort(path, n, to)
		return
	case *netip.Prefix:
		r.prefix(path, n, to)
		return
	case canonical:
		if s, ok := r.token(path, n); ok {
			to.SetCanonical(s, f.Format)
		}
		return
	}
	switch {
	case to.Kind() == reflect.Bool:
		r.boolean(path, n, to)
	case to.Kind() == reflect.String && f.off != "" && truth(n) != "":
		// No file or address has such a name. With "yes", the default stays.
		if truth(n) == "false" {
			to.SetString(f.off)
		}
	case to.Kind() == reflect.String:
		read := r.text
		if f.shaped() {
			read = r.token
		}
		if s, ok := read(path, n); ok {
			to.SetString(s)
		}
	case to.CanFloat():
		r.fraction(path, n, to, f)
	default:
		r.integer(path, n, to, f)
	}
}

// unreadable reports whether the field at path, or a part that contains it, could not be read.
func (r *Decoder) unreadable(path string) bool {
	for ; path != ""; path = diag.Parent(path) {
		if r.broken[path] {
			return true
		}
	}
	return r.broken[""]
}

// emptyRestrictions refuses the keys of a record that restrict nothing because they have no value. record is a
// pointer to what was read.
func (r *Decoder) emptyRestrictions(path string, written writtenRecord, record any) {
	for _, p := range written.pairs {
		f := written.schema.ByKey[p.Key]
		if f == nil || p.Key != f.Key || p.Value.Kind != yamldoc.Null || p.Value.Text != "" { // The checks refuse an alias without a value.
			continue
		}
		if effect := r.Unrestricted(record, f.Key); effect != "" {
			r.wrong(diag.Join(path, f.Key), p.Value, "is empty, so %s: give it a value, or remove the key if that is meant", effect)
		}
	}
}
