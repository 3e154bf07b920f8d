// Package schema reads the tags of the model's fields. By them it decodes, encodes, copies and checks any record, and
// fills in its defaults. It does not depend on the model, so it also serves for the node file.
package schema

import (
	"fmt"
	"math"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"time"
)

// The tags of a field in the model are its schema. Field has them in parsed form:
//
//	json      the key, in documents and in JSON
//	alias     a second key in documents, for a list of one
//	required  a document must have it
//	default   the value if it is left out, where that depends on no other field
//	filled    Parse and WithDefaults fill in the default, and it is stored, as in
//	          the first version. Defaults of later fields are not stored:
//	          Effective fills them in.
//	for       the listener protocols with which it has an effect; absent: all
//	range     the lowest and highest value; "(0..1" leaves the 0 out
//	off       one more value, which turns the function off; for text, "no" and "false"
//	          do the same
//	named     a word that a uint32 may be instead of a number; the model has Named for it
//	truth     the number that true stands for; false is 0
//	notation  "asn" for an AS number, which may be asdot; "node" for node names, which may have upper case,
//	          and in a mapping are the keys
//	switch    true may stand for a record with all defaults; the value says what false means: see the
//	          constants of type Switch
//	whole     a duration is in whole seconds
//	unit      a number is a size in "bytes" or "MB", which a document may write as 512k or 10MB
//	words     the allowed values
//	format    the name of the format that a text must have (see formats.Check); in a
//	          list or mapping, each element must have it
//	keys      the same for the keys of a mapping
//	single    "ok" if one value is allowed in place of a mapping; its key is then ""
//	max       the largest number of elements in a list or mapping, or of bytes in a text
//	ref       the list with the object to which the field refers by its name
//	least     what a list must have, if it must not be empty
//	empty     "ok" if an empty list or mapping has the same meaning as none; "kept" if an empty list turns off
//	          what its record would inherit
//	null      advice on what to write instead of a key without a value
//	always    the field is written even if it is zero
//	statuses  the field is a list of HTTP statuses, in which ranges are allowed
//	role      a special meaning of the field: see the constants of type role
//	described "later" if the reference describes the field's record with another field

// SingleKey is the key of a value that stands in place of a mapping.
const SingleKey = ""

// Named is the value of a field that was given as the word in its tag "named". It cannot be given as a number.
const Named = math.MaxUint32

// The values of the tag "notation".
const (
	NotationASN  = "asn"
	NotationNode = "node"
)

// Switch says what false means in place of a record.
type Switch string

// The values of the tag "switch".
const (
	SwitchAbsent  Switch = "absent"  // the same as leaving the key out
	SwitchEnabled Switch = "enabled" // {enabled: false}, since the feature is on or inherited without the key
	SwitchRefused Switch = "refused" // an error, since the key cannot turn the feature off
)

// role is a special meaning of a field.
type role string

const (
	roleProtocol  role = "protocol"  // The tags "for" in and below its record refer to its value.
	roleVariables role = "variables" // If it is true, the texts of its record may have variables: see templated.
	roleTemplate  role = "template"  // The texts of this record may have variables if those around it may.
	roleChildren  role = "children"  // The list may have thousands of objects, which are compared one by one.
	roleArguments role = "arguments" // The list may have a text twice.
)

// The interfaces by which a type of the model takes part in reading and writing.
type (
	// templated is a record that has a field with roleVariables.
	templated interface {
		// ImpliesVariables returns the value of that field for a document that leaves it out.
		ImpliesVariables() bool
	}
	// extension is a record that may only add to another one: see Checker.Extensions.
	extension interface{ Extends() bool }
	// canonical is a text that has several spellings.
	canonical interface{ SetCanonical(text, format string) }
	// confidential is a text that a diff must not show.
	confidential interface{ Confidential() }
)

// Field is the schema of one field.
type Field struct {
	Key, alias             string
	Index                  int // in the struct
	Typ                    reflect.Type
	Default                reflect.Value // the default, of the field's type; invalid: none
	Required, Filled       bool
	Always, emptyOK, Whole bool
	Statuses, Single       bool
	KeepsEmpty             bool
	refers, Nested         bool // its value refers to other memory; it contains records
	Bounds                 *Bounds
	Protocols, Words       []string
	Format, Keys           string
	Unit                   string // "bytes" or "MB" for a size
	Named, Notation        string
	Switch                 Switch
	Max                    int    // 0: unbounded
	truth, off             string // off is for text fields only
	Ref, least, null       string
	role                   role
	secret                 bool // Its texts are confidential.
}

// Bounds are the limits for a number, or for a duration in nanoseconds.
type Bounds struct {
	Low, High         float64
	Open              bool // low itself is left out
	lowText, highText string
	Off               string // one more value, or ""
}

// Record is the schema of a struct.
type Record struct {
	Fields []Field
	ByKey  map[string]*Field // aliases as well

	// These have the role of the same name, or are nil.
	protocol, variables, Children *Field
}

// records caches the schemas of the model's types.
var records sync.Map // reflect.Type -> *record

// Of returns the schema of a struct type.
func Of(t reflect.Type) *Record {
	if r, ok := records.Load(t); ok {
		return r.(*Record)
	}
	r := &Record{Fields: make([]Field, 0, t.NumField()), ByKey: map[string]*Field{}}
	for i := range t.NumField() {
		r.Fields = append(r.Fields, fieldOf(i, t.Field(i)))
	}
	for i := range r.Fields {
		f := &r.Fields[i]
		r.ByKey[f.Key] = f
		switch f.role {
		case roleProtocol:
			r.protocol = f
		case roleVariables:
			r.variables = f
		case roleChildren:
			r.Children = f
		}
		if f.alias != "" {
			r.ByKey[f.alias] = f
		}
	}
	records.Store(t, r)
	return r
}

// fieldOf reads the tags of a field. It panics if a tag is invalid, which the tests would find.
func fieldOf(index int, s reflect.StructField) Field {
	f := Field{
		Index: index, Typ: s.Type,
		Key: s.Tag.Get("json"), alias: s.Tag.Get("alias"),
		Required: s.Tag.Get("required") == "true", Filled: s.Tag.Get("filled") == "true",
		Always: s.Tag.Get("always") == "true", emptyOK: s.Tag.Get("empty") != "", KeepsEmpty: s.Tag.Get("empty") == "kept",
		Whole: s.Tag.Get("whole") == "true", Statuses: s.Tag.Get("statuses") == "true", Single: s.Tag.Get("single") == "ok",
		Protocols: strings.Fields(s.Tag.Get("for")), Words: strings.Fields(s.Tag.Get("words")),
		Format: s.Tag.Get("format"), Keys: s.Tag.Get("keys"), Unit: s.Tag.Get("unit"),
		Notation: s.Tag.Get("notation"), Switch: Switch(s.Tag.Get("switch")),
		Named: s.Tag.Get("named"), truth: s.Tag.Get("truth"), Ref: s.Tag.Get("ref"), least: s.Tag.Get("least"), null: s.Tag.Get("null"),
	}
	inner := s.Type
	for inner.Kind() == reflect.Pointer || inner.Kind() == reflect.Slice || inner.Kind() == reflect.Map {
		inner, f.refers = inner.Elem(), true
	}
	f.Nested, f.secret, f.role = !IsScalar(inner), inner.Implements(reflect.TypeFor[confidential]()), role(s.Tag.Get("role"))
	if text, ok := s.Tag.Lookup("range"); ok {
		f.Bounds = boundsOf(text, s.Tag.Get("off"))
	}
	if s.Type.Kind() == reflect.String {
		f.off = s.Tag.Get("off")
	}
	if text, ok := s.Tag.Lookup("max"); ok {
		f.Max = int(must(strconv.ParseInt(text, 10, 32)))
	}
	if text, ok := s.Tag.Lookup("default"); ok {
		f.Default = scalarOf(s.Type, text)
	}
	return f
}

func boundsOf(text, off string) *Bounds {
	b := &Bounds{Off: off}
	text, b.Open = strings.CutPrefix(text, "(")
	b.lowText, b.highText, _ = strings.Cut(text, "..")
	b.Low, b.High = Magnitude(b.lowText), Magnitude(b.highText)
	return b
}

// Magnitude reads a number, or a duration in nanoseconds.
func Magnitude(s string) float64 {
	if v, err := strconv.ParseFloat(s, 64); err == nil {
		return v
	}
	return float64(must(time.ParseDuration(s)))
}

// scalarOf converts the text of a tag into a value of a field's type, or into a pointer to one.
func scalarOf(t reflect.Type, text string) reflect.Value {
	if t.Kind() == reflect.Pointer {
		p := reflect.New(t.Elem())
		p.Elem().Set(scalarOf(t.Elem(), text))
		return p
	}
	v := reflect.New(t).Elem()
	switch {
	case v.CanInt():
		v.SetInt(int64(Magnitude(text)))
	case v.CanUint():
		v.SetUint(uint64(Magnitude(text)))
	case v.CanFloat():
		v.SetFloat(Magnitude(text))
	case t.Kind() == reflect.Bool:
		v.SetBool(must(strconv.ParseBool(text)))
	case t.Kind() == reflect.String:
		v.SetString(text)
	default:
		panic(fmt.Sprintf("a default for a %s", t))
	}
	return v
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// Holds reports whether a value is within the bounds.
func (b *Bounds) Holds(v float64) bool {
	if b.Off != "" && v == Magnitude(b.Off) {
		return true
	}
	return v >= b.Low && v <= b.High && !(b.Open && v == b.Low) && !math.IsNaN(v)
}

// String says what a value must be.
func (b *Bounds) String() string {
	s := b.lowText + " to " + b.highText
	if b.Open {
		s = "above " + b.lowText + " and at most " + b.highText
	}
	if b.Off != "" {
		s += ", or " + b.Off + " to turn it off"
	}
	return s
}

// set sets a field to its default.
func (f *Field) set(v reflect.Value) {
	if f.Default.Kind() == reflect.Pointer {
		p := reflect.New(f.Typ.Elem())
		p.Elem().Set(f.Default.Elem())
		v.Set(p)
		return
	}
	v.Set(f.Default)
}

// IsScalar reports whether a type is not a record of the model. The types of net/netip are
// structs in Go, but single values in a document.
func IsScalar(t reflect.Type) bool {
	return t.Kind() != reflect.Struct || t.PkgPath() == "net/netip"
}

// NameField returns the field that has the name of a list's elements, or nil if they have no name.
func NameField(t reflect.Type) *Field {
	if IsScalar(t) {
		return nil
	}
	if f := Of(t).ByKey["name"]; f != nil && f.Format == "name" {
		return f
	}
	return nil
}

// NameIn returns the name of an object.
func NameIn(object reflect.Value) string {
	return object.Field(NameField(object.Type()).Index).String()
}

// HasNames reports whether a type is a record with the key name.
func HasNames(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && !IsScalar(t) && Of(t).ByKey["name"] != nil
}

// KeysOf returns the keys of a record type.
func KeysOf(t reflect.Type) []string {
	var keys []string
	for _, f := range Of(t).Fields {
		keys = append(keys, f.Key)
	}
	return keys
}
