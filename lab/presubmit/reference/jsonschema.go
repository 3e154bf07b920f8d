package main

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"go/ast"
	"reflect"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"
)

// The texts that the decoder accepts in place of other types. Editors read them as ECMAScript expressions.
const (
	durationPattern = `^[-+]?(0|(([0-9]+\.?[0-9]*|\.[0-9]+)(ns|us|µs|μs|ms|s|m|h|d|w))+)$`
	integerPattern  = `^-?[0-9]+$`
	sizePattern     = `^[0-9]+(\.[0-9]+)? ?([kKmMgGtT][iI]?)?[bB]?$`
	fractionPattern = `^-?[0-9]+(\.[0-9]+)?$`
	booleanPattern  = `^(true|True|TRUE|false|False|FALSE)$`
	statusPattern   = `^[2-5][0-9][0-9](-[2-5][0-9][0-9])?$`
	namePattern     = `^[a-z0-9][a-z0-9_.-]{0,62}$`
	nodePattern     = `^[A-Za-z0-9][A-Za-z0-9_.-]{0,62}$`
	asnPattern      = `^([Aa][Ss] ?)?[0-9]+(\.[0-9]+)?$`
)

// rule is a JSON Schema of draft 7, which editors support best.
type rule struct {
	Dialect          string   `json:"$schema,omitzero"`
	Ref              string   `json:"$ref,omitzero"`
	Title            string   `json:"title,omitzero"`
	Description      string   `json:"description,omitzero"`
	Type             []string `json:"type,omitzero"`
	Default          any      `json:"default,omitzero"`
	Examples         []any    `json:"examples,omitzero"`
	Enum             []any    `json:"enum,omitzero"`
	EnumDescriptions []string `json:"enumDescriptions,omitzero"` // an extension of VS Code and yaml-language-server
	Minimum          *float64 `json:"minimum,omitzero"`
	ExclusiveMinimum *float64 `json:"exclusiveMinimum,omitzero"`
	Maximum          *float64 `json:"maximum,omitzero"`
	Pattern          string   `json:"pattern,omitzero"`
	PatternError     string   `json:"patternErrorMessage,omitzero"` // likewise
	MaxLength        int      `json:"maxLength,omitzero"`
	MinItems         int      `json:"minItems,omitzero"`
	MaxItems         int      `json:"maxItems,omitzero"`
	MaxProperties    int      `json:"maxProperties,omitzero"`
	Items            *rule    `json:"items,omitzero"`
	AllOf            []rule   `json:"allOf,omitzero"`
	AnyOf            []rule   `json:"anyOf,omitzero"`
	Required         []string `json:"required,omitzero"`
	Others           any      `json:"additionalProperties,omitzero"`
	ByPattern        mapping  `json:"patternProperties,omitzero"`
	Properties       mapping  `json:"properties,omitzero"`
	Definitions      mapping  `json:"definitions,omitzero"`
}

// MarshalJSONTo keeps the order of the keys.
func (m mapping) MarshalJSONTo(out *jsontext.Encoder) error {
	if err := out.WriteToken(jsontext.BeginObject); err != nil {
		return err
	}
	for _, item := range m {
		if err := out.WriteToken(jsontext.String(item.Key)); err != nil {
			return err
		}
		if err := json.MarshalEncode(out, item.Value); err != nil {
			return err
		}
	}
	return out.WriteToken(jsontext.EndObject)
}

// jsonSchema returns the JSON Schema of the model. It has the rules for single values, and must never be stricter than
// the decoder: an editor that marks a valid document is worse than one that misses an error.
func (m model) jsonSchema() ([]byte, error) {
	root := m.recordRule("Config")
	root.Dialect, root.Title = "http://json-schema.org/draft-07/schema#", "Pharos configuration"
	root.Description = "The document for `pharos apply -f`. `pharos check` also checks references and rules that involve several keys."
	root.Type = []string{"object", "null"}
	root.ByPattern = mapping{{"^x-", true}} // Such keys have anchors, or the version of a document in JSON.
	for _, record := range m.order[1:] {
		root.Definitions = append(root.Definitions, item{m.heading(record), m.recordRule(record)})
	}
	text, err := json.Marshal(root, jsontext.WithIndent("\t"))
	return append(text, '\n'), err
}

// recordRule has no type, since it depends on the key whether a record may be null. It has no description either:
// editors would show that instead of the key's.
func (m model) recordRule(record string) rule {
	r := rule{Others: false, Properties: mapping{}}
	for _, f := range m.fields(record) {
		tag := tagOf(f)
		key, own := tag.Get("json"), m.keyRule(record, f)
		r.Properties = append(r.Properties, item{key, own})
		if alias := tag.Get("alias"); alias != "" {
			one := *own.Items
			one.Description, one.Examples = "Short for `"+key+"` with one value.", own.Examples[0].([]any)[:1]
			r.Properties = append(r.Properties, item{alias, one})
		}
		if tag.Get("required") == "true" {
			r.Required = append(r.Required, key)
		}
	}
	return r
}

func (m model) keyRule(record string, f *ast.Field) rule {
	tag := tagOf(f)
	r := m.valueRule(f.Type, tag)
	// A key without a value counts as absent, unless its mere presence turns a feature on.
	if _, pointer := f.Type.(*ast.StarExpr); tag.Get("required") != "true" && !(pointer && m.recordIn(f.Type) != "") {
		r.Type = append(r.Type, "null")
		if r.Enum != nil {
			r.Enum = append(r.Enum, nil)
		}
	}
	// Editors show only the description, so it repeats the limits and the default.
	k := m.describe(f)
	r.Description = k.meaning + "\n\nValue: " + k.values + "."
	switch k.absent {
	case "":
	case "required":
		r.Description += "\n\nRequired."
	default:
		r.Description += "\n\nDefault: " + k.absent + "."
	}
	if text := tag.Get("default"); text != "" {
		r.Default = text
		if r.Type[0] != "string" {
			r.Default = jsontext.Value(text)
		}
	}
	if example := m.exampleValue(record, f); example != nil {
		r.Examples = []any{asJSON(example)}
	}
	return r
}

func (m model) valueRule(e ast.Expr, tag reflect.StructTag) rule {
	most, _ := strconv.Atoi(tag.Get("max"))
	switch t := e.(type) {
	case *ast.StarExpr:
		return m.valueRule(t.X, tag)
	case *ast.ArrayType:
		if kind(t) == "base64" {
			return rule{Type: []string{"string"}}
		}
		r := rule{Type: []string{"array"}, Items: new(m.valueRule(t.Elt, tag)), MaxItems: most}
		r.Items.MaxLength = 0 // The tag max is about the list.
		if tag.Get("least") != "" {
			r.MinItems = 1
		}
		return r
	case *ast.MapType:
		each := m.valueRule(t.Value, tag)
		each.MaxLength = 0
		if _, list := t.Value.(*ast.ArrayType); list {
			each.Type = append(each.Type, "null")
		}
		r := rule{Type: []string{"object"}, Others: each, MaxProperties: most}
		if tag.Get("single") != "" {
			r.Type = append(r.Type, each.Type...)
		}
		return r
	}
	if record := m.recordIn(e); record != "" {
		// Draft 7 ignores all keywords next to $ref.
		r := rule{Type: []string{"object"}, AllOf: []rule{{Ref: "#/definitions/" + m.heading(record)}}}
		if tag.Get("switch") != "" {
			r.Type = append(r.Type, "boolean", "string")
			r.Pattern, r.PatternError = booleanPattern, "Must be a mapping, true or false."
		}
		return r
	}
	r := scalarRule(e, tag)
	if r.Type[0] == "string" {
		r.MaxLength = most
	}
	m.enumerate(&r, e, tag)
	return r
}

func scalarRule(e ast.Expr, tag reflect.StructTag) rule {
	switch kind(e) {
	case "duration":
		return rule{Type: []string{"string"}, Pattern: durationPattern, PatternError: "Must be a duration such as 500ms, 2s or 1d."}
	case "true or false":
		return rule{Type: []string{"boolean", "string"}, Pattern: booleanPattern, PatternError: "Must be true or false."}
	case "number":
		return numberRule(e, tag)
	}
	switch format := tag.Get("format"); {
	case format == "name" && tag.Get("notation") == "node":
		return rule{Type: []string{"string"}, Pattern: nodePattern, PatternError: "Must be the name of a node."}
	case format == "name":
		return rule{Type: []string{"string"}, Pattern: namePattern, PatternError: "Must have 1 to 63 of a-z, 0-9, _, . and -, and start with a letter or digit."}
	case format == "waf_rule":
		return rule{Type: []string{"string", "integer"}}
	}
	return rule{Type: []string{"string"}}
}

func numberRule(e ast.Expr, tag reflect.StructTag) rule {
	r := rule{Type: []string{"integer", "string"}, Pattern: integerPattern, PatternError: "Must be a whole number."}
	switch {
	case e.(*ast.Ident).Name == "float64":
		r.Type[0], r.Pattern, r.PatternError = "number", fractionPattern, "Must be a number."
	case tag.Get("unit") != "":
		r.Pattern, r.PatternError = integerPattern+"|"+sizePattern, "Must be a size such as 4096, 512KiB or 10MB."
	case tag.Get("statuses") != "":
		r.Pattern, r.PatternError = statusPattern, `Must be a status, or a range such as "200-299".`
		r.Minimum, r.Maximum = new(200.0), new(599.0)
	case tag.Get("notation") == "asn":
		r.Type[0], r.Pattern, r.PatternError = "number", asnPattern, "Must be an AS number such as 65000, AS65000 or 1.10."
	case tag.Get("truth") != "":
		r.Type, r.Pattern = append(r.Type, "boolean"), integerPattern+"|"+booleanPattern
	}
	if word := tag.Get("named"); word != "" {
		r.Pattern += "|^" + word + "$"
		r.PatternError = strings.TrimSuffix(r.PatternError, ".") + ", or " + word + "."
	}
	low, high, bounded := strings.Cut(tag.Get("range"), "..")
	if tag.Get("notation") == "asn" {
		low = "(0" // Other programs read the asdot 0.5 as a fraction.
	}
	if !bounded {
		return r
	}
	within := &r
	if off := tag.Get("off"); off != "" {
		r.AnyOf = []rule{{}, {Enum: []any{jsontext.Value(off)}}}
		within = &r.AnyOf[0]
	}
	within.Maximum = number(high)
	if low, open := strings.CutPrefix(low, "("); open {
		within.ExclusiveMinimum = number(low)
	} else {
		within.Minimum = number(low)
	}
	return r
}

// enumerate limits a rule to the words of its field. A word that looks like a number may have quotes or not.
func (m model) enumerate(r *rule, e ast.Expr, tag reflect.StructTag) {
	var respelled []any
	for _, text := range strings.Fields(tag.Get("words")) {
		var value, other any = text, jsontext.Value(text)
		if r.Type[0] != "string" {
			value, other = other, value
		}
		r.Enum, r.EnumDescriptions = append(r.Enum, value), append(r.EnumDescriptions, m.meaningOf(e, text))
		if number(text) != nil {
			respelled = append(respelled, other)
		}
	}
	if len(respelled) > 0 && r.Type[0] == "string" {
		r.Type = append(r.Type, "number")
	}
	r.Enum = append(r.Enum, respelled...)
	if strings.Join(r.EnumDescriptions, "") == "" {
		r.EnumDescriptions = nil
	}
}

// number returns nil if a text is not a number.
func number(text string) *float64 {
	v, err := strconv.ParseFloat(text, 64)
	if err != nil {
		return nil
	}
	return &v
}

// asJSON gives the scalars of an example their types.
func asJSON(v any) any {
	switch v := v.(type) {
	case mapping:
		all := mapping{}
		for _, one := range v {
			all = append(all, item{one.Key, asJSON(one.Value)})
		}
		return all
	case []any:
		all := []any{}
		for _, element := range v {
			all = append(all, asJSON(element))
		}
		return all
	}
	n := v.(*yaml.Node)
	if n.Tag == "!!int" || n.Tag == "!!float" || n.Tag == "!!bool" {
		return jsontext.Value(n.Value)
	}
	return n.Value
}
