package yamldoc

import (
	"bytes"

	"github.com/pharos-lb/pharos/cluster/config/diag"
)

// MaxDocument is the largest document that Parse reads, in bytes. A thousand
// pools of ten servers take about 1 MiB, 10,000 routes 2 MiB, a thousand
// certificates with their chains and sealed keys 8 MiB.
const MaxDocument = 16 << 20

// MaxMarks limits the number of marks in a document. Every character is a mark, except letters,
// digits, spaces and the characters of base64. The YAML library needs hundreds of bytes and
// some microseconds for a token, and each token has a mark or follows one. Large documents
// consist mostly of base64, which has few marks. 10,000 routes have 300,000.
const MaxMarks = 2 << 20

// isMark is 1 for the bytes with which a mark begins. A table needs no branches, which the processor
// could not predict in the text of certificates.
var isMark = func() (is [256]uint8) {
	for b := range is {
		switch {
		case b >= 'a' && b <= 'z', b >= 'A' && b <= 'Z', b >= '0' && b <= '9', b == ' ', b == '+', b == '/', b == '=':
		case b&0xc0 == 0x80: // continues a character
		default:
			is[b] = 1
		}
	}
	return is
}()

// The limits for the structure of a document.
const (
	maxDepth = 32   // the model itself needs seven
	maxKeys  = 1000 // in one mapping in block style; next_hops has one for each node
	maxEmpty = 100  // values left out, in the whole document
)

// Marks counts the marks in a text: see MaxMarks.
func Marks(text []byte) (marks int) {
	for _, b := range text {
		marks += int(isMark[b])
	}
	return marks
}

// Budget counts what the parts of one document have used of its limits. The zero value is for a new document.
type Budget struct {
	marks     int
	added     int  // the size that aliases have added
	omitted   int  // the number of values that are left out
	exhausted bool // A limit is exceeded. Further errors would have the same cause.
}

// Exhausted reports whether a part has exceeded a limit, so that it is useless to read another.
func (b *Budget) Exhausted() bool { return b.exhausted }

// refuseMarks returns an error at the first mark beyond MaxMarks. marks is the number of those before the text.
func refuseMarks(text []byte, marks int) diag.FieldErrors {
	// Spaces are not marks, and counting them is very fast.
	if marks+len(text)-bytes.Count(text, []byte(" ")) <= MaxMarks {
		return nil
	}
	for i, b := range text {
		if marks += int(isMark[b]); marks > MaxMarks {
			return errorAt(positionAt(text, i), "the document has more than %d marks such as commas, colons, dashes and line ends", MaxMarks)
		}
	}
	return nil
}

// maxAdded limits how much aliases may add to a document. The size is counted in bytes of text,
// and 32 bytes for each value. Without a limit, aliases of aliases could grow endlessly (the
// "billion laughs").
const maxAdded = 4 << 20
