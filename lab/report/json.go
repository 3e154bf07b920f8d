package report

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// Errors about text that is not a Document of a known version wrap ErrDocument.
var ErrDocument = errors.New("not a drill report")

// JSON writes the document.
func (d Document) JSON(w io.Writer) error { return writeJSON(w, d) }

// writeJSON writes a value as JSON that people can read as well.
func writeJSON(w io.Writer, v any) error {
	out, err := json.Marshal(v)
	if err == nil {
		_, err = w.Write(append(indent(out), '\n'))
	}
	if err != nil {
		return fmt.Errorf("write the report: %w", err)
	}
	return nil
}

// Parse reads a Document. The error wraps ErrDocument.
func Parse(text []byte) (Document, error) {
	var d Document
	if err := json.Unmarshal(text, &d); err != nil {
		return Document{}, fmt.Errorf("%w: %w", ErrDocument, err)
	}
	if d.Schema != Schema {
		return Document{}, fmt.Errorf("%w: its schema is %d, but this version reads schema %d", ErrDocument, d.Schema, Schema)
	}
	if len(d.Runs) > 1 && d.Summary == nil {
		return Document{}, fmt.Errorf("%w: it has %d runs and no summary", ErrDocument, len(d.Runs))
	}
	for i, r := range d.Runs {
		if err := r.Probes.check(); err != nil {
			return Document{}, fmt.Errorf("%w: runs[%d]: %w", ErrDocument, i, err)
		}
	}
	return d, nil
}

// indent breaks valid JSON into lines. Each field of an object and each object in an array
// has its own line. An array of plain values stays on one line, since it may have thousands
// of numbers.
func indent(in []byte) []byte {
	var out bytes.Buffer
	depth := 0
	line := func() {
		out.WriteByte('\n')
		for range depth {
			out.WriteString("  ")
		}
	}
	for i := 0; i < len(in); i++ {
		switch c := in[i]; c {
		case '"':
			end := stringEnd(in, i)
			out.Write(in[i:end])
			i = end - 1
		case '{', '[':
			if end, plain := plainEnd(in, i); plain {
				out.Write(in[i:end])
				i = end - 1
				continue
			}
			out.WriteByte(c)
			depth++
			line()
		case '}', ']':
			depth--
			line()
			out.WriteByte(c)
		case ',':
			out.WriteByte(c)
			line()
		case ':':
			out.WriteString(": ")
		default:
			out.WriteByte(c)
		}
	}
	return out.Bytes()
}

// plainEnd returns the end of the array or object that begins at i, if that is an array of
// plain values, or empty.
func plainEnd(in []byte, i int) (end int, plain bool) {
	object := in[i] == '{'
	for k := i + 1; k < len(in); k++ {
		switch in[k] {
		case '"':
			k = stringEnd(in, k) - 1
		case '{', '[':
			return 0, false
		case ']', '}':
			return k + 1, !object || k == i+1
		}
	}
	return 0, false
}

// stringEnd returns the end of the string that begins at i.
func stringEnd(in []byte, i int) int {
	for k := i + 1; k < len(in); k++ {
		switch in[k] {
		case '\\':
			k++
		case '"':
			return k + 1
		}
	}
	return len(in)
}
