package topo

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
)

// These are the rules of containerlab's published schema (schemas/clab.schema.json, as of
// August 2026) for the parts that the lab's topologies use. A missing key is not necessarily
// wrong: look it up there, and add its rule.
type rule func(value any) error

func text(pattern string) rule {
	return func(value any) error {
		s, ok := value.(string)
		if !ok || !regexp.MustCompile(pattern).MatchString(s) {
			return fmt.Errorf("%v (%T) is not a text like %s", value, value, pattern)
		}
		return nil
	}
}

// scalars is a mapping with values of these types.
func scalars(numbers, booleans bool) rule {
	return func(value any) error {
		pairs, ok := value.(map[string]any)
		if !ok {
			return fmt.Errorf("%T is not a mapping", value)
		}
		for key, v := range pairs {
			switch v.(type) {
			case string:
			case int, float64:
				ok = numbers
			case bool:
				ok = booleans
			default:
				ok = false
			}
			if !ok || v == "" {
				return fmt.Errorf("%s: %v (%T)", key, v, v)
			}
		}
		return nil
	}
}

func is(want any) rule {
	return func(value any) error {
		if value != want {
			return fmt.Errorf("%v is not %v", value, want)
		}
		return nil
	}
}

// texts is a list without an item twice, of so many at least.
func texts(least int, unique bool) rule {
	return func(value any) error {
		items, ok := value.([]any)
		if !ok || len(items) < least {
			return fmt.Errorf("%v is not a list of %d at least", value, least)
		}
		for i, item := range items {
			if _, ok := item.(string); !ok || unique && slices.Contains(items[:i], item) {
				return fmt.Errorf("%v is not a text, or there twice", item)
			}
		}
		return nil
	}
}

func nodeRules() map[string]rule {
	return map[string]rule{
		"kind":              text(`^(linux|bridge)$`), // of many
		"image":             text(`.`),
		"group":             text(`.`),
		"entrypoint":        text(`.`),
		"cmd":               text(`.`),
		"binds":             texts(1, true),
		"sysctls":           scalars(true, false),
		"exec":              texts(1, false),
		"env":               scalars(true, true),
		"labels":            scalars(true, false),
		"cap-add":           texts(0, true),
		"privileged":        is(false), // its default is true
		"image-pull-policy": text(`^(always|Always|never|Never|ifnotpresent|IfNotPresent)$`),
		"network-mode":      text(`^(host|none|container:\S+)$`),
		"restart-policy":    text(`^(no|No|on-failure|On-failure|always|Always|unless-stopped|Unless-stopped)$`),
	}
}

// check holds a mapping to rules. There is no other key.
func check(t *testing.T, at string, value any, rules map[string]rule) {
	t.Helper()
	pairs, ok := value.(map[string]any)
	if !ok {
		t.Errorf("%s: %T is not a mapping", at, value)
	}
	for key, v := range pairs {
		if rule, known := rules[key]; !known {
			t.Errorf("%s: the schema's %q is not known here", at, key)
		} else if err := rule(v); err != nil {
			t.Errorf("%s.%s: %v", at, key, err)
		}
	}
}

func TestTopologiesAreContainerlabs(t *testing.T) {
	if len(Names()) < 3 {
		t.Fatalf("topologies: %v", Names())
	}
	for _, name := range Names() {
		t.Run(name, func(t *testing.T) {
			data, err := embedded.ReadFile(name + suffix)
			if err != nil {
				t.Fatal(err)
			}
			checkFile(t, string(data))
		})
	}
}

// checkFile holds a topology file to the schema.
func checkFile(t *testing.T, file string) {
	t.Helper()
	anything := func(any) error { return nil }
	// containerlab takes a file for a template of Go's first.
	if strings.Contains(file, "{{") {
		t.Error("there is a {{, which begins an action of a template")
	}
	expanded, err := expand("t.yml", file, Variables{PasswordVariable: "x"}.known)
	if err != nil {
		t.Fatal(err)
	}
	var document map[string]any
	if err := yaml.Unmarshal([]byte(expanded), &document); err != nil {
		t.Fatal(err)
	}
	check(t, "file", document, map[string]rule{"name": text(`^[a-zA-Z0-9][a-zA-Z0-9-._]*$`), "topology": anything})
	topology := document["topology"].(map[string]any)
	check(t, "topology", topology, map[string]rule{"defaults": anything, "kinds": anything, "groups": anything, "nodes": anything, "links": anything})
	check(t, "defaults", topology["defaults"], nodeRules())
	if _, said := topology["defaults"].(map[string]any)["privileged"]; !said {
		t.Error("defaults: containers would be privileged")
	}
	for kind, definition := range topology["kinds"].(map[string]any) {
		check(t, "kinds."+kind, definition, nodeRules())
	}
	for group, definition := range topology["groups"].(map[string]any) {
		check(t, "groups."+group, definition, nodeRules())
	}
	nodes := topology["nodes"].(map[string]any)
	for name, definition := range nodes {
		if !regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9-._|]*$`).MatchString(name) {
			t.Errorf("%q is not a node's name", name)
		}
		check(t, "nodes."+name, definition, nodeRules())
	}
	links, _ := topology["links"].([]any)
	if len(links) == 0 {
		t.Error("there are no links")
	}
	for i, link := range links {
		at := fmt.Sprintf("links[%d]", i)
		check(t, at, link, map[string]rule{"endpoints": texts(2, true), "mtu": anything})
		for _, end := range link.(map[string]any)["endpoints"].([]any) {
			node, port, _ := strings.Cut(end.(string), ":")
			if _, known := nodes[node]; !known || port == "" || strings.ContainsAny(port, " \t") || len(port) > 15 {
				t.Errorf("%s: %q is not an interface of a node", at, end)
			}
		}
	}
}

// The rules can say no.
func TestTheSchemasRulesRefuse(t *testing.T) {
	rules := nodeRules()
	for key, value := range map[string]any{
		"kind": "srl", "binds": []any{}, "exec": []any{int(1)}, "cap-add": []any{"A", "A"}, "labels": map[string]any{"a": ""},
		"sysctls": map[string]any{"a": true}, "image-pull-policy": "no", "network-mode": "bridge", "restart-policy": "never", "cmd": int(5), "privileged": true,
	} {
		if rules[key](value) == nil {
			t.Errorf("%s: %v is taken", key, value)
		}
	}
}
