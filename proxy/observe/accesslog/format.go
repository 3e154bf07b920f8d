package accesslog

import "slices"

// Format is a way to write records as lines. A nil Format writes JSON with the usual fields, as
// [Append] does. Make others with [Object] or [Template].
type Format struct {
	// Omits has the personal data that the lines leave out, so that the recent requests do not have it either.
	Omits Personal

	fields []field // A JSON line has these fields.
	text   []Piece // Any other line consists of these pieces.
}

// field is a field of a line of JSON.
type field struct {
	key  string // with quotes and colon
	text []Piece
}

// Field is a field of a line of JSON. Its name needs no escaping.
type Field struct {
	Name string
	Text []Piece
}

// Object returns a Format that writes JSON with some fields. A field without a value is left out.
func Object(fields []Field) *Format {
	f := &Format{}
	for _, one := range fields {
		f.fields = append(f.fields, field{key: `"` + one.Name + `":`, text: one.Text})
	}
	return f
}

// Template returns a Format that writes lines as a text has them. If there is no value for one of its
// variables, the line has a hyphen there.
func Template(text []Piece) *Format { return &Format{text: text} }

// json reports whether lines are JSON.
func (f *Format) json() bool { return f == nil || f.text == nil }

// Append appends the record as a line.
func (f *Format) Append(dst []byte, r *Record) []byte {
	switch {
	case f == nil:
		return Append(dst, r)
	case f.text != nil:
		return f.appendText(dst, r)
	}
	dst = append(dst, '{')
	first := len(dst)
	for i := range f.fields {
		at := len(dst)
		if at > first {
			dst = append(dst, ',')
		}
		dst = append(dst, f.fields[i].key...)
		value := len(dst)
		if dst = r.appendJSON(dst, f.fields[i].text); len(dst) == value {
			dst = dst[:at]
		}
	}
	return append(dst, '}', '\n')
}

// appendJSON appends the value of a field, or nothing if it is empty.
func (r *Record) appendJSON(dst []byte, text []Piece) []byte {
	if len(text) == 1 {
		switch v := text[0].Value; {
		case v == Fields:
			if len(r.Fields) == 0 {
				return dst
			}
			return appendFields(dst, r.Fields)
		case v.plain():
			return r.append(dst, &text[0])
		case v.safe():
			at := len(dst)
			dst = append(dst, '"')
			if dst = r.append(dst, &text[0]); len(dst) == at+1 {
				return dst[:at]
			}
			return append(dst, '"')
		case v == Target:
			return appendText(dst, "", r.Target)
		case v == Agent:
			return appendText(dst, "", r.Agent)
		}
	}
	at := len(dst)
	for i := range text {
		dst = r.append(dst, &text[i])
	}
	return moveDown(appendText(dst, "", dst[at:]), at, len(dst))
}

// appendText appends the record as the template has it.
func (f *Format) appendText(dst []byte, r *Record) []byte {
	for i := range f.text {
		p := &f.text[i]
		at := len(dst)
		dst = r.append(dst, p)
		switch {
		case p.Value == Literal:
		case len(dst) > at:
			if end := len(dst); slices.ContainsFunc(dst[at:], special) {
				dst = moveDown(appendHex(dst, dst[at:]), at, end)
			}
		case p.Value == Status && r.Why == clientGone:
			dst = append(dst, "499"...) // as nginx has it
		case p.Value == Status:
			dst = append(dst, "000"...)
		default:
			dst = append(dst, '-')
		}
	}
	return append(dst, '\n')
}

// clientGone is the reason of requests whose client has left.
const clientGone = "client-gone"

// moveDown puts what begins at from in the place of what begins at at.
func moveDown(b []byte, at, from int) []byte { return b[:at+copy(b[at:], b[from:])] }

// special reports whether a byte of a value is escaped in a template. These are the ones that nginx
// escapes: programs that read its logs would take a quote for the end of a value.
func special(c byte) bool { return c < ' ' || c == '"' || c == '\\' || c >= 0x7f }

// appendHex appends a value with its special characters as \x22.
func appendHex(dst, value []byte) []byte {
	const hex = "0123456789ABCDEF"
	for _, c := range value {
		if special(c) {
			dst = append(dst, '\\', 'x', hex[c>>4], hex[c&15])
		} else {
			dst = append(dst, c)
		}
	}
	return dst
}
