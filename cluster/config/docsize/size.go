// Package docsize estimates how much memory a node needs for a document, without parsing it.
package docsize

import (
	"bytes"
	"maps"

	"github.com/pharos-lb/pharos/cluster/config/formats"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
)

// Size says how large the document of a configuration is.
type Size struct {
	Bytes  int
	Memory uint64 // See MemoryFor.
	Marks  int
}

// Of measures a document without parsing it.
func Of(doc []byte) Size {
	text := yamldoc.PlainText(doc)
	limits := max(limitsIn(text, map[string]bool{}), 0) // ACME also has a key zone.
	memory := memoryOfNode + memoryOfByte*uint64(len(doc)) + memoryOfValue*uint64(valuesIn(text)) + memoryOfLimit*uint64(limits)
	return Size{Bytes: len(doc), Memory: memory, Marks: yamldoc.Marks(text)}
}

// Plus returns the size of two documents together.
func (s Size) Plus(t Size) Size {
	return Size{Bytes: s.Bytes + t.Bytes, Memory: s.Memory + t.Memory - memoryOfNode, Marks: s.Marks + t.Marks}
}

// Fits reports whether a document of several times this size can be applied. memory is 0 if it is unknown.
func (s Size) Fits(times int, memory uint64) bool {
	return times*s.Bytes <= yamldoc.MaxDocument && times*s.Marks <= yamldoc.MaxMarks && (memory == 0 || uint64(times)*s.Memory <= memory)
}

// These values give the memory that a node needs in total to apply documents of one size, one
// after the other, and to start with them again. They were measured with nodes in control
// groups of 256 MiB.
const (
	memoryOfNode  = 60 << 20
	memoryOfByte  = 24
	memoryOfValue = 2560 // Most of this memory is needed only while the YAML is read.
	// memoryOfLimit is the size of the table of counters that each client limit has.
	memoryOfLimit = 200 << 10
)

// MemoryFor returns how much memory a node needs for a document, in bytes. It does not parse
// the document, so it can be called before.
func MemoryFor(doc []byte) uint64 { return Of(doc).Memory }

var limitKeys = []string{"rate", "connections", "requests", "zone"}

// SameZones reports whether two documents name the same zones.
func SameZones(a, b []byte) bool {
	inA, inB := map[string]bool{}, map[string]bool{}
	limitsIn(a, inA)
	limitsIn(b, inB)
	return maps.Equal(inA, inB)
}

// limitsIn estimates how many client limits a text has, by counting the keys that occur only in limits. It adds
// the names of their zones to a set, and does not count a zone that is already in the set.
func limitsIn(text []byte, zones map[string]bool) (all int) {
	for {
		colon := bytes.IndexByte(text, ':')
		if colon < 0 {
			return all
		}
		before, rest := text[:colon], text[colon+1:]
		text = rest
		quoted := colon > 0 && before[colon-1] == '"'
		if quoted {
			before = before[:colon-1]
		}
		for _, key := range limitKeys {
			at := len(before) - len(key) - 1
			if at < 0 || before[at+1] != key[0] || string(before[at+1:]) != key {
				continue
			}
			switch c := before[at]; {
			case quoted && c != '"', !quoted && c != ' ' && c != '{':
			case key != "zone":
				all++
			case zones[firstName(rest)]:
				all--
			default:
				zones[firstName(rest)] = true
			}
		}
	}
}

// firstName returns the name at the beginning of a text, without quotes.
func firstName(text []byte) string {
	text = bytes.TrimLeft(text, ` "'`)
	text = text[:min(len(text), formats.MaxName)]
	if end := bytes.IndexAny(text, " \"',}\n"); end >= 0 {
		text = text[:end]
	}
	return string(text)
}

// Values estimates how many values a document has: those of keys, and the elements of lists. In
// flow style, which may occur anywhere, keys and elements have commas between them. The lines
// of long texts, such as certificates, have neither keys nor commas.
func Values(doc []byte) int { return valuesIn(yamldoc.PlainText(doc)) }

func valuesIn(text []byte) int {
	all := 0
	for line := range bytes.Lines(text) {
		found := bytes.Count(line, []byte(","))
		if found == 0 && bytes.HasPrefix(bytes.TrimLeft(line, " "), []byte("- ")) {
			found = 1
		}
		if bytes.Count(line, []byte(":")) > found { // This test is much faster than counting the keys.
			found = max(found, keysIn(line))
		}
		all += found
	}
	return all
}

// keysIn counts the colons of a line that end a key.
func keysIn(line []byte) (keys int) {
	for {
		i := bytes.IndexByte(line, ':')
		if i < 0 || i+1 == len(line) {
			return keys
		}
		if line = line[i+1:]; line[0] == ' ' || line[0] == '\n' {
			keys++
		}
	}
}
