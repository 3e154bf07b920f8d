package registry

import (
	"bytes"
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/pharos-lb/pharos/cluster/api/large"
	"github.com/pharos-lb/pharos/cluster/registry/everykey"
)

func TestADocumentReadInPieces(t *testing.T) {
	for name, doc := range map[string]string{
		"every key":            string(everykey.Document()),
		"many objects":         string(large.Document(60)),
		"a key without a list": "pools:\nvips:\n  - {name: a}\n",
		"comments and blanks":  "# top\n\npools:\n\n  # first\n  - name: a # one\n\n  # second\n  - name: b\n# end\nsteering: {port: 1}\nx-own: [1]\n",
		"a text of two lines":  "vips:\n - a\n  - b\npools:\n  - c\n    d\n",
		"lists at the margin":  "pools:\n- name: a\n- name: b\nvips:\n- name: c\n",
	} {
		want, faults := readDocument([]byte(doc))
		if len(faults) > 0 {
			t.Fatalf("%s: %v", name, faults)
		}
		o, ok := outlineOf([]byte(doc))
		if !ok {
			t.Errorf("%s: it has no outline", name)
			continue
		}
		got, ok := readInPieces([]byte(doc), o)
		if !ok || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: it is read differently (%v):\n%+v\n%+v", name, ok, got, want)
		}
	}
}

// Whatever is written in a document, it means the same when it is read in pieces, or is left to
// readDocument.
func TestAChangedDocumentReadInPieces(t *testing.T) {
	whole := bytes.SplitAfter(large.Document(12), []byte("\n"))
	odd := []string{
		"\"", "'", "- ", "  - ", "pools:\n", "pools: []\n", "  - \"a\n", "    x: |\n", "  - x: |\n", "\t", "[", "{", "}", "#", "  - *a\n", "  - &a b\n", "---\n", "...\n", "\n# ... ---\n", "\n      #... --- ...\n", "? a\n", "  <<: {a: b}\n",
		"vips:\n", "  - 'a\n  - b'\n", "x-a: \"\npools:\n  - b\"\n", " - c\n", "   - c\n", "!!str", ":", "- - a\n", "  - >\n   a\n  - b\n",
	}
	rapid.Check(t, func(rt *rapid.T) {
		var doc []byte
		at := rapid.IntRange(0, len(whole)-1).Draw(rt, "line")
		for i, line := range whole {
			if i == at {
				cut := rapid.IntRange(0, len(line)).Draw(rt, "column")
				doc = append(append(append(doc, line[:cut]...), strings.Join(rapid.SliceOfN(rapid.SampledFrom(odd), 1, 3).Draw(rt, "odd"), "")...), line[cut:]...)
				continue
			}
			doc = append(doc, line...)
		}
		o, ok := outlineOf(doc)
		if !ok {
			return
		}
		got, ok := readInPieces(doc, o)
		if !ok {
			return
		}
		if want, faults := readDocument(doc); len(faults) > 0 || !reflect.DeepEqual(got, want) {
			rt.Fatalf("it is read differently, faults %v:\n%s", faults, doc[:min(len(doc), 3000)])
		}
	})
}
