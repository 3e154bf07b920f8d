package convert

import (
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/registry"
)

// UnfitText says why a text with variables cannot be in a field of the document that has a format. It returns "" if it can.
func UnfitText(format, text string) string {
	pieces, err := registry.ParseText(text)
	if err != nil {
		return err.Error()
	}
	var b strings.Builder
	for _, piece := range pieces {
		if b.WriteString(piece.Text); piece.Variable != "" {
			b.WriteByte('1')
		}
	}
	if reason := registry.Unfit(format, b.String()); reason != "" {
		return "the text " + reason
	}
	return ""
}

// NeedsResponse reports whether a text has a variable whose value comes only with a server's response.
func NeedsResponse(text string) bool {
	if !strings.Contains(text, "${") {
		return false
	}
	pieces, _ := registry.ParseText(text)
	return slices.ContainsFunc(pieces, func(p registry.Piece) bool { return p.Variable.OfResponse() })
}
