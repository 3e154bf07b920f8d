package schema

import (
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/formats"
	"github.com/pharos-lb/pharos/cluster/config/hint"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
)

// Checker checks values by the tags of their fields, and collects the errors. Rules for several fields
// together use it to find out what the document has, and to add their own errors. The zero value is ready for use.
type Checker struct {
	Errors     diag.FieldErrors
	Source     *Decoder                  // the document that the values were read from, or nil
	Incomplete map[string]bool           // the lists of which some names could not be read
	Known      map[string]map[string]int // the elements that can be referred to, by list and name
	Regexps    formats.Regexps
	// Matches has the index of each child in an earlier, valid version of the object, or -1. It may be nil.
	Matches []int
	// Chain, if it is not nil, checks the format "chain", so that the caller need not parse certificates again.
	Chain func(text string) (reason string)
	// Extensions allows records that only add to a record of another document, and lack its required fields.
	Extensions bool

	protocol string // that of the listener that is being checked; "" if it is unknown
	expands  bool   // the texts of the record that is being checked may have variables
}

// Add adds an error for the field at path.
func (c *Checker) Add(path, format string, args ...any) {
	c.Errors.Add(diag.FieldError{Path: path, Message: fmt.Sprintf(format, args...)})
}

// given reports whether the document has a field. Without a document, it reports whether the field
// has a value.
func (c *Checker) given(path string, v reflect.Value) bool {
	if c.Source != nil {
		return !c.Source.Missing(path)
	}
	return !v.IsZero()
}

// Sure reports whether a field could be read. If not, its value must not be checked.
func (c *Checker) Sure(path string) bool { return c.Source == nil || !c.Source.unreadable(path) }

// Passed reports whether a child has passed the rules for a single child in an earlier configuration.
func (c *Checker) Passed(child int) bool { return c.Matches != nil && c.Matches[child] >= 0 }

// Record checks the fields of a struct of the model, one by one.
func (c *Checker) Record(path string, v reflect.Value) {
	schema := Of(v.Type())
	if f := schema.protocol; f != nil {
		if p := v.Field(f.Index).String(); slices.Contains(f.Words, p) {
			c.protocol = p
		}
		defer func() { c.protocol = "" }()
	}
	if f := schema.variables; f != nil {
		c.expands = v.Field(f.Index).Bool()
		defer func() { c.expands = false }()
	}
	written, certain := c.Source.certainly(path)
	extends := false
	if c.Extensions && v.CanAddr() {
		e, ok := v.Addr().Interface().(extension)
		extends = ok && e.Extends()
	}
	for i := range schema.Fields {
		f := &schema.Fields[i]
		if extends && f.Key != "name" && c.Source.Missing(diag.Join(path, f.Key)) {
			continue
		}
		if c.Source == nil && !f.Required && !f.Filled && v.Field(f.Index).IsZero() {
			continue // Most fields are absent, and need no path.
		}
		if f.Required || !certain || written.has(f) {
			c.field(diag.Join(path, f.Key), v.Field(f.Index), f, certain && written.has(f))
		}
	}
}

// field checks one field. given is true if it is known already that the document has a value for it.
func (c *Checker) field(path string, v reflect.Value, f *Field, given bool) {
	// Without a document, a field that is required or filled in always counts as given.
	given = given || c.given(path, v) || c.Source == nil && (f.Required || f.Filled)
	switch {
	case !given && f.Required:
		c.Add(path, "is required")
	case !given: // the default is valid
	case !c.of(f):
		c.Add(path, "works with %s only, the protocol is %s", diag.AnyOf(f.Protocols), c.protocol)
	default:
		c.Value(path, v, f)
	}
}

// of reports whether the field has an effect with the listener's protocol. If the protocol is
// unknown, it returns true.
func (c *Checker) of(f *Field) bool {
	return len(f.Protocols) == 0 || c.protocol == "" || slices.Contains(f.Protocols, c.protocol)
}

// Value checks the value of a field.
func (c *Checker) Value(path string, v reflect.Value, f *Field) {
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() {
			if c.Source == nil {
				c.Add(path, "is required")
			}
			return
		}
		c.Value(path, v.Elem(), f)
	case reflect.Slice:
		if !f.Statuses && c.length(path, v.Len(), f) && v.Type().Elem().Kind() != reflect.Uint8 {
			c.list(path, v, f)
		}
	case reflect.Map:
		if c.length(path, v.Len(), f) && v.Type().Elem().Kind() == reflect.String {
			c.mapping(path, v, f)
		}
	case reflect.Struct:
		if !IsScalar(v.Type()) {
			around := c.expands
			c.expands = around && f.role == roleTemplate
			c.Record(path, v)
			c.expands = around
		} else if p, ok := v.Interface().(netip.Prefix); ok {
			c.prefix(path, p)
		}
	case reflect.String:
		c.text(path, v.String(), f)
	case reflect.Bool:
	default:
		c.number(path, v, f)
	}
}

// length checks how many elements a list or mapping has, and reports whether the elements
// should be checked too.
func (c *Checker) length(path string, n int, f *Field) bool {
	switch {
	case n == 0 && f.least != "":
		c.Add(path, "is empty, must %s", f.least)
	case n == 0 && !f.emptyOK:
		c.Add(path, "is empty: give it a value or remove it")
	case f.Max > 0 && n > f.Max:
		c.Add(path, "has %d elements, at most %d are allowed", n, f.Max)
		return false
	}
	return true
}

func (c *Checker) list(path string, v reflect.Value, f *Field) {
	named := NameField(v.Type().Elem())
	var names map[string]int
	if named != nil || f.Format == "name" {
		names = make(map[string]int, v.Len())
	}
	seen := map[any]int{}
	for i := range v.Len() {
		if f.role == roleChildren && c.Passed(i) {
			c.unique(path, "", v.Index(i).Field(named.Index).String(), i, names)
			continue
		}
		at, e := diag.Element(path, i), v.Index(i)
		before := len(c.Errors)
		c.Value(at, e, f)
		switch {
		case f.role == roleArguments:
		case named != nil:
			c.unique(at, ".name", e.Field(named.Index).String(), i, names)
		case f.Format == "name":
			c.unique(at, "", e.String(), i, names)
		case !IsScalar(e.Type()) || f.Typ == reflect.TypeFor[[]netip.Addr](), len(c.Errors) > before:
		default:
			if _, twice := seen[e.Interface()]; twice {
				c.Add(at, "%s is already in the list", diag.Shorten(fmt.Sprint(e)))
			}
			seen[e.Interface()] = i
		}
	}
}

// unique checks that a name occurs only once in its list. It ignores invalid names, which were
// reported before.
func (c *Checker) unique(path, key, name string, i int, seen map[string]int) {
	if formats.CheckName(name) != nil {
		return
	}
	if first, twice := seen[name]; twice {
		c.Add(path+key, "%s is already the name of element %d of this list", diag.Quote(name), first+1)
		return
	}
	seen[name] = i
}

func (c *Checker) mapping(path string, v reflect.Value, f *Field) {
	seen := map[string]string{}
	keys := v.MapKeys()
	slices.SortFunc(keys, func(a, b reflect.Value) int { return strings.Compare(a.String(), b.String()) })
	for _, k := range keys {
		key := k.String()
		at := diag.Join(path, key)
		if message := formats.Check(f.Keys, key); message != "" {
			c.Add(at, "%s", formats.WithHeaderAdvice(message, at, key))
			continue
		}
		if other, ok := seen[strings.ToLower(key)]; ok {
			c.Add(at, "%s and %s are the same name: names are not case-sensitive", key, other)
		}
		seen[strings.ToLower(key)] = key
		c.text(at, v.MapIndex(k).String(), f)
	}
}

func (c *Checker) text(path, s string, f *Field) {
	switch {
	case f.Max > 0 && f.Typ.Kind() == reflect.String && len(s) > f.Max:
		c.Add(path, "has %d bytes, at most %d are allowed", len(s), f.Max)
	case len(f.Words) > 0 && !slices.Contains(f.Words, s):
		advice := strings.TrimSuffix("; "+hint.ForValue(f.Key, s, f.Words), "; ")
		c.Add(path, "is %s, must be %s%s", diag.Quote(s), diag.AnyOf(f.Words), advice)
	case f.Ref != "":
		c.reference(path, s, f.Ref)
	case f.Format == "regexp":
		if _, err := c.Regexps.Groups(s); err != nil {
			c.Add(path, "is %s, %v", diag.Quote(s), err)
		}
	case f.Format == "chain" && c.Chain != nil:
		if reason := c.Chain(s); reason != "" {
			c.Add(path, "%s", reason)
		}
	case c.expands && hasVariables(f.Format): // The rules of the route check it.
	case f.Format != "":
		if message := formats.Check(f.Format, s); message != "" {
			c.Add(path, "%s", formats.WithHeaderAdvice(message, path, s))
		}
	case s == "" && f.Required:
		c.Add(path, "is empty")
	}
}

func (c *Checker) number(path string, v reflect.Value, f *Field) {
	if v.Type() == reflect.TypeFor[time.Duration]() {
		switch d := time.Duration(v.Int()); {
		case f.Whole && (!f.Bounds.Holds(float64(d)) || d%time.Second != 0):
			c.Add(path, "is %s, must be whole seconds, %s", FormatDuration(d), f.Bounds)
		case !f.Bounds.Holds(float64(d)):
			c.Add(path, "is %s, must be %s", FormatDuration(d), f.Bounds)
		}
		return
	}
	var n float64
	switch {
	case v.CanInt():
		n = float64(v.Int())
	case v.CanUint():
		n = float64(v.Uint())
	default:
		n = v.Float()
	}
	switch {
	case f.Named != "" && n == Named:
	case f.Bounds != nil && !f.Bounds.Holds(n):
		c.Add(path, "is %s, must be %s", EncodeValue(v, f).Text, f.Bounds)
	case len(f.Words) > 0 && !slices.Contains(f.Words, fmt.Sprint(v)):
		c.Add(path, "is %v, must be %s", v, diag.AnyOf(f.Words))
	}
}

func (c *Checker) prefix(path string, p netip.Prefix) {
	switch {
	case !p.IsValid():
		c.Add(path, "must be a network such as 10.0.0.0/8 or 2001:db8::/32")
	case p != p.Masked():
		c.Add(path, "is %s, which has host bits set: write %s", p, p.Masked())
	case p.Addr().Is4In6():
		c.Add(path, "is %s, an IPv4-mapped IPv6 network: write it as IPv4", p)
	}
}

// reference checks that a field names an existing element of a list.
func (c *Checker) reference(path, name, list string) {
	kind := strings.TrimSuffix(list, "s")
	switch list {
	case "vips":
		kind = "VIP"
	case "kubernetes":
		kind = "Kubernetes cluster"
	}
	known := c.Known[list]
	if _, ok := known[name]; ok || c.Incomplete[list] {
		return
	}
	if near := c.suggest(name, known); near != "" {
		c.Add(path, "there is no %s %s; did you mean %s?", kind, diag.Quote(name), near)
		return
	}
	c.Add(path, "there is no %s %s", kind, diag.Quote(name))
}

// suggest returns a name that is similar to one that was not found. If there are very many
// names or errors, it returns none, since the search would take too long.
func (c *Checker) suggest(name string, known map[string]int) string {
	const most = 1000
	if len(known) > most || len(c.Errors) > most/10 {
		return ""
	}
	return diag.Nearest(name, slices.Sorted(maps.Keys(known))) // sorted, so that the answer is always the same
}

// hasVariables reports whether texts of a format can have variables. Such texts are not checked
// by their format, but by the rules of their route.
func hasVariables(format string) bool {
	switch format {
	case "redirect_path", "host", "host_field", "header_value":
		return true
	}
	return false
}

// Has reports whether a struct's field with this key was given and could be read. record may be a
// pointer, which saves a copy.
func (c *Checker) Has(path, key string, record any) bool {
	if written, certain := c.Source.certainly(path); certain {
		if f := written.schema.ByKey[key]; f != nil && f.Key == key {
			return written.has(f) // the usual case, for which no path need be made
		}
	}
	v := reflect.Indirect(reflect.ValueOf(record))
	v = v.Field(Of(v.Type()).ByKey[key].Index)
	return (c.Source != nil || !v.IsZero()) && c.given(diag.Join(path, key), v)
}

// Useless refuses fields that were given although they have no effect.
func (c *Checker) Useless(path string, record any, why string, keys ...string) {
	for _, key := range keys {
		if c.Has(path, key, record) {
			c.Add(diag.Join(path, key), "works with %s", why)
		}
	}
}

// Alone refuses all but the first of the fields that were given, and reports whether there is
// one.
func (c *Checker) Alone(path string, record any, keys ...string) bool {
	first := ""
	for _, key := range keys {
		switch {
		case !c.Has(path, key, record):
		case first == "":
			first = key
		default:
			c.Add(diag.Join(path, key), "cannot be used with %s: write one of them", first)
		}
	}
	return first != ""
}

// Check returns what is wrong with the single fields of a record, according to their tags and
// without positions. A field that is zero counts as left out.
func Check(record any) diag.FieldErrors {
	c := &Checker{}
	c.Record("", reflect.ValueOf(record))
	return c.Errors
}

// Accepts reports whether a field with a type and tags can have the value of a node. It panics if it does not know a tag's value.
func Accepts(typ reflect.Type, tags reflect.StructTag, n yamldoc.Node) bool {
	f := fieldOf(0, reflect.StructField{Name: "Value", Type: typ, Tag: tags})
	r, v := newDecoder(n), reflect.New(typ).Elem()
	r.root = typ
	r.value("", n, v, &f)
	var c Checker
	c.Value("", v, &f)
	return len(r.Errors)+len(c.Errors) == 0
}
