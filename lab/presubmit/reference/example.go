package main

import (
	"fmt"
	"go/ast"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"go.yaml.in/yaml/v4"
)

// readDocument reads a file, or all YAML files of a directory as one document.
func readDocument(path string) ([]byte, error) {
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		return os.ReadFile(path)
	}
	parts, err := filepath.Glob(filepath.Join(path, "*.yaml"))
	if err != nil {
		return nil, err
	}
	var all []byte
	for _, part := range parts {
		text, err := os.ReadFile(part)
		if err != nil {
			return nil, err
		}
		all = append(all, text...)
	}
	return all, nil
}

// place is where a record stands in the document with the examples.
type place struct {
	path []string
	// mappings has the mapping at this place. If the record contains no other records, it has the whole list. Such
	// lists are short, and their elements belong together, as the steps of a dialogue do.
	mappings []mapping
	// wrap returns a document that has only the given mappings, at this place.
	wrap func([]mapping) any
}

// occurrences lists the places of a record in the document.
func (m model) occurrences(record string) []place {
	return m.places(record, "Config", place{mappings: []mapping{m.document}, wrap: func(top []mapping) any { return top[0] }})
}

// places lists the occurrences of the wanted record within one occurrence of another record, in the order of the document.
func (m model) places(wanted, record string, at place) []place {
	if record == wanted {
		return []place{at}
	}
	var all []place
	for _, item := range at.mappings[0] {
		inner := m.recordAt(record, item.Key)
		if inner == "" {
			continue
		}
		_, list := item.Value.([]any)
		wrap := func(some []mapping) any {
			var value any = some
			if !list {
				value = some[0]
			}
			return at.wrap([]mapping{{{Key: item.Key, Value: value}}})
		}
		size, found := 1, mappingsIn(item.Value)
		if !m.hasRecords(inner) {
			size = max(len(found), 1)
		}
		for some := range slices.Chunk(found, size) {
			all = append(all, m.places(wanted, inner, place{append(slices.Clone(at.path), item.Key), some, wrap})...)
		}
	}
	return all
}

// mappingsIn returns a value that is a mapping, or the mappings in a list.
func mappingsIn(v any) (all []mapping) {
	switch v := v.(type) {
	case mapping:
		return []mapping{v}
	case []any:
		for _, element := range v {
			all = append(all, mappingsIn(element)...)
		}
	}
	return all
}

// examples shows each key of a record, in its place in the document. The first example is the first place that the
// section is named after. Each further one is the place with the most keys that have not been shown.
func (m model) examples(record string) (texts []string, err error) {
	all := m.occurrences(record)
	shown := map[string]bool{}
	next := max(slices.IndexFunc(all, func(p place) bool { return slices.Equal(p.path, m.paths[record]) }), 0)
	for len(all) > 0 {
		some, fresh := m.excerpt(record, all[next], shown)
		if len(fresh) > 0 || len(m.fields(record)) == 0 {
			example, title := all[next].wrap(some), ""
			// With its top-level key, such an example could be a valid document, which would replace the reader's whole configuration.
			if path := all[next].path; len(path) == 1 && m.pkg != "nodefile" {
				example, title = example.(mapping)[0].Value, "# under "+path[0]+":\n"
			}
			text, err := writeExample(example)
			if err != nil {
				return nil, fmt.Errorf("write an example of %s: %w", m.heading(record), err)
			}
			texts = append(texts, title+string(text))
		}
		maps.Copy(shown, fresh)
		most := 0
		for i, p := range all {
			if _, fresh := m.excerpt(record, p, shown); len(fresh) > most {
				next, most = i, len(fresh)
			}
		}
		if most == 0 {
			break
		}
	}
	return texts, nil
}

// excerpt returns what an example shows of a place, and which of these keys have not been shown. A key that leads to a
// record is left to the section that is named after it. If there is none, as for vips.check, it is shown once, in full.
func (m model) excerpt(record string, at place, shown map[string]bool) (some []mapping, fresh map[string]bool) {
	fresh = map[string]bool{}
	for _, one := range at.mappings {
		kept := mapping{}
		for _, item := range one {
			if inner := m.recordAt(record, item.Key); inner != "" {
				if shown[item.Key] || slices.Equal(m.paths[inner], append(slices.Clone(m.paths[record]), item.Key)) {
					continue
				}
			}
			if !shown[item.Key] && m.field(record, item.Key) != nil { // not another spelling, as host is of hosts
				fresh[item.Key] = true
			}
			kept = append(kept, item)
		}
		some = append(some, kept)
	}
	return some, fresh
}

// recordAt returns the name of the record that a key contains, or "" if it contains none.
func (m model) recordAt(record string, key string) string {
	if f := m.field(record, key); f != nil {
		return m.recordIn(f.Type)
	}
	return ""
}

// field returns the field of a key, or nil if the record has no such key.
func (m model) field(record string, key string) *ast.Field {
	for _, f := range m.fields(record) {
		if tagOf(f).Get("json") == key {
			return f
		}
	}
	return nil
}

func (m model) hasRecords(record string) bool {
	return slices.ContainsFunc(m.fields(record), func(f *ast.Field) bool { return m.recordIn(f.Type) != "" })
}

// exampleValue returns a value that a key has in the document, or nil. A default, or the value that turns the
// feature off, teaches little, so another one is preferred.
func (m model) exampleValue(record string, f *ast.Field) (value any) {
	tag := tagOf(f)
	for _, at := range m.occurrences(record) {
		for _, item := range slices.Concat(at.mappings...) {
			if item.Key != tag.Get("json") {
				continue
			}
			if n, scalar := item.Value.(*yaml.Node); !scalar || n.Value != tag.Get("default") && n.Value != tag.Get("off") {
				return m.brief(m.recordIn(f.Type), item.Value)
			}
			value = item.Value
		}
	}
	return value
}

// brief shortens the example of a record to its first entry, and that to its required keys and a few others.
func (m model) brief(record string, v any) any {
	if record == "" {
		return v
	}
	if list, ok := v.([]any); ok {
		return []any{m.brief(record, list[0])}
	}
	const few = 3
	kept := mapping{}
	for _, one := range v.(mapping) {
		if f := m.field(record, one.Key); len(kept) < few || f != nil && tagOf(f).Get("required") == "true" {
			kept = append(kept, item{one.Key, m.brief(m.recordAt(record, one.Key), one.Value)})
		}
	}
	return kept
}
