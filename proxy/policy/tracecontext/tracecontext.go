// Package tracecontext reads and writes the context of a trace as requests carry it, in the header fields
// traceparent and tracestate (W3C Trace Context, https://www.w3.org/TR/trace-context/).
package tracecontext

import (
	"encoding/binary"
	"encoding/hex"
	"math/rand/v2"
)

// TraceID names a whole trace. The zero value is none.
type TraceID [16]byte

// SpanID names one span of a trace, such as a request at one proxy. The zero value is none.
type SpanID [8]byte

// Flags are the trace-flags.
type Flags byte

// The flags that are defined. All other bits must be 0 in a value that is sent.
const (
	Sampled Flags = 1 << iota // the caller may have recorded the trace
	Random                    // at least the last 7 bytes of the trace's id are random
)

// Parent is the value of traceparent: a trace, and the span in it that a request belongs to.
type Parent struct {
	Trace TraceID
	Span  SpanID
	Flags Flags
}

// Length is the length of the value in version 00.
const Length = len("00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01")

// Parse reads a value. It reports false if the value must be ignored. For a version above 00, it reads the
// fields that version 00 also has (section "Versioning of traceparent").
func Parse(value []byte) (p Parent, ok bool) {
	if len(value) < Length || value[2] != '-' || value[35] != '-' || value[52] != '-' {
		return Parent{}, false
	}
	var version, flags [1]byte
	if !decode(version[:], value[:2]) || !decode(p.Trace[:], value[3:35]) || !decode(p.Span[:], value[36:52]) || !decode(flags[:], value[53:55]) {
		return Parent{}, false
	}
	switch {
	case version[0] == 0xff, p.Trace == TraceID{}, p.Span == SpanID{}:
		return Parent{}, false
	case len(value) > Length && (version[0] == 0 || value[Length] != '-'):
		return Parent{}, false
	}
	p.Flags = Flags(flags[0]) & (Sampled | Random)
	return p, true
}

// decode reads hexadecimal digits, of which only lower-case ones are allowed.
func decode(dst, src []byte) bool {
	for i := range dst {
		high, low := digits[src[2*i]], digits[src[2*i+1]]
		if high|low > 15 {
			return false
		}
		dst[i] = high<<4 | low
	}
	return true
}

// digits has the value of each hexadecimal digit, and 0xff for all other characters.
var digits = func() (all [256]byte) {
	for c := range all {
		all[c] = 0xff
	}
	for i, c := range []byte("0123456789abcdef") {
		all[c] = byte(i)
	}
	return all
}()

// Append appends the value in version 00.
func (p Parent) Append(dst []byte) []byte {
	dst = append(dst, "00-"...)
	dst = hex.AppendEncode(dst, p.Trace[:])
	dst = append(dst, '-')
	dst = hex.AppendEncode(dst, p.Span[:])
	return append(dst, '-', '0', '0'+byte(p.Flags&(Sampled|Random)))
}

// Begin returns a new trace with its first span, which is not sampled.
func Begin() Parent {
	p := Parent{Span: NewSpan(), Flags: Random}
	binary.BigEndian.PutUint64(p.Trace[:8], rand.Uint64()|1) // so it is never 0
	binary.BigEndian.PutUint64(p.Trace[8:], rand.Uint64())
	return p
}

// NewSpan returns the id of a new span.
func NewSpan() (id SpanID) {
	binary.BigEndian.PutUint64(id[:], rand.Uint64()|1)
	return id
}

// Share is a share of all traces, those with the highest random parts. The zero value is none.
type Share uint64

// ShareOf returns the share for a number from 0, none, to 1, all.
func ShareOf(f float64) Share { return Share(f * (1 << 56)) }

// Has reports whether a trace is in the share. All callers get the same answer for the same trace.
func (s Share) Has(id TraceID) bool {
	return binary.BigEndian.Uint64(id[8:])&(1<<56-1) >= 1<<56-uint64(s)
}
