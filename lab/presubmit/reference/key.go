package main

import (
	"go/ast"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// key is what the reference and the JSON Schema say about a field.
type key struct {
	meaning string // whole sentences
	values  string
	absent  string // the default, "required", or "" if the feature is off
}

func (m model) describe(f *ast.Field) key {
	tag := tagOf(f)
	text, absent := withoutDefault(strings.TrimSpace(withoutName(f.Names[0].Name, sentence(f.Doc.Text())) + " " + sentence(f.Comment.Text())))
	if own := fallback(f.Type, tag); own != "" {
		absent = own
	}
	if text != "" {
		text = strings.TrimSuffix(upper(text), ".") + "."
	}
	return key{marked(text), m.takes(f.Type, tag), marked(absent)}
}

// about returns the comment of a record, with its paragraphs.
func about(record *ast.TypeSpec) string {
	paragraphs := strings.Split(record.Doc.Text(), "\n\n")
	for i, p := range paragraphs {
		paragraphs[i] = sentence(p)
	}
	return marked(upper(withoutName(record.Name.Name, strings.Join(paragraphs, "\n\n"))))
}

// code matches what is in backquotes already, a variable, or a name with an underscore.
var code = regexp.MustCompile("`[^`]*`" + `|\$\{[^}]*\}|\b[a-z][a-z0-9.]*_[a-z0-9_.]*[a-z0-9]\b`)

// marked puts backquotes around variables and keys, so that comments need them only for keys that are also English words.
func marked(text string) string {
	return code.ReplaceAllStringFunc(text, func(s string) string { return "`" + strings.Trim(s, "`") + "`" })
}

// withoutName removes the name with which a doc comment starts, since the key stands before the text.
func withoutName(name, text string) string {
	for _, verb := range []string{" is ", " are ", " "} {
		if rest, ok := strings.CutPrefix(text, name+verb); ok {
			return rest
		}
	}
	return text
}

// takes describes the allowed values of a field.
func (m model) takes(e ast.Expr, tag reflect.StructTag) string {
	var parts []string
	add := func(before, value, after string) {
		if value != "" {
			parts = append(parts, before+value+after)
		}
	}
	typ, words, unit := kind(e), strings.Join(strings.Fields(tag.Get("words")), ", "), " entries"
	switch {
	case typ == "list" && words != "":
		add("list of ", words, "")
	case words != "":
		add("", words, "")
	case typ == "list" && tag.Get("ref") != "":
		add("list of names from `", tag.Get("ref"), "`")
	case tag.Get("ref") != "":
		add("name from `", tag.Get("ref"), "`")
	case typ == "list" && m.recordIn(e) == "":
		add("list of ", plural(kind(e.(*ast.ArrayType).Elt), tag), "")
	case typ != "list" && m.recordIn(e) != "":
		add("", "mapping", "")
	case tag.Get("notation") == "asn":
		add("", "AS number, such as 65000, AS65000 or 1.10", "")
	case tag.Get("format") == "name":
		add("", "name", "")
	case tag.Get("format") == "regexp" && typ == "string":
		add("", "regular expression", "")
	case tag.Get("unit") != "":
		add("size in ", tag.Get("unit"), "")
	default:
		add("", typ, "")
	}
	if low, high, ok := strings.Cut(tag.Get("range"), ".."); ok {
		if exclusive, open := strings.CutPrefix(low, "("); open {
			add("above ", exclusive, ", up to "+high)
		} else if tag.Get("unit") == "bytes" {
			add("", inBinaryUnits(low), " to "+inBinaryUnits(high))
		} else {
			add("", low, " to "+high)
		}
	}
	add("or ", tag.Get("named"), "")
	add("", tag.Get("off"), " turns it off")
	add("true means ", tag.Get("truth"), "")
	add("or ", map[string]string{"absent": "true or false", "enabled": "true or false", "refused": "true"}[tag.Get("switch")], "")
	if tag.Get("single") != "" {
		parts = append(parts, "or a single value")
	}
	if typ != "list" && typ != "mapping" {
		unit = " bytes"
	}
	add("at most ", tag.Get("max"), unit)
	add("for ", strings.Join(strings.Fields(tag.Get("for")), ", "), " listeners")
	return strings.Join(parts, "; ")
}

// inBinaryUnits writes a number of bytes in the largest unit that keeps it whole.
func inBinaryUnits(bytes string) string {
	n, unit := int64(*number(bytes)), ""
	for _, larger := range []string{"KiB", "MiB", "GiB", "TiB"} {
		if n == 0 || n%1024 != 0 {
			break
		}
		n, unit = n/1024, larger
	}
	return strconv.FormatInt(n, 10) + unit
}

// plural names the elements of a list.
func plural(kind string, tag reflect.StructTag) string {
	switch {
	case tag.Get("statuses") != "":
		return "statuses or ranges"
	case tag.Get("format") == "name":
		return "names"
	case kind == "address or name":
		return "addresses or names"
	case strings.HasSuffix(kind, "s"):
		return kind + "es"
	}
	return kind + "s"
}

// kind is the word for a type.
func kind(e ast.Expr) string {
	switch t := e.(type) {
	case *ast.StarExpr:
		return kind(t.X)
	case *ast.ArrayType:
		if id, ok := t.Elt.(*ast.Ident); ok && id.Name == "byte" {
			return "base64"
		}
		return "list"
	case *ast.MapType:
		return "mapping"
	case *ast.SelectorExpr:
		switch t.Sel.Name {
		case "Duration":
			return "duration"
		case "Addr":
			return "IP address"
		case "Prefix":
			return "CIDR network"
		}
	case *ast.Ident:
		switch t.Name {
		case "bool":
			return "true or false"
		case "int", "int64", "uint16", "uint32", "float64":
			return "number"
		case "Secret":
			return "secret"
		case "Endpoint":
			return "address or name"
		}
	}
	return "string"
}

// said matches the part of a comment that names the default: a sentence that starts with "Default:" or "Absent:", or
// the same in lower case at the start of a phrase or after a semicolon.
var said = regexp.MustCompile(`(?:^|[;.] )(?:[Dd]efault:? |[Aa]bsent: )((?:[^.;]|\.\S)+)[.;]?`)

// withoutDefault removes the default from a comment, since the table has a separate column for it.
func withoutDefault(text string) (rest, absent string) {
	m := said.FindStringSubmatchIndex(text)
	if m == nil {
		return text, ""
	}
	before, after := text[:m[0]], upper(strings.TrimSpace(text[m[1]:]))
	if before != "" {
		before += ". "
	}
	return strings.TrimSpace(before + after), text[m[2]:m[3]]
}

// sentence makes one line of a comment.
func sentence(doc string) string { return strings.Join(strings.Fields(doc), " ") }

func upper(s string) string {
	r, n := utf8.DecodeRuneInString(s)
	if n == 0 {
		return s
	}
	// Keys, and words such as gRPC, stay as they are written.
	if word, _, _ := strings.Cut(s, " "); strings.ContainsFunc(word[n:], unicode.IsUpper) || strings.Contains(word, "_") {
		return s
	}
	return string(unicode.ToUpper(r)) + s[n:]
}

func fallback(e ast.Expr, tag reflect.StructTag) string {
	switch {
	case tag.Get("required") != "true" && tag.Get("default") == "" && kind(e) == "true or false":
		if _, pointer := e.(*ast.StarExpr); !pointer {
			return "`false`"
		}
	case tag.Get("required") == "true":
		return "required"
	case tag.Get("default") != "" && tag.Get("unit") == "bytes":
		return "`" + inBinaryUnits(tag.Get("default")) + "`"
	case tag.Get("default") != "":
		return "`" + tag.Get("default") + "`"
	}
	return ""
}
