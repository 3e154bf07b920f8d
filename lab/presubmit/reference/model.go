package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// model has the struct types (records) of a package, and the values (words) that its string types can have.
type model struct {
	pkg      string
	records  map[string]*ast.TypeSpec
	words    map[string][]word   // The key is the name of the type.
	order    []string            // the records that Config contains; outer ones come first
	paths    map[string][]string // It has the first path of keys that leads to each record.
	document mapping             // It has an example of every key.
}

// word is a value that a key may have, with what it means.
type word struct{ text, meaning string }

// load reads the model in a directory, and a document with examples.
func load(dir string, document []byte) (m model, err error) {
	m = model{records: map[string]*ast.TypeSpec{}, words: map[string][]word{}, paths: map[string][]string{}}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return m, err
	}
	files := token.NewFileSet()
	for _, e := range entries {
		if !strings.HasSuffix(e.Name(), ".go") || strings.HasSuffix(e.Name(), "_test.go") {
			continue
		}
		f, err := parser.ParseFile(files, filepath.Join(dir, e.Name()), nil, parser.ParseComments)
		if err != nil {
			return m, err
		}
		m.pkg = f.Name.Name
		m.read(f)
	}
	if m.records["Config"] == nil {
		return m, fmt.Errorf("there is no type Config in %s", dir)
	}
	m.order = m.reachable("Config", nil, nil)
	m.document, err = readExamples(document)
	return m, err
}

// meaningOf returns the comment of a constant of a type, or "".
func (m model) meaningOf(typ ast.Expr, text string) string {
	for _, w := range m.wordsOf(typ) {
		if w.text == text {
			return w.meaning
		}
	}
	return ""
}

// wordsOf returns the constants of a type, or of the elements of a list.
func (m model) wordsOf(typ ast.Expr) []word {
	switch t := typ.(type) {
	case *ast.ArrayType:
		return m.wordsOf(t.Elt)
	case *ast.Ident:
		return m.words[t.Name]
	}
	return nil
}

func (m model) read(f *ast.File) {
	for _, d := range f.Decls {
		g, ok := d.(*ast.GenDecl)
		if !ok {
			continue
		}
		for _, s := range g.Specs {
			switch s := s.(type) {
			case *ast.TypeSpec:
				m.readType(s, g)
			case *ast.ValueSpec:
				m.readWord(s)
			}
		}
	}
}

func (m model) readType(t *ast.TypeSpec, g *ast.GenDecl) {
	if _, isStruct := t.Type.(*ast.StructType); isStruct && t.Name.IsExported() {
		if t.Doc == nil {
			t.Doc = g.Doc
		}
		m.records[t.Name.Name] = t
	}
}

// readWord records a constant of a string type as an allowed value.
func (m model) readWord(v *ast.ValueSpec) {
	of, ok := v.Type.(*ast.Ident)
	if !ok || len(v.Values) != 1 {
		return
	}
	if text, ok := v.Values[0].(*ast.BasicLit); ok && text.Kind == token.STRING {
		w := word{must(strconv.Unquote(text.Value)), marked(sentence(v.Doc.Text() + " " + v.Comment.Text()))}
		m.words[of.Name] = append(m.words[of.Name], w)
	}
}

// reachable lists a record and all records that it contains. Each appears once, and outer records come first.
func (m model) reachable(name string, path, seen []string) []string {
	if slices.Contains(seen, name) {
		return seen
	}
	m.paths[name] = path
	seen = append(seen, name)
	for _, f := range m.fields(name) {
		if inner := m.recordIn(f.Type); inner != "" && tagOf(f).Get("described") != "later" {
			seen = m.reachable(inner, append(slices.Clone(path), tagOf(f).Get("json")), seen)
		}
	}
	return seen
}

func (m model) fields(record string) []*ast.Field {
	return m.records[record].Type.(*ast.StructType).Fields.List
}

// heading returns the title of a record's section, which is the record's path in the document.
func (m model) heading(name string) string {
	if len(m.paths[name]) == 0 {
		return "Top-level keys"
	}
	return strings.Join(m.paths[name], ".")
}

// recordIn returns the name of the record in a field, also if the field is a list or a pointer. It returns "" if there is none.
func (m model) recordIn(e ast.Expr) string {
	switch t := e.(type) {
	case *ast.StarExpr:
		return m.recordIn(t.X)
	case *ast.ArrayType:
		return m.recordIn(t.Elt)
	case *ast.Ident:
		if m.records[t.Name] != nil {
			return t.Name
		}
	}
	return ""
}

func tagOf(f *ast.Field) reflect.StructTag {
	return reflect.StructTag(must(strconv.Unquote(f.Tag.Value)))
}

func must(s string, err error) string {
	if err != nil {
		panic(err) // The compiler has accepted this text, so this cannot happen.
	}
	return s
}
