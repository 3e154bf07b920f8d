//test:norace
package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"go.yaml.in/yaml/v4"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/everykey"
	"github.com/pharos-lb/pharos/cluster/config/schema"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
)

// compiled generates the schema, and gives it to a validator, which also checks it against draft 7.
func compiled(t *testing.T) *jsonschema.Schema {
	t.Helper()
	m := modelOf(t, "cluster/config", "cluster/config/everykey")
	if _, err := m.page(); err != nil { // as in generate.sh: both use the same examples
		t.Fatal(err)
	}
	text, err := m.jsonSchema()
	if err != nil {
		t.Fatal(err)
	}
	parsed, err := jsonschema.UnmarshalJSON(bytes.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	c := jsonschema.NewCompiler()
	if err := c.AddResource("pharos.json", parsed); err != nil {
		t.Fatal(err)
	}
	s, err := c.Compile("pharos.json")
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// validate reads YAML as other programs do, without the reader of Pharos.
func validate(s *jsonschema.Schema, document string) error {
	var value any
	if err := yaml.Unmarshal([]byte(document), &value); err != nil {
		return err
	}
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	if value, err = jsonschema.UnmarshalJSON(bytes.NewReader(text)); err != nil {
		return err
	}
	return s.Validate(value)
}

func TestTheSchemaAcceptsTheRepositorysDocuments(t *testing.T) {
	s := compiled(t)
	// agrees reports whether Pharos accepts a document, alone or with the VIP that the manual's examples use.
	agrees := func(name, document string) bool {
		for _, whole := range []string{document, "vips: [{name: web, addresses: [198.51.100.1]}]\n" + document} {
			if c, err := config.Parse(name, []byte(whole)); err == nil && c.HasObjects() {
				for _, form := range []string{whole, string(c.Excerpt())} { // as written, and as "pharos get -o yaml" prints it
					if err := validate(s, form); err != nil {
						t.Errorf("%s: %v", name, err)
					}
				}
				return true
			}
		}
		return false
	}
	if !agrees("everykey", string(everykey.Document())) {
		t.Error("everykey is not valid")
	}
	for dir, least := range map[string]int{"cmd/pharos/docs": 10, "cmd/pharos/importer": 50, "cluster/config/testdata": 1, "cluster/fsm/testdata": 1} {
		valid := 0
		err := filepath.WalkDir(filepath.Join(root, dir), func(path string, _ fs.DirEntry, err error) error {
			if ext := filepath.Ext(path); err != nil || ext != ".yaml" && ext != ".md" {
				return err
			}
			text, err := os.ReadFile(path)
			blocks := [][]string{{1: string(text)}}
			if filepath.Ext(path) == ".md" {
				blocks = exampleBlock.FindAllStringSubmatch(string(text), -1)
			}
			for _, block := range blocks {
				if agrees(path, block[1]) {
					valid++
				}
			}
			return err
		})
		if t.Logf("%s: %d documents", dir, valid); err != nil || valid < least {
			t.Errorf("%s has %d valid documents, want at least %d: %v", dir, valid, least, err)
		}
	}
}

func TestTheSchemaAgreesWithPharos(t *testing.T) {
	s := compiled(t)
	const neighbor = "neighbors: [{name: a, address: 10.0.0.1, asn: 1, local_asn: 2, nodes: [n1], %s}]"
	const route = "vips: [{name: v, addresses: [198.51.100.1]}]\nlisteners: [{name: l, vip: v, port: 80, protocol: http, routes: [{name: r, respond: {status: 200}, %s}]}]"
	for document, valid := range map[string]bool{
		"# nothing":                                                             true,
		"pools:\nvips: []":                                                      true,
		fmt.Sprintf(neighbor, "bfd: {}"):                                        true,
		fmt.Sprintf(neighbor, "bfd: true"):                                      true,
		"steering: 'false'":                                                     true,
		"nodes: [{name: LB1, zone: a}]":                                         true,
		fmt.Sprintf(neighbor, "source: 10.0.0.2"):                               true,
		fmt.Sprintf(neighbor, "source: {n1: 10.0.0.2}"):                         true,
		fmt.Sprintf(neighbor, "ttl_security: true"):                             true,
		fmt.Sprintf(route, "host: example.com"):                                 true,
		"pools: [&a {name: a, balance: random, timeouts: }, {<<: *a, name: b}]": true,

		fmt.Sprintf(neighbor, "bfd: "):           false,
		fmt.Sprintf(neighbor, "bfd: fast"):       false,
		fmt.Sprintf(neighbor, "port: 65536"):     false,
		fmt.Sprintf(neighbor, "hold_time: 9"):    false,
		fmt.Sprintf(route, "methods: GET"):       false,
		"pool: []":                               false,
		"pools: [{name: a, sticky: true}]":       false,
		"pools: [{name: a, balance: leastconn}]": false,
		"pools: [{name: A}]":                     false,
		"pools: [{balance: random}]":             false,
		"pools: [null]":                          false,
	} {
		if _, err := config.Parse("", []byte(document)); (err == nil) != valid {
			t.Errorf("%s\nPharos says: %v", document, err)
		}
		if err := validate(s, document); (err == nil) != valid {
			t.Errorf("%s\nthe schema says: %v", document, err)
		}
	}
}

// The schema's patterns repeat what the decoder does, so this test tries each key with many values on both.
func TestEachKeyTakesWhatTheDecoderTakes(t *testing.T) {
	texts := strings.Fields(`null {} [] "" text 0 1 -1 80 301 1.2 0.5 70000 5000000000 true false "true" "False" "80" "301" "-1" "0.5"
		"0" 0s 2s .5h 1m30s 1d 1d12h 2w 512k 10MB 1.5GiB 4096B 10.0.0.1 [a] [200] ["200"] [400-499] [942100] {a:_b} {a:_} {a:_[10.0.0.1]} 10_MB
		AS65000 as1.10 "1.10" 65000.10 LB1 [LB1] [10.0.0.1] 10.0.0.1/32`)
	seen, tried := map[reflect.Type]bool{}, 0
	var visit func(record reflect.Type, s *jsonschema.Schema)
	visit = func(record reflect.Type, s *jsonschema.Schema) {
		for field := range record.Fields() {
			key := field.Tag.Get("json")
			own, f := s.Properties[key], schema.Of(record).ByKey[key]
			if len(own.Examples) == 0 {
				t.Errorf("%s has no example", own.Location)
			}
			for _, example := range own.Examples {
				if err := own.Validate(example); err != nil {
					t.Errorf("the example: %v", err)
				}
				if _, quoted := example.(string); quoted && (field.Type.Kind() == reflect.Bool || field.Type.Kind() == reflect.Uint16) {
					t.Errorf("%s: the example %q is a string", own.Location, example)
				}
			}
			if own.Default != nil {
				if err := own.Validate(*own.Default); err != nil {
					t.Errorf("the default: %v", err)
				}
			}
			if inner := field.Type; f.Nested {
				for inner.Kind() != reflect.Struct {
					inner = inner.Elem()
				}
				if items, ok := own.Items.(*jsonschema.Schema); ok {
					own = items
				}
				if !seen[inner] {
					seen[inner] = true
					visit(inner, own.AllOf[0].Ref)
				}
				continue
			}
			for _, text := range append(texts, f.Words...) {
				if !strings.Contains(field.Tag.Get("words"), text) {
					text = strings.ReplaceAll(text, "_", " ")
				}
				accepted, err := decodes(field, text), validate(own, text)
				// Numbers and words are what the schema promises to check in full.
				strict := f.Bounds != nil && number(text) != nil && field.Type != reflect.TypeFor[time.Duration]() || len(f.Words) > 0 && text == "text"
				if tried++; accepted && err != nil || strict && !accepted && err == nil {
					t.Errorf("%s.%s: %s: Pharos accepts it: %t, the schema says: %v", record.Name(), key, text, accepted, err)
				}
			}
		}
	}
	visit(reflect.TypeFor[config.Config](), compiled(t))
	if tried < 10000 {
		t.Errorf("only %d values were tried", tried)
	}
}

// decodes reports whether a record with only this field accepts a value.
func decodes(field reflect.StructField, text string) bool {
	// These tags need the rest of the document.
	tag := strings.NewReplacer(" role:", " _role:", " ref:", " _ref:").Replace(string(field.Tag))
	record := reflect.New(reflect.StructOf([]reflect.StructField{{Name: "Value", Type: field.Type, Tag: reflect.StructTag(tag)}}))
	node, errs := yamldoc.Read([]byte(field.Tag.Get("json") + ": " + text))
	c := schema.Checker{Source: schema.Decode(node, record.Interface(), config.DocumentOptions())}
	c.Record("", record.Elem())
	return len(errs)+len(c.Source.Errors)+len(c.Errors) == 0
}
