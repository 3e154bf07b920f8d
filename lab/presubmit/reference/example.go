package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/goccy/go-yaml"
)

// readDocument reads a file, or all YAML files of a folder as one document.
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

// readExamples reads a document that has every key.
func readExamples(document []byte) (all yaml.MapSlice, err error) {
	if err := yaml.UnmarshalWithOptions(document, &all, yaml.UseOrderedMap()); err != nil {
		return nil, fmt.Errorf("the document with the examples: %w", err)
	}
	return all, nil
}

// example shows the keys at a path, in their place in the document, without those that have a
// section of their own.
func example(document yaml.MapSlice, path []string) string {
	found := find(document, path)
	if found == nil {
		return ""
	}
	var own any = plain(found)
	if len(own.(yaml.MapSlice)) == 0 {
		return ""
	}
	for i := len(path) - 1; i >= 0; i-- {
		if _, list := within(document, path[:i+1]).([]any); list {
			own = []any{own}
		}
		own = yaml.MapSlice{{Key: path[i], Value: own}}
	}
	text, err := yaml.MarshalWithOptions(own, yaml.IndentSequence(true))
	if err != nil {
		return ""
	}
	return string(text)
}

// exampleOf shows the first mapping at a path that has a key, in its place in the document.
func exampleOf(document yaml.MapSlice, path []string, key string) string {
	var all func(v any, path []string) any
	all = func(v any, path []string) any {
		switch v := v.(type) {
		case yaml.MapSlice:
			for _, item := range v {
				switch {
				case len(path) == 0 && item.Key == key:
					return v
				case len(path) == 0 || item.Key != path[0]:
				default:
					if found := all(item.Value, path[1:]); found != nil {
						return yaml.MapSlice{{Key: path[0], Value: found}}
					}
				}
			}
		case []any:
			for _, element := range v {
				if found := all(element, path); found != nil {
					return []any{found}
				}
			}
		}
		return nil
	}
	text, err := yaml.MarshalWithOptions(all(document, path), yaml.IndentSequence(true))
	if err != nil {
		return ""
	}
	return string(text)
}

// within is the first value at a path, through the elements of lists.
func within(v any, path []string) any {
	if len(path) == 0 {
		return v
	}
	switch v := v.(type) {
	case yaml.MapSlice:
		for _, item := range v {
			if item.Key == path[0] {
				return within(item.Value, path[1:])
			}
		}
	case []any:
		for _, element := range v {
			if found := within(element, path); found != nil {
				return found
			}
		}
	}
	return nil
}

// find is the first mapping at a path.
func find(v any, path []string) yaml.MapSlice {
	switch found := within(v, path).(type) {
	case yaml.MapSlice:
		return found
	case []any:
		for _, element := range found {
			if m, ok := element.(yaml.MapSlice); ok {
				return m
			}
		}
	}
	return nil
}

// plain leaves out what has keys of its own, and texts of several lines, such as certificates.
func plain(all yaml.MapSlice) yaml.MapSlice {
	var some yaml.MapSlice
	for _, item := range all {
		switch v := item.Value.(type) {
		case yaml.MapSlice:
			continue
		case []any:
			if len(v) > 0 {
				if _, record := v[0].(yaml.MapSlice); record {
					continue
				}
			}
		case string:
			if strings.Contains(v, "\n") {
				continue
			}
		}
		some = append(some, item)
	}
	return some
}
