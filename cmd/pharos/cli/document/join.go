package document

import (
	"bytes"
	"reflect"
	"slices"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/schema"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
)

// section is a top-level key, as the first file that has it writes it. The value of a list has the elements of all files.
type section struct {
	yamldoc.Pair
	file *File
}

// origin is the place of an element of a top-level list.
type origin struct {
	file  *File
	index int // in that file's list
}

// join concatenates the lists of the files. It reports what is defined twice. The node finds all other errors.
func (d *Document) join(errs *diag.FieldErrors) (sections []section) {
	type place struct {
		file *File
		line int
	}
	first := map[[2]string]place{} // by key and name
	d.origins = map[string][]origin{}
	for _, f := range d.Files {
		own := map[string]int{}
		for _, p := range f.root.Pairs {
			if line, twice := own[p.Key]; twice {
				errs.Add(f.errorAt(p.At, diag.Join("", p.Key), "duplicate key; it is already set in line %d", line))
				continue
			}
			own[p.Key] = p.At.Line
			field := schema.Of(reflect.TypeFor[config.Config]()).ByKey[p.Key]
			at := slices.IndexFunc(sections, func(s section) bool { return s.Key == p.Key })
			switch {
			case field == nil:
				errs.Add(f.unknown(p))
				continue
			case field.Typ.Kind() != reflect.Slice && at >= 0:
				errs.Add(f.errorAt(p.At, p.Key, "is also set in %s:%d: keep it in one file", sections[at].file.name(), sections[at].At.Line))
				continue
			case field.Typ.Kind() != reflect.Slice:
				sections = append(sections, section{p, f})
				continue
			case p.Value.Kind != yamldoc.List && p.Value.Kind != yamldoc.Null:
				errs.Add(f.errorAt(p.Value.At, p.Key, "is %s, must be a list", p.Value.Kind))
				continue
			case len(p.Value.Items) == 0:
				continue
			case at < 0:
				p.Value.Items = slices.Clip(p.Value.Items) // Aliases share their lists, so append must copy this one.
				sections = append(sections, section{p, f})
			default:
				sections[at].Value.Items = append(sections[at].Value.Items, p.Value.Items...)
			}
			for i, name := range p.Value.Names() {
				item := p.Value.Items[i]
				d.origins[p.Key] = append(d.origins[p.Key], origin{f, i})
				if name == "" || p.Key == "listeners" && extends(item) {
					continue
				}
				if other, known := first[[2]string{p.Key, name}]; !known {
					first[[2]string{p.Key, name}] = place{f, item.At.Line}
				} else {
					errs.Add(f.errorAt(item.At, diag.Element(p.Key, i), "%s is also defined in %s:%d: rename or remove one of them", diag.Quote(name), other.file.name(), other.line))
				}
			}
		}
	}
	return sections
}

// unknown returns the decoder's error for an unknown top-level key, which says what was probably meant.
func (f *File) unknown(p yamldoc.Pair) diag.FieldError {
	e := schema.Decode(yamldoc.Node{Kind: yamldoc.Mapping, Pairs: []yamldoc.Pair{p}}, new(config.Config), config.DocumentOptions()).Errors[0]
	e.File = f.name()
	return e
}

// extends reports whether an entry only adds to a shared listener. Several files may do that.
func extends(listener yamldoc.Node) bool {
	return !slices.ContainsFunc(listener.Pairs, func(p yamldoc.Pair) bool { return p.Key == "vip" || p.Key == "port" || p.Key == "protocol" })
}

// mark says where a key or value of the written document comes from.
type mark struct {
	written, source yamldoc.Position
	file            *File
	indexes         []int // those in its path within the file
}

// writer writes nodes in flow style, and marks each. It writes only ASCII, so a column is a byte. The writer of
// yamldoc would turn a key without a value into another document, and has no positions.
type writer struct {
	text        []byte
	line, start int   // the present line, and its offset in text
	indexes     []int // of the present node
	marks       []mark
}

func (d *Document) write(sections []section) {
	w := writer{text: d.header()}
	w.line, w.start = 1+bytes.Count(w.text, []byte("\n")), len(w.text)
	for _, s := range sections {
		w.indexes = nil
		w.key(s.file, s.Pair)
		if origins := d.origins[s.Key]; origins == nil {
			w.node(s.file, s.Value)
		} else {
			for i, item := range s.Value.Items {
				w.newline()
				w.indexes = []int{origins[i].index}
				w.mark(origins[i].file, item.At)
				w.text = append(w.text, "- "...)
				w.node(origins[i].file, item)
			}
		}
		w.newline()
	}
	// The warning about a file that may have been cut short looks at the last byte.
	if slices.ContainsFunc(d.Files, func(f *File) bool {
		return len(f.Text) > 0 && !bytes.HasSuffix(yamldoc.PlainText(f.Text), []byte("\n"))
	}) {
		w.text = bytes.TrimSuffix(w.text, []byte("\n"))
	}
	d.Text, d.marks = w.text, w.marks
}

func (w *writer) newline() {
	w.text = append(w.text, '\n')
	w.line, w.start = w.line+1, len(w.text)
}

func (w *writer) mark(f *File, at yamldoc.Position) {
	w.marks = append(w.marks, mark{yamldoc.Position{Line: w.line, Column: len(w.text) - w.start + 1}, at, f, w.indexes})
}

func (w *writer) key(f *File, p yamldoc.Pair) {
	w.mark(f, p.At)
	w.text = append(append(w.text, yamldoc.FormatText(p.Key)...), ": "...)
}

func (w *writer) node(f *File, n yamldoc.Node) {
	w.mark(f, n.At)
	switch n.Kind {
	case yamldoc.Mapping:
		w.text = append(w.text, '{')
		for i, p := range n.Pairs {
			w.comma(i)
			w.key(f, p)
			w.node(f, p.Value)
		}
		w.text = append(w.text, '}')
	case yamldoc.List:
		w.text = append(w.text, '[')
		outer := slices.Clip(w.indexes)
		for i, item := range n.Items {
			w.indexes = append(outer, i)
			if w.comma(i); item.Kind == yamldoc.Null {
				item.Text = "null"
			}
			w.node(f, item)
		}
		w.text, w.indexes = append(w.text, ']'), outer
	case yamldoc.Text:
		w.text = append(w.text, yamldoc.FormatText(n.Text)...)
	default:
		w.text = append(w.text, n.Text...)
	}
}

func (w *writer) comma(index int) {
	if index > 0 {
		w.text = append(w.text, ", "...)
	}
}
