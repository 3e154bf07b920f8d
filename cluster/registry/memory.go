package registry

import "bytes"

// These values give the memory that a node needs in total to apply documents of one size, one
// after the other, and to start with them again. They were measured with nodes in control
// groups of 256 MiB.
const (
	memoryOfNode  = 60 << 20
	memoryOfByte  = 24
	memoryOfValue = 2560 // most of it while the YAML is read
	// memoryOfLimit is for the table of what clients have done, which each limit of clients has.
	memoryOfLimit = 200 << 10
)

// MemoryFor returns how much memory a node needs for a document, in bytes. It does not parse
// the document, so it can be called before.
func MemoryFor(doc []byte) uint64 {
	return memoryOfNode + memoryOfByte*uint64(len(doc)) + memoryOfValue*uint64(Values(doc)) + memoryOfLimit*uint64(limits(doc))
}

// limits estimates how many limits of clients a document has, by the keys that only those have.
func limits(doc []byte) (all int) {
	text := plainText(doc)
	for _, key := range []string{"rate", "connections", "requests"} {
		all += bytes.Count(text, []byte(" "+key+":")) + bytes.Count(text, []byte("{"+key+":")) + bytes.Count(text, []byte(`"`+key+`":`))
	}
	return all
}

// Values estimates how many values a document has: those of keys, and the elements of lists. In
// flow style, which may occur anywhere, keys and elements have commas between them. The lines
// of long texts, such as certificates, have neither keys nor commas.
func Values(doc []byte) int {
	all := 0
	for line := range bytes.Lines(plainText(doc)) {
		keys := bytes.Count(line, []byte(": ")) + bytes.Count(line, []byte(":\n"))
		element := 0
		if bytes.HasPrefix(bytes.TrimLeft(line, " "), []byte("- ")) {
			element = 1
		}
		all += max(keys, bytes.Count(line, []byte(",")), element)
	}
	return all
}
