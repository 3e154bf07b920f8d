package config

import (
	"reflect"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/pharos-lb/pharos/cluster/config/internal/objects"
	"github.com/pharos-lb/pharos/cluster/config/schema"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
)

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
