package convert

import (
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
