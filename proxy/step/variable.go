package step

import (
	"encoding/hex"

	"github.com/pharos-lb/pharos/cluster/config/variable"
	"github.com/pharos-lb/pharos/proxy/policy/route"
	"github.com/pharos-lb/pharos/proxy/policy/tracecontext"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// Text is a text with variables, which each request fills in.
type Text []Piece

// Piece is a part of a Text.
type Piece struct {
	variable variable.Name // It is empty for literal text.
	text     string        // This is the literal text, or the argument of the variable.
	literal  bool          // Requests do not change it. This also holds for the mark of a variable that is known only later.
	row      *variable.Definition
	filters  []filter
}

// ParseText compiles a text of a validated configuration. It panics if the text is invalid.
func ParseText(s string) Text {
	pieces, err := variable.Parse(s)
	if err != nil {
		panic(err)
	}
	var t Text
	for _, p := range pieces {
		t = append(t, NewPiece(p))
	}
	return t
}

// NewPiece compiles a part of a validated text.
func NewPiece(p variable.Piece) Piece {
	switch {
	case p.Variable == "":
		return Piece{text: p.Text, literal: true}
	case p.Variable.Stage() >= variable.PoolChosen:
		return Piece{variable: p.Variable, text: markOf(p), literal: true}
	}
	out := Piece{variable: p.Variable, text: p.Name, row: p.Variable.Definition()}
	for _, f := range p.Filters {
		out.filters = append(out.filters, newFilter(f))
	}
	return out
}

// constant returns the text if it has no variables.
func (t Text) constant() (text string, is bool) {
	if len(t) == 1 && t[0].variable == "" {
		return t[0].text, true
	}
	return "", len(t) == 0
}

// Append appends the value of a piece for a request.
func (p *Piece) Append(dst []byte, r Request) []byte { return (&evaluator{r: r}).appendValue(dst, p) }

// appendUnfiltered appends the value of a piece before its filters.
func (f *evaluator) appendUnfiltered(dst []byte, p *Piece) []byte {
	if p.literal {
		return append(dst, p.text...)
	}
	if f.nth > 0 {
		if name, has := p.name(); has {
			value, _ := name.Nth(f.r.(route.Request), f.nth)
			return append(dst, value...)
		}
	}
	if p.row.Read != nil {
		return p.row.Read(dst, f.r, p.text)
	}
	// These variables have no reader in the table. Passing f to one would move it to the heap for each request.
	switch p.variable {
	case variable.NormalizedPath:
		return append(dst, f.reading().Sent(0)...)
	case variable.DecodedPath:
		return append(dst, f.reading().Text...)
	case variable.Parameter:
		value, _ := route.Parameter(f.r.Query(), p.text)
		return append(dst, value...)
	case variable.Auth:
		separator := ""
		for _, field := range f.answer {
			if http1.EqualNames(field.Name, p.text) {
				dst, separator = append(append(dst, separator...), field.Value...), ", "
			}
		}
	case variable.HostGroup:
		return append(dst, f.hostGroup(int(p.text[0]-'0'))...)
	case variable.Group:
		return append(dst, f.group(int(p.text[0]-'0'))...)
	case variable.TraceID:
		for _, field := range f.r.Onward().Fields {
			if http1.EqualNames(field.Name, "traceparent") {
				if parent, ok := tracecontext.Parse(field.Value); ok {
					return hex.AppendEncode(dst, parent.Trace[:])
				}
			}
		}
	}
	return dst
}
