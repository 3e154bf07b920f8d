package registry

// node is a part of a YAML or JSON document that was read or will be written.
type node struct {
	kind   kind
	quoted bool   // of text: it cannot be taken for anything else
	secret bool   // of text: not for Diff to show
	span   bool   // of text: a duration
	text   string // of a scalar, as written; of text, its value
	at     position
	items  []node // of a list
	pairs  []pair // of a mapping, in order

	comments []string // lines to write above it
}

// pair is a key of a mapping with its value.
type pair struct {
	key   string
	at    position
	value node
}

// kind is the kind of a node.
type kind uint8

const (
	nullKind kind = iota
	textKind
	wholeKind    // a number without point or exponent
	fractionKind // any other number
	truthKind
	listKind
	mappingKind
)

// position is a place in a document: line and column, from 1.
type position struct{ line, column int }

// String returns the kind in words for a message.
func (k kind) String() string {
	switch k {
	case nullKind:
		return "empty"
	case wholeKind, fractionKind:
		return "a number"
	case truthKind:
		return "true or false"
	case listKind:
		return "a list"
	case mappingKind:
		return "a mapping"
	default:
		return "text"
	}
}
