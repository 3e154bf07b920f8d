package http3

import (
	"bytes"
	"io"
	"strconv"
	"unsafe"

	"github.com/quic-go/qpack"

	"github.com/pharos-lb/pharos/proxy/wire/http1"
	"github.com/pharos-lb/pharos/proxy/wire/http2"
)

// Codec reads and writes field sections. It has only scratch space, so the connections of one goroutine can share it.
type Codec struct {
	decoder qpack.Decoder
	section http2.Section
	encoder *qpack.Encoder
	block   bytes.Buffer
	name    []byte
}

// Decode decodes the payload of a HEADERS frame. The result is valid until the next call. It is nil if the
// compression is broken, which ends the connection.
func (c *Codec) Decode(payload []byte, limits *http1.Limits) *http2.Section {
	c.section.Reset()
	for next := c.decoder.Decode(payload); ; {
		f, err := next()
		if err != nil && err != io.EOF {
			return nil
		}
		if err != nil || !c.section.Add(f.Name, f.Value, limits) {
			return &c.section
		}
	}
}

// AppendHeaders appends a HEADERS frame, without the fields that are only for one hop. With status 0, they are trailers.
func (c *Codec) AppendHeaders(dst []byte, status int, fields []http1.Field) []byte {
	if c.encoder == nil {
		c.encoder = qpack.NewEncoder(&c.block)
	}
	c.block.Reset()
	if status != 0 {
		c.field([]byte(":status"), strconv.AppendInt(make([]byte, 0, 3), int64(status), 10))
	}
	for i := range fields {
		// These responses must not have a Content-Length (RFC 9110 section 8.6).
		if f := &fields[i]; http2.Sends(f.Kind, status < 200 || status == 204) {
			c.field(f.Name, f.Value)
		}
	}
	_ = c.encoder.Close() // It only ends the section.
	if c.block.Len() == 0 {
		return dst
	}
	return AppendFrame(dst, Headers, c.block.Bytes())
}

func (c *Codec) field(name, value []byte) {
	c.name = append(c.name[:0], name...)
	for i, b := range c.name {
		if 'A' <= b && b <= 'Z' {
			c.name[i] += 'a' - 'A'
		}
	}
	_ = c.encoder.WriteField(qpack.HeaderField{Name: text(c.name), Value: text(value)}) // A bytes.Buffer does not fail.
}

// text returns bytes as a string without copying them. The encoder keeps no field.
func text(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
