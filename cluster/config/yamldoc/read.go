package yamldoc

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/textfile"
	"go.yaml.in/yaml/v4"
	"go.yaml.in/yaml/v4/plugin/loaderlimits"
)

// PlainText returns a document as it is read: in UTF-8, and with Unix line endings (YAML 1.2.2 5.2 and 5.4).
func PlainText(doc []byte) []byte {
	text := textfile.Decode(doc)
	if bytes.IndexByte(text, '\r') < 0 {
		return text
	}
	return bytes.ReplaceAll(bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")), []byte("\r"), []byte("\n"))
}

// Read reads one YAML document, and replaces its aliases by their values. The root is null if the document
// is empty. It refuses the parts of YAML that a configuration does not need, such as tags or a second document.
// Top keys that begin with x- are left out: they are for the author's own use, such as values with anchors.
func Read(doc []byte) (Node, diag.FieldErrors) { return new(Budget).read(doc) }

// ReadPart is like [Read] for one of several files that together are a document. The caller limits the sum of their bytes.
func (b *Budget) ReadPart(doc []byte) (Node, diag.FieldErrors) {
	root, errs := b.read(doc)
	b.marks += Marks(PlainText(doc))
	return root, errs
}

func (b *Budget) read(doc []byte) (Node, diag.FieldErrors) {
	if len(doc) > MaxDocument {
		return Node{}, errorAt(Position{1, 1}, "the document has %d bytes, at most %d are read", len(doc), MaxDocument)
	}
	text := PlainText(doc)
	if errs := refuseMarks(text, b.marks); errs != nil {
		b.exhausted = true
		return Node{}, errs
	}
	if bytes.IndexByte(text, 0x7f) >= 0 { // The library allows it in some places.
		return Node{}, badCharacter(text)
	}
	text, masked := mask(text)
	tree, errs := load(text)
	if tree == nil {
		return Node{}, errs
	}
	c := composer{Budget: b, source: text, anchors: map[*yaml.Node]anchored{}, masked: masked}
	before := b.added
	root, _ := c.node(tree, 1)
	root.Pairs = slices.DeleteFunc(root.Pairs, func(p Pair) bool { return strings.HasPrefix(p.Key, "x-") })
	root.Aliased = b.added > before
	return root, c.errs
}

// load returns the library's tree of the only document that has any content, or nil.
func load(text []byte) (only *yaml.Node, errs diag.FieldErrors) {
	// The library reads the input of API clients. If it panics, the input is refused and the node continues.
	defer func() {
		if r := recover(); r != nil {
			only, errs = nil, errorAt(Position{1, 1}, "cannot be read as YAML: the parser failed: %v", r)
		}
	}()
	// The library counts block and flow levels separately, and the composer adds them up. The root is usually a block.
	tooDeep := loaderlimits.DepthFunc(func(depth int, in *yaml.DepthContext) error {
		if depth > maxDepth || depth == maxDepth && in.Kind == yaml.DepthKindFlow {
			return errTooDeep
		}
		return nil
	})
	loader, err := yaml.NewLoader(bytes.NewReader(text), yaml.WithPlugin(loaderlimits.New(tooDeep)))
	for err == nil {
		var document yaml.Node
		if err = loader.Load(&document); err != nil || isOmitted(document.Content[0]) {
			continue
		}
		if only != nil {
			return nil, errorAt(positionOf(document.Content[0]), "a second document begins here: put everything into one document")
		}
		only = document.Content[0]
	}
	if !errors.Is(err, io.EOF) {
		return nil, syntaxError(text, err)
	}
	return only, nil
}

var errTooDeep = fmt.Errorf("is nested more than %d levels deep", maxDepth)

// syntaxError converts an error of the library, and adds advice for common mistakes.
func syntaxError(text []byte, err error) diag.FieldErrors {
	e, ok := errors.AsType[*yaml.LoadError](err)
	if !ok {
		return errorAt(Position{1, 1}, "is not YAML: %v", err)
	}
	at := Position{max(e.Mark.Line, 1), max(e.Mark.Column, 1)}
	begin := Position{max(e.ContextMark.Line, 1), max(e.ContextMark.Column, 1)}
	switch {
	case e.Stage == yaml.ReaderStage:
		return badCharacter(text)
	case e.Message == errTooDeep.Error():
		return errorAt(at, "%v", errTooDeep)
	case e.Stage == yaml.ComposerStage && strings.HasPrefix(e.Message, "unknown anchor '"):
		return unknownAnchor(at, strings.TrimSuffix(strings.TrimPrefix(e.Message, "unknown anchor '"), "' referenced"))
	case textAt(text, Position{at.Line, 1}, 1) == "%":
		return errorAt(at, "directives (%%) are not supported: remove this line")
	case e.ContextMsg == "while scanning an alias":
		return errorAt(begin, "text that begins with * needs quotes")
	case e.ContextMsg == "while scanning an anchor":
		return errorAt(begin, "text that begins with & needs quotes")
	case e.ContextMsg == "while scanning a quoted scalar" && strings.HasPrefix(e.Message, "found unexpected"):
		return errorAt(begin, "is not YAML: could not find the closing quote")
	case strings.Contains(e.Message, "escape"), strings.Contains(e.Message, "hex"):
		return errorAt(at, `is not YAML: %s: in double quotes, \x, \u and \U need 2, 4 and 8 hexadecimal digits of a character; for a backslash, write \\ or use single quotes`, e.Message)
	case strings.HasPrefix(e.Message, "did not find expected ','") && strings.ContainsAny(textAt(text, at, 1), "[{"):
		return errorAt(at, "a comma before this is missing")
	case e.Message == "did not find expected node content" && textAt(text, at, 1) == ",":
		return errorAt(at, "the value before this comma is missing")
	case e.ContextMsg == "while scanning a simple key":
		return errorAt(begin, "is not YAML: %s", e.Message)
	case e.ContextMark.Line > 0 && begin.Line != at.Line:
		return errorAt(at, "is not YAML: %s %s that begins in line %d", e.Message, e.ContextMsg, begin.Line)
	}
	return errorAt(at, "is not YAML: %s", e.Message)
}

// badCharacter finds the first byte that YAML allows in no document (YAML 1.2.2 5.1). The library gives no line for it.
func badCharacter(text []byte) diag.FieldErrors {
	for i, r := range string(text) {
		switch {
		case r == utf8.RuneError && !bytes.HasPrefix(text[i:], []byte("\uFFFD")):
			return errorAt(positionAt(text, i), "is not UTF-8 text: save the file as UTF-8")
		case r < ' ' && r != '\n' && r != '\t', r == 0x7f:
			return errorAt(positionAt(text, i), "control character U+%04X is not allowed", r)
		}
	}
	return errorAt(Position{1, 1}, "is not UTF-8 text: save the file as UTF-8")
}

func unknownAnchor(at Position, name string) diag.FieldErrors {
	return errorAt(at, "there is no anchor &%s above this: if text is meant, put it in quotes: %s", diag.Shorten(name), diag.Quote("*"+name))
}

func errorAt(at Position, format string, args ...any) diag.FieldErrors {
	return diag.FieldErrors{{Line: at.Line, Column: at.Column, Message: fmt.Sprintf(format, args...)}}
}

// positionAt returns the position of the byte with an offset.
func positionAt(text []byte, offset int) Position {
	begin := bytes.LastIndexByte(text[:offset], '\n') + 1
	return Position{1 + bytes.Count(text[:begin], []byte("\n")), 1 + utf8.RuneCount(text[begin:offset])}
}

// textAt returns at most n characters of a line, from a position on.
func textAt(text []byte, at Position, n int) string {
	for range at.Line - 1 {
		_, text, _ = bytes.Cut(text, []byte("\n"))
	}
	skip := func(text []byte, characters int) []byte {
		for ; characters > 0 && len(text) > 0; characters-- {
			_, size := utf8.DecodeRune(text)
			text = text[size:]
		}
		return text
	}
	text = skip(text, at.Column-1)
	return string(text[:len(text)-len(skip(text, n))])
}
