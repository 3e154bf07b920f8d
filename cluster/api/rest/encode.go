package rest

import (
	"encoding/base64"
	"encoding/json"
	"math"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/pharos-lb/pharos/cluster/api/printable"
)

// encode writes an answer as JSON. Unlike the JSON mapping of Protocol Buffers, it writes whole
// numbers of 64 bits as numbers, since jq and Ansible cannot compare texts. All such numbers here
// are below 2^53. Fields that have a default are always there. Messages and optional fields are
// there if they are set.
func encode(m proto.Message) []byte {
	room := make([]byte, 0, 3*proto.Size(m)) // enough for most answers, so that long ones are not copied again and again
	return append(printable.Escape(appendMessage(room, m.ProtoReflect())), '\n')
}

func appendMessage(b []byte, m protoreflect.Message) []byte {
	b = append(b, '{')
	fields, first := m.Descriptor().Fields(), true
	for i := range fields.Len() {
		f := fields.Get(i)
		if f.HasPresence() && !m.Has(f) {
			continue
		}
		if !first {
			b = append(b, ',')
		}
		first = false
		b = append(append(append(b, '"'), f.Name()...), '"', ':')
		if !f.IsList() {
			b = appendValue(b, f, m.Get(f))
			continue
		}
		b = append(b, '[')
		for i, list := 0, m.Get(f).List(); i < list.Len(); i++ {
			if i > 0 {
				b = append(b, ',')
			}
			b = appendValue(b, f, list.Get(i))
		}
		b = append(b, ']')
	}
	return append(b, '}')
}

func appendValue(b []byte, f protoreflect.FieldDescriptor, v protoreflect.Value) []byte {
	switch f.Kind() {
	case protoreflect.BoolKind:
		return strconv.AppendBool(b, v.Bool())
	case protoreflect.Int32Kind, protoreflect.Int64Kind:
		return strconv.AppendInt(b, v.Int(), 10)
	case protoreflect.Uint32Kind, protoreflect.Uint64Kind:
		return strconv.AppendUint(b, v.Uint(), 10)
	case protoreflect.DoubleKind:
		if n := v.Float(); !math.IsNaN(n) && !math.IsInf(n, 0) {
			return strconv.AppendFloat(b, n, 'g', -1, 64)
		}
		return append(b, '0')
	case protoreflect.BytesKind:
		return appendText(b, base64.StdEncoding.EncodeToString(v.Bytes()))
	case protoreflect.MessageKind:
		m := v.Message()
		switch m.Descriptor().FullName() {
		case timestampType:
			return appendText(b, time.Unix(parts(m)).UTC().Format(time.RFC3339Nano))
		case durationType:
			seconds, nanos := parts(m)
			d := time.Duration(seconds)*time.Second + time.Duration(nanos)
			return append(strconv.AppendFloat(append(b, '"'), d.Seconds(), 'f', -1, 64), 's', '"')
		}
		return appendMessage(b, m)
	}
	return appendText(b, v.String())
}

// parts returns the two fields that a Timestamp and a Duration have.
func parts(m protoreflect.Message) (seconds, nanos int64) {
	fields := m.Descriptor().Fields()
	return m.Get(fields.ByName("seconds")).Int(), m.Get(fields.ByName("nanos")).Int()
}

func appendText(b []byte, text string) []byte {
	// Most texts are names, which need no escapes, and so no copy.
	if !strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r > '~' || strings.ContainsRune(`"\<>&`, r) }) {
		return append(append(append(b, '"'), text...), '"')
	}
	quoted, _ := json.Marshal(text) // a text
	return append(b, quoted...)
}
