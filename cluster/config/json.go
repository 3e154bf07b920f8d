package config

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/pharos-lb/pharos/cluster/config/internal/objects"
	"github.com/pharos-lb/pharos/cluster/config/schema"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
)

// The JSON of a Config is stored in the Raft log and in its snapshots, so the names and forms
// of its fields must not change. It has the same structure as the YAML. Reading is strict,
// whatever the options of the decoder are: an unknown field comes from a newer version, and if
// it were ignored, the replicas would differ.

// MarshalJSON writes a configuration.
func (c Config) MarshalJSON() ([]byte, error) { return c.AppendJSON(nil) }

// AppendJSON appends the JSON of a configuration to dst, and then some other texts. All these may
// have several MB, which are copied only once.
func (c Config) AppendJSON(dst []byte, after ...[]byte) ([]byte, error) {
	known := jsonCache.load()
	parts, next, fresh, err := c.marshal(known)
	if err != nil {
		return nil, err
	}
	if fresh {
		jsonCache.latest.Store(&generations{now: next, before: known.now})
	}
	size := 0
	for _, part := range parts {
		size += len(part)
	}
	for _, text := range after {
		size += len(text)
	}
	if cap(dst)-len(dst) < size { // with the race detector, slices.Grow would allocate twice
		dst = append(make([]byte, 0, len(dst)+size+size/64), dst...) // a buffer that is used again has room for a small change
	}
	for _, part := range parts {
		dst = append(dst, part...)
	}
	for _, text := range after {
		dst = append(dst, text...)
	}
	return dst, nil
}

// marshal writes a configuration in parts, using the cached JSON of its objects. It returns them as a table,
// and whether some of them are new.
func (c Config) marshal(known generations) (b []string, next cacheTable, fresh bool, err error) {
	count := len(c.VIPs) + len(c.Neighbors) + len(c.Certificates) + len(c.Listeners) + len(c.Pools)
	b, next = append(make([]string, 0, 2*count+64), "{"), newCacheTable(count)
	s := schema.Of(reflect.TypeFor[Config]())
	for i := range s.Fields {
		f := &s.Fields[i]
		value := reflect.ValueOf(c).Field(f.Index)
		if value.IsZero() && !f.Always {
			continue
		}
		if len(b) > 1 {
			b = append(b, ",")
		}
		b = append(b, `"`, f.Key, `":`)
		var added bool
		switch f.Key {
		case "vips":
			b, added, err = appendList(b, f.Key, c.VIPs, known, next)
		case "neighbors":
			b, added, err = appendList(b, f.Key, c.Neighbors, known, next)
		case "nodes":
			b, added, err = appendList(b, f.Key, c.Nodes, known, next)
		case "certificates":
			b, added, err = appendList(b, f.Key, c.Certificates, known, next)
		case "listeners":
			b, added, err = appendList(b, f.Key, c.Listeners, known, next)
		case "pools":
			b, added, err = appendList(b, f.Key, c.Pools, known, next)
		case "kubernetes":
			b, added, err = appendList(b, f.Key, c.Kubernetes, known, next)
		case "owners":
			b, added, err = appendList(b, f.Key, c.Owners, known, next)
		default:
			var text []byte
			text, err = yamldoc.AppendJSON(nil, schema.EncodeValue(value, f))
			b = append(b, string(text))
		}
		if err != nil {
			return nil, next, false, err
		}
		fresh = fresh || added
	}
	return append(b, "}"), next, fresh, nil
}

// UnmarshalJSON reads what MarshalJSON of this or an older version wrote. It fills in no
// defaults. Unknown fields are an error. It checks the types of values, but not the values
// themselves.
func (c *Config) UnmarshalJSON(data []byte) error {
	if read, ok := readKnown(data); ok {
		*c = read
		return nil
	}
	return (*Subset)(c).UnmarshalJSON(data)
}

// readConfig reads a whole configuration. If that fails, it returns the exact reason.
func readConfig(data []byte) (Config, error) {
	n, err := yamldoc.ReadJSON(data)
	if err != nil {
		return Config{}, fmt.Errorf("read a configuration: %w", err)
	}
	var read Config
	if r := schema.Decode(n, &read, schema.Options{}); len(r.Errors) > 0 {
		return Config{}, fmt.Errorf("read a configuration: %w", r.Errors)
	}
	return read, nil
}

// Subset is some objects of a configuration. Its JSON has the form of a Config, but is not cached, since a few
// objects must not evict all the others.
type Subset Config

// MarshalJSON writes the objects.
func (p Subset) MarshalJSON() ([]byte, error) {
	parts, _, _, err := Config(p).marshal(generations{})
	return []byte(strings.Join(parts, "")), err
}

// UnmarshalJSON reads objects as strictly as that of Config.
func (p *Subset) UnmarshalJSON(data []byte) error {
	c, err := readConfig(data)
	if err == nil {
		*p = Subset(c)
	}
	return err
}

// A change of one server makes a new Config, which each node writes and reads as JSON several
// times: for the log, for its state, and for its disk. So the objects of the latest
// configurations are remembered together with their JSON. An object that has not changed is
// neither written nor read again, and all versions of a configuration share it in memory. This
// is possible since the objects of a Config are never changed.
var jsonCache objectCache

// objectCache remembers objects and their JSON. Its tables are never changed after they were stored.
type objectCache struct{ latest atomic.Pointer[generations] }

// generations has the objects of the last configurations that had anything new. Two are enough:
// while one version replaces another, both are read and written in turns.
type generations struct{ now, before cacheTable }

// cacheTable has the objects of one configuration.
type cacheTable struct {
	byText map[string]any          // The map's key is the key of the object's list, followed by the object's JSON.
	byName map[string]cachedObject // Likewise, followed by its name, so that objects of different kinds differ.
}

// cachedObject is an object with its JSON. The object is a pointer to an element of a list.
type cachedObject struct {
	object   any
	text     string   // after the key of its list
	children []string // These parts of text are the children of a large object.
}

func newCacheTable(objects int) cacheTable {
	return cacheTable{byText: make(map[string]any, objects), byName: make(map[string]cachedObject, objects)}
}

func (m *objectCache) load() generations {
	if g := m.latest.Load(); g != nil {
		return *g
	}
	return generations{}
}

// object returns the object that a text stands for.
func (g generations) object(text []byte) (any, bool) {
	if v, ok := g.now.byText[string(text)]; ok {
		return v, true
	}
	v, ok := g.before.byText[string(text)]
	return v, ok
}

// findCached returns what is remembered of an object. The name begins with the key of its list.
func findCached[T any](g generations, name string, v *T) (w cachedObject, object *T) {
	for _, t := range []cacheTable{g.now, g.before} {
		if w := t.byName[name]; w.object != nil {
			if old, ok := w.object.(*T); ok && objects.Identical(old, v) {
				return w, old
			}
		}
	}
	return cachedObject{}, nil
}

// appendList adds the JSON of a list of objects to the parts of a text. It adds the objects to a
// table, and reports whether some of them are new.
func appendList[T any](parts []string, key string, list []T, known generations, next cacheTable) (out []string, fresh bool, err error) {
	if list == nil {
		return append(parts, "null"), false, nil
	}
	parts = append(parts, "[")
	name := schema.NameField(reflect.TypeFor[T]())
	b, d := []byte(key), new(schema.Encoder)
	for i := range list {
		if i > 0 {
			parts = append(parts, ",")
		}
		v := &list[i]
		is := reflect.ValueOf(v).Elem().Field(name.Index).String()
		w, object := findCached(known, key+is, v)
		if object == nil {
			own := *v // the caller may put another object into its list
			if fresh = true; objects.IsLarge(v) {
				w, err = writeLarge(key, &own, known.now.byName[key+is])
			} else {
				b, err = yamldoc.AppendJSON(b[:len(key)], d.Next(reflect.ValueOf(v).Elem()))
				w = cachedObject{object: &own, text: string(b)}
			}
			if err != nil {
				return nil, false, err
			}
		}
		next.byText[w.text], next.byName[key+is] = w.object, w
		parts = append(parts, w.text[len(key):])
	}
	return append(parts, "]"), fresh, nil
}

// writeLarge writes an object with many children. It takes the JSON of unchanged ones from an earlier version, which may be zero.
func writeLarge[T any](key string, object *T, earlier cachedObject) (cachedObject, error) {
	var places []int
	if earlier.children != nil {
		places = objects.MatchChildren(earlier.object, object)
	}
	children, d := objects.Children(object), new(schema.Encoder)
	texts := make([]string, children.Len())
	var b []byte
	for i := range texts {
		if places != nil && places[i] >= 0 {
			texts[i] = earlier.children[places[i]]
			continue
		}
		var err error
		if b, err = yamldoc.AppendJSON(b[:0], d.Next(children.Index(i))); err != nil {
			return cachedObject{}, err
		}
		texts[i] = string(b)
	}
	const gap = "\x00" // JSON never has this byte, and a number is written as it is.
	short := *object
	objects.Children(&short).SetLen(1)
	n := schema.Encode(reflect.ValueOf(short))
	n.Under(objects.ChildKey[T]()).Items[0] = yamldoc.Node{Kind: yamldoc.Integer, Text: gap}
	b, err := yamldoc.AppendJSON([]byte(key), n)
	if err != nil {
		return cachedObject{}, err
	}
	head, tail, _ := strings.Cut(string(b), gap)
	text, at := head+strings.Join(texts, ",")+tail, len(head)
	for i, one := range texts { // Otherwise they would keep the earlier text in memory.
		texts[i] = text[at : at+len(one)]
		at += len(one) + len(",")
	}
	return cachedObject{object, text, texts}, nil
}

// readKnown reads a configuration of which most objects are known. It returns false if the JSON
// has another form than MarshalJSON writes, or if an object cannot be read.
func readKnown(data []byte) (Config, bool) {
	c, rest, ok := CutJSON(data)
	return c, ok && len(rest) == 0
}

// CutJSON reads the configuration with which a text begins, and returns the rest. It is faster than
// encoding/json, which scans several MB three times before it calls UnmarshalJSON. It returns false for
// anything unusual or wrong: then UnmarshalJSON can report the reason.
func CutJSON(data []byte) (c Config, rest []byte, ok bool) {
	s := yamldoc.JSONScanner{Data: data}
	c, ok = scanConfig(&s)
	s.Space()
	return c, data[s.At:], ok
}

func scanConfig(s *yamldoc.JSONScanner) (Config, bool) {
	var c Config
	known, next, fresh := jsonCache.load(), newCacheTable(0), false
	if !s.Take('{') {
		return c, false
	}
	seen := map[string]bool{}
	for first := true; !s.Take('}'); first = false {
		if !first && !s.Take(',') {
			return c, false
		}
		name := s.Value()
		if len(name) < 2 || name[0] != '"' || name[len(name)-1] != '"' || !s.Take(':') || seen[string(name)] {
			return c, false
		}
		seen[string(name)] = true
		ok, is := true, false
		switch key := string(name[1 : len(name)-1]); key {
		case "vips":
			is, ok = readList(s, key, &c.VIPs, func(c Config) []VIP { return c.VIPs }, known, next)
		case "neighbors":
			is, ok = readList(s, key, &c.Neighbors, func(c Config) []Neighbor { return c.Neighbors }, known, next)
		case "certificates":
			is, ok = readList(s, key, &c.Certificates, func(c Config) []Certificate { return c.Certificates }, known, next)
		case "listeners":
			is, ok = readList(s, key, &c.Listeners, func(c Config) []Listener { return c.Listeners }, known, next)
		case "pools":
			is, ok = readList(s, key, &c.Pools, func(c Config) []Pool { return c.Pools }, known, next)
		case "nodes":
			is, ok = readList(s, key, &c.Nodes, func(c Config) []Node { return c.Nodes }, known, next)
		case "kubernetes":
			is, ok = readList(s, key, &c.Kubernetes, func(c Config) []Kubernetes { return c.Kubernetes }, known, next)
		case "owners":
			is, ok = readList(s, key, &c.Owners, func(c Config) []Owner { return c.Owners }, known, next)
		default:
			f := schema.Of(reflect.TypeFor[Config]()).ByKey[key]
			section, err := readConfig(enclosed(name, s.Value(), ""))
			if ok = err == nil && f != nil; ok {
				reflect.ValueOf(&c).Elem().Field(f.Index).Set(reflect.ValueOf(section).Field(f.Index))
			}
		}
		if !ok {
			return Config{}, false
		}
		fresh = fresh || is
	}
	if fresh {
		jsonCache.latest.Store(&generations{now: next, before: known.now})
	}
	return c, true
}

// readList reads a list of objects. It adds them to a table, and reports whether some of them
// are new.
func readList[T any](s *yamldoc.JSONScanner, key string, to *[]T, of func(Config) []T, known generations, next cacheTable) (fresh, ok bool) {
	if !s.Take('[') {
		return false, string(s.Value()) == "null"
	}
	name := schema.NameField(reflect.TypeFor[T]())
	text := []byte(key)
	for first := true; !s.Take(']'); first = false {
		if !first && !s.Take(',') {
			return false, false
		}
		raw := s.Value()
		if len(raw) == 0 {
			return false, false
		}
		text = append(text[:len(key)], raw...)
		var v *T
		if object, found := known.object(text); found {
			v, _ = object.(*T)
		}
		if v == nil {
			one, err := readConfig(enclosed([]byte(`"`+key+`"`), raw, "[]"))
			if err != nil || len(of(one)) != 1 {
				return false, false
			}
			v, fresh = &of(one)[0], true
		}
		next.byText[string(text)] = v
		// An older version may have written the keys in another order. So this text is not what
		// MarshalJSON writes, unless it has written the object before.
		is := key + reflect.ValueOf(v).Elem().Field(name.Index).String()
		if w, old := findCached(known, is, v); old != nil {
			next.byName[is] = w
		}
		*to = append(*to, *v)
	}
	return fresh, true
}

// enclosed returns an object with one key. brackets is "[]" if the value is to be in a list.
func enclosed(key, value []byte, brackets string) []byte {
	half := len(brackets) / 2
	return slices.Concat([]byte("{"), key, []byte(":"+brackets[:half]), value, []byte(brackets[half:]+"}"))
}
