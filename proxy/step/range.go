package step

import (
	"bytes"
	"errors"
	"strconv"

	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// Span is a part of a body. An empty one stands for a range that the body cannot satisfy.
type Span struct{ From, Length int64 }

// ParseRange returns the part of a body that Range selects (RFC 9110 section 14.1.2). It reports false if the field is to be
// ignored, since it is invalid, or has another unit or several ranges.
func ParseRange(value []byte, size int64) (Span, bool) {
	unit, spec, _ := bytes.Cut(value, []byte("="))
	before, after, dashed := bytes.Cut(bytes.Trim(spec, " \t,"), []byte("-"))
	first, hasFirst := BytePosition(before)
	last, hasLast := BytePosition(after)
	switch {
	case !http1.EqualFold(unit, "bytes"), !dashed:
		return Span{}, false
	case len(before) == 0 && hasLast: // a suffix
		return Span{size - min(last, size), min(last, size)}, true
	case hasFirst && len(after) == 0:
		last = size
	case !hasFirst, !hasLast, last < first:
		return Span{}, false
	}
	return Span{first, max(min(last, size-1)-first+1, 0)}, true
}

// BytePosition parses a position in a range. One that overflows counts as the greatest.
func BytePosition(text []byte) (int64, bool) {
	n, err := strconv.ParseUint(string(text), 10, 62)
	return int64(n), err == nil || errors.Is(err, strconv.ErrRange) && len(bytes.Trim(text, "0123456789")) == 0
}

// ContentRange returns the header for a span, which must not be empty, of a body of this size (RFC 9110 section 14.4).
func (s Span) ContentRange(size int64) http1.Field {
	text := append(make([]byte, 0, 48), "bytes "...)
	text = append(strconv.AppendInt(text, s.From, 10), '-')
	text = append(strconv.AppendInt(text, s.From+s.Length-1, 10), '/')
	return http1.Field{Name: nameContentRange, Value: strconv.AppendInt(text, size, 10)}
}

var nameContentRange = []byte("Content-Range")
