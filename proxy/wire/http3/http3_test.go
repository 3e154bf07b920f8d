package http3

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/quic-go/qpack"

	"github.com/pharos-lb/pharos/proxy/wire/http1"
	"github.com/pharos-lb/pharos/proxy/wire/http2"
)

var limits = &http1.Limits{Fields: 100, Line: 8 << 10, Head: 16 << 10}

// section encodes names and values.
func section(pairs ...string) []byte {
	var b bytes.Buffer
	e := qpack.NewEncoder(&b)
	for pair := range slices.Chunk(pairs, 2) {
		_ = e.WriteField(qpack.HeaderField{Name: pair[0], Value: pair[1]})
	}
	return b.Bytes()
}

func get(more ...string) []byte {
	return section(append([]string{":method", "GET", ":scheme", "https", ":authority", "a", ":path", "/"}, more...)...)
}

// frames describes the frames of a stream that arrives in reads of some size.
func frames(stream []byte, size int) string {
	var p Parser
	var text []byte
	for read := range slices.Chunk(stream, size) {
		for piece, b, ok := p.Next(read); ok; piece, b, ok = p.Next(b) {
			if text = append(text, piece.Payload...); piece.Left == 0 {
				text = fmt.Appendf(text, "<%d>", piece.Type)
			}
		}
	}
	return fmt.Sprint(string(text), p.Between())
}

func TestFrames(t *testing.T) {
	for stream, want := range map[string]string{
		"\x01\x02ab\x00\x00\x21\x01c":                 "ab<1><0>c<33>true",
		"\xc0\x00\x00\x00\x00\x00\x00\x01\x40\x01a":   "a<1>true", // Integers need not be as short as possible.
		"\x00\xff\xff\xff\xff\xff\xff\xff\xffendless": "endlessfalse",
		"\x00\x40": "false",
	} {
		if got := frames([]byte(stream), len(stream)); got != want {
			t.Errorf("%q: %q, want %q", stream, got, want)
		}
	}
}

func FuzzFramesDoNotDependOnReads(f *testing.F) {
	f.Add(AppendFrame(AppendFrame(nil, Headers, get()), Data, make([]byte, 100)), uint8(0))
	f.Add([]byte("\xc0\x00\x00\x00\x00\x00\x00\x21\xc0\x00\x00\x00\x00\x00\x00\x01a\x00\x00"), uint8(2))
	f.Fuzz(func(t *testing.T, stream []byte, size uint8) {
		if whole, cut := frames(stream, len(stream)+1), frames(stream, int(size)+1); whole != cut {
			t.Errorf("%q in one read, but %q in several", whole, cut)
		}
	})
}

// check feeds a unidirectional stream in reads of some size.
func check(opened *Opened, stream []byte, size int, last bool) Code {
	u := Unidirectional{Opened: opened}
	for read := range slices.Chunk(stream, size) {
		if _, code := u.Feed(read, false); code != 0 || u.Ignored() {
			return code
		}
	}
	_, code := u.Feed(nil, last)
	return code
}

var unidirectional = []struct {
	name, stream string
	last         bool
	want         Code
}{
	{"a browser's control stream", "\x00\x04\x06\x01\x40\x64\x21\x40\x01\x21\x01x\x80\x0f\x07\x00\x02\x00u\x0d\x01\x00\x07\x01\x00", false, 0},
	{"6.2 an unknown type", "\x40\x21anything", true, 0},
	{"6.2 an end before the type", "\x40", true, 0},
	{"6.2.1 no SETTINGS", "\x00\x21\x00", false, MissingSettings},
	{"6.2.1 the end of the control stream", "\x00\x04\x00", true, ClosedCriticalStream},
	{"6.2.2 a push stream", "\x01", false, StreamCreationError},
	{"7.2.1 DATA", "\x00\x04\x00\x00\x00", false, FrameUnexpected},
	{"7.2.3 CANCEL_PUSH", "\x00\x04\x00\x03\x01\x00", false, IDError},
	{"7.2.4 SETTINGS twice", "\x00\x04\x00\x04\x00", false, FrameUnexpected},
	{"7.2.4 a setting twice", "\x00\x04\x04\x01\x00\x01\x00", false, SettingsError},
	{"7.2.4 a setting without a value", "\x00\x04\x01\x01", false, FrameError},
	{"7.2.4.1 a setting of HTTP/2", "\x00\x04\x02\x02\x00", false, SettingsError},
	{"7.2.8 a frame of HTTP/2", "\x00\x04\x00\x06\x00", false, FrameUnexpected},
	{"10.5 huge SETTINGS", "\x00\x04\x7f\xff", false, ExcessiveLoad},
	{"QPACK 4.2 the end of the decoder stream", "\x03\x44", true, ClosedCriticalStream},
	{"QPACK 4.3.1 no table", "\x02\x20", false, 0},
	{"QPACK 4.3.1 a table", "\x02\x20\x21", false, EncoderStreamError},
}

func TestUnidirectionalStreams(t *testing.T) {
	for _, tt := range unidirectional {
		if got := check(new(Opened), []byte(tt.stream), len(tt.stream), tt.last); got != tt.want {
			t.Errorf("%s: %v, want %v", tt.name, got, tt.want)
		}
	}
	var opened Opened
	if first, second := check(&opened, AppendPreface(nil), 1, false), check(&opened, AppendPreface(nil), 1, false); first != 0 || second != StreamCreationError {
		t.Errorf("two control streams: %v and %v", first, second)
	}
}

func FuzzUnidirectionalStreamsDoNotDependOnReads(f *testing.F) {
	for _, tt := range unidirectional {
		f.Add([]byte(tt.stream), uint8(0), tt.last)
	}
	f.Fuzz(func(t *testing.T, stream []byte, size uint8, last bool) {
		if whole, cut := check(new(Opened), stream, len(stream)+1, last), check(new(Opened), stream, int(size)+1, last); whole != cut {
			t.Errorf("%v in one read, but %v in several", whole, cut)
		}
	})
}

var heads = []struct {
	name    string
	section []byte
	want    *http2.Error
}{
	{"cookies in parts", get("cookie", "a=b", "cookie", "c=d"), nil},
	{"4.2 capitals", get("Name", "a"), http2.ErrName},
	{"4.2 a field of HTTP/1.1", get("transfer-encoding", "chunked"), http2.ErrConnectionField},
	{"4.3 a late pseudo-header", get("a", "b", ":status", "200"), http2.ErrPseudo},
	{"4.3.1 two hosts", get("host", "b"), http2.ErrAuthority},
	{"10.3 a line break", get("a", "b\r\nc: d"), http2.ErrValue},
	{"a value that only Huffman coding makes short enough", get("a", strings.Repeat("0", limits.Line)), http2.ErrTooLarge},
	{"one byte for each long field", append(get(), bytes.Repeat([]byte{0xc0 | 58}, 1000)...), http2.ErrTooLarge},
}

func TestHeads(t *testing.T) {
	var c Codec
	for _, tt := range heads {
		if _, err := c.Decode(tt.section, limits).Request(true, limits); err != tt.want {
			t.Errorf("%s: %v, want %v", tt.name, err, tt.want)
		}
	}
	for _, broken := range []string{"", "\x00", "\x01\x00", "\x00\x00\x80", "\x00\x00\xff", "\x00\x00\xff\x24", "\x00\x00\x51\x05a", "\x00\x00\x51\x81\xff"} {
		if c.Decode([]byte(broken), limits) != nil {
			t.Errorf("%q was decoded", broken)
		}
	}
}

// A request that passes must mean the same to a server of HTTP/1.1.
func FuzzHeads(f *testing.F) {
	for _, tt := range heads {
		f.Add(tt.section)
	}
	f.Fuzz(func(t *testing.T, payload []byte) {
		s := new(Codec).Decode(payload, limits)
		if s == nil {
			return
		}
		req, refused := s.Request(false, limits)
		if refused != nil {
			return
		}
		head, lines := fmt.Appendf(nil, "%s %s HTTP/1.1\r\nHost: %s\r\n", req.Method, req.Path, req.Authority), 2
		for _, f := range req.Fields {
			head, lines = http1.AppendField(head, f.Name, f.Value), lines+1
		}
		first, _, _ := bytes.Cut(head, []byte("\r"))
		if bytes.Count(head, []byte("\n")) != lines || bytes.Count(head, []byte("\r")) != lines || bytes.Count(first, []byte(" ")) != 2 || bytes.IndexByte(head, 0) >= 0 {
			t.Errorf("the server would get %q", head)
		}
	})
}

func TestResponsesHaveOnlyTheFieldsThatHTTP3Allows(t *testing.T) {
	fields := []http1.Field{
		{Name: []byte("X-Name"), Value: []byte("Value")},
		{Name: []byte("Connection"), Value: []byte("close"), Kind: http1.Connection},
		{Name: []byte("Content-Length"), Value: []byte("5"), Kind: http1.ContentLength},
	}
	var c Codec
	for status, want := range map[int][]byte{
		200: section(":status", "200", "x-name", "Value", "content-length", "5"),
		204: section(":status", "204", "x-name", "Value"),
		0:   section("x-name", "Value"),
	} {
		if got := c.AppendHeaders(nil, status, fields); !bytes.Equal(got, AppendFrame(nil, Headers, want)) {
			t.Errorf("status %d: %q, want the section %q", status, got, want)
		}
	}
	if got := c.AppendHeaders(nil, 0, fields[1:]); len(got) > 0 {
		t.Errorf("trailers without a field: %q", got)
	}
}
