package registry

import "bytes"

const (
	// largeDocument is the size from which a document is read piece by piece. The syntax tree of
	// a document takes a hundred times its size in memory.
	largeDocument = 256 << 10
	// chunkSize is the size of the pieces that are read together.
	chunkSize = 64 << 10
)

// readInPieces does the same as readDocument, but reads some elements of the top lists at a time,
// and then the rest of the document without them. It returns false if the document has a form in
// which that is not possible, or has any fault: readDocument knows the right positions then.
func readInPieces(doc []byte, o outline) (root node, ok bool) {
	if bytes.IndexByte(doc, '\t') >= 0 || hasMarker(doc) {
		return node{}, false // outlineOf counts only spaces
	}
	lists := map[string]*node{}
	rest := make([]byte, 0, largeDocument)
	at, line := 0, 1 // what has been read of the document, and the line that comes next
	for i := 0; i < len(o.pieces); {
		first, last := o.pieces[i], o.pieces[i]
		for i++; i < len(o.pieces) && o.pieces[i].key == first.key && o.pieces[i].index > 0 && o.pieces[i].to-first.from <= chunkSize; i++ {
			last = o.pieces[i]
		}
		between := doc[at:first.from]
		rest, line = append(rest, between...), line+bytes.Count(between, []byte("\n"))

		last.from = first.from
		read, ok := readChunk(last.alone(doc), len(bytes.TrimSpace(doc[last.to:])) > 0)
		if !ok {
			return node{}, false
		}
		read.moveDown(line - 2) // alone puts the key before the piece
		switch list := lists[first.key]; {
		case list == nil:
			lists[first.key] = &read
		case first.index == 0:
			return node{}, false // the key is there twice
		default:
			list.items = append(list.items, read.items...)
		}
		lines := bytes.Count(doc[first.from:last.to], []byte("\n"))
		rest, line, at = append(rest, bytes.Repeat([]byte("\n"), lines)...), line+lines, last.to
	}
	root, faults := readDocument(append(rest, doc[at:]...))
	if len(faults) > 0 || root.kind != mappingKind {
		return node{}, false
	}
	placed := 0
	for i, p := range root.pairs {
		list := lists[p.key]
		if list == nil {
			continue
		}
		if p.value.kind != nullKind {
			return node{}, false
		}
		root.pairs[i].value = *list
		placed++
	}
	return root, placed == len(lists)
}

// readChunk reads a document that has one key with a list, and returns the list. followed says whether
// something came after the list in the whole document.
func readChunk(alone []byte, followed bool) (list node, ok bool) {
	keys := 1
	chunk, ok := readSimple(alone)
	if !ok {
		if followed {
			// The library (goccy/go-yaml v1.19.2) gives another position to a text of several lines if
			// nothing follows it.
			alone, keys = append(alone, "next:\n"...), 2
		}
		var faults Faults
		if chunk, faults = readDocument(alone); len(faults) > 0 {
			return node{}, false
		}
	}
	if len(chunk.pairs) != keys || chunk.pairs[0].value.kind != listKind {
		return node{}, false
	}
	return chunk.pairs[0].value, true
}

// hasMarker reports whether a document may have a marker of its beginning or end (--- and ...). The
// library (goccy/go-yaml v1.19.2) takes some in the middle of a line for one.
func hasMarker(doc []byte) bool {
	if !looksLikeMarker(doc) {
		return false
	}
	for line := range bytes.Lines(doc) {
		if looksLikeMarker(line) && line[indentOf(line)] != '#' { // Imported comments often have dots and dashes.
			return true
		}
	}
	return false
}

func looksLikeMarker(doc []byte) bool {
	if bytes.Contains(doc, []byte("...")) {
		return true
	}
	for at := 0; ; {
		i := bytes.Index(doc[at:], []byte("---"))
		if i < 0 {
			return false
		}
		dashes := len(doc[at+i:]) - len(bytes.TrimLeft(doc[at+i:], "-"))
		if dashes == 3 {
			return true
		}
		at += i + dashes
	}
}

// moveDown moves a node and everything in it by some lines.
func (n *node) moveDown(lines int) {
	n.at.line += lines
	for i := range n.items {
		n.items[i].moveDown(lines)
	}
	for i := range n.pairs {
		n.pairs[i].at.line += lines
		n.pairs[i].value.moveDown(lines)
	}
}
