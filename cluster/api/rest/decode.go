package rest

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pharos-lb/pharos/cluster/config/unit"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
)

// Well-known types, which have a JSON form of their own.
const (
	durationType  = "google.protobuf.Duration"
	timestampType = "google.protobuf.Timestamp"
)

// request fills in the request of a call from the path, and from the query or the body.
func (c *call) request(to proto.Message) error {
	m := to.ProtoReflect()
	if c.inBody() {
		if len(c.r.URL.Query()) > 0 {
			return invalid("%s %s takes no query: put the fields into a JSON body", c.Verb, c.Path)
		}
		body, err := c.body()
		if err != nil {
			return err
		}
		if err := c.fromBody(m, body); err != nil {
			return err
		}
	} else if err := c.fromQuery(m); err != nil {
		return err
	}
	return fromText(m, c.fixed(c.values), nil)
}

func (c *call) fromQuery(m protoreflect.Message) error {
	values, err := url.ParseQuery(c.r.URL.RawQuery)
	if err != nil {
		return invalid("the query cannot be read: %v", err)
	}
	return fromText(m, values, c.open(m.Descriptor()))
}

// body reads the body of the request.
func (c *call) body() ([]byte, error) {
	connection := http.NewResponseController(c.w)
	_ = connection.SetReadDeadline(time.Now().Add(bodyTime))
	defer func() { _ = connection.SetReadDeadline(time.Time{}) }()
	body, err := io.ReadAll(http.MaxBytesReader(c.w, c.r.Body, c.MaxBody))
	switch large, tooLarge := errors.AsType[*http.MaxBytesError](err); {
	case tooLarge:
		return nil, invalid("the body has more than %d bytes", large.Limit)
	case err != nil:
		return nil, invalid("the body did not arrive completely: %v", err)
	}
	return body, nil
}

func (c *call) fromBody(m protoreflect.Message, body []byte) error {
	if len(bytes.TrimSpace(body)) == 0 {
		return nil // no fields
	}
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.UseNumber()
	var value any
	if err := decoder.Decode(&value); err != nil {
		return invalid("the body is not JSON: %v", err)
	}
	if _, err := decoder.Token(); !errors.Is(err, io.EOF) {
		return invalid("the body has more than one JSON value")
	}
	object, ok := value.(map[string]any)
	if !ok {
		return invalid("the body must be a JSON object")
	}
	return fromObject(m, "", object, c.open(m.Descriptor()))
}

func invalid(format string, args ...any) error {
	return status.Errorf(codes.InvalidArgument, format, args...)
}

// fieldOf finds the field with a name among those that can be set. If there are none, all can.
func fieldOf(m protoreflect.Message, path, name string, open []protoreflect.FieldDescriptor) (protoreflect.FieldDescriptor, error) {
	f := m.Descriptor().Fields().ByName(protoreflect.Name(name))
	if f != nil && (open == nil || slices.Contains(open, f)) {
		return f, nil
	}
	var names []string
	for _, f := range open {
		names = append(names, string(f.Name()))
	}
	if len(names) == 0 {
		return nil, invalid("there is no field %s%s: this request has no fields", path, name)
	}
	return nil, invalid("there is no field %s%s: the fields are %s", path, name, strings.Join(names, ", "))
}

// fromText sets fields from the text of a query or a path.
func fromText(m protoreflect.Message, values url.Values, open []protoreflect.FieldDescriptor) error {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		f, err := fieldOf(m, "", name, open)
		if err != nil {
			return err
		}
		texts := values[name]
		if !f.IsList() && len(texts) > 1 {
			return invalid("%s is given %d times", name, len(texts))
		}
		for _, text := range texts {
			var value any = text
			switch f.Kind() {
			case protoreflect.BoolKind:
				if value, err = strconv.ParseBool(text); err != nil {
					return invalid("%s is %q, must be true or false", name, text)
				}
			case protoreflect.Int32Kind, protoreflect.Int64Kind, protoreflect.Uint32Kind, protoreflect.Uint64Kind, protoreflect.DoubleKind:
				value = json.Number(text)
			}
			set, err := one(m, f, name, value)
			switch {
			case err != nil:
				return err
			case f.IsList():
				m.Mutable(f).List().Append(set)
			default:
				m.Set(f, set)
			}
		}
	}
	return nil
}

// fromObject sets fields from a JSON object. path is that of the object, with a dot at the end.
func fromObject(m protoreflect.Message, path string, object map[string]any, open []protoreflect.FieldDescriptor) error {
	if open == nil {
		open = fieldsOf(m.Descriptor())
	}
	for _, name := range slices.Sorted(maps.Keys(object)) {
		f, err := fieldOf(m, path, name, open)
		if err != nil {
			return err
		}
		at, value := path+name, object[name]
		if value == nil {
			continue // as if it were not there
		}
		if !f.IsList() {
			set, err := one(m, f, at, value)
			if err != nil {
				return err
			}
			m.Set(f, set)
			continue
		}
		items, ok := value.([]any)
		if !ok {
			return invalid("%s must be a list", at)
		}
		list := m.Mutable(f).List()
		for i, item := range items {
			set, err := one(m, f, fmt.Sprintf("%s[%d]", at, i), item)
			if err != nil {
				return err
			}
			list.Append(set)
		}
	}
	return nil
}

func fieldsOf(message protoreflect.MessageDescriptor) []protoreflect.FieldDescriptor {
	all := make([]protoreflect.FieldDescriptor, message.Fields().Len())
	for i := range all {
		all[i] = message.Fields().Get(i)
	}
	return all
}

// one reads a single value of a field.
func one(m protoreflect.Message, f protoreflect.FieldDescriptor, at string, value any) (protoreflect.Value, error) {
	var none protoreflect.Value
	text, isText := value.(string)
	if kind := f.Kind(); isText && kind != protoreflect.StringKind && kind != protoreflect.BytesKind {
		switch bare := yamldoc.Unquoted(yamldoc.TextNode(text)); bare.Kind { // Templates quote every value.
		case yamldoc.Bool:
			value = bare.Text == "true"
		case yamldoc.Integer, yamldoc.Float:
			value = json.Number(text)
		}
	}
	number, isNumber := value.(json.Number)
	switch f.Kind() {
	case protoreflect.StringKind:
		if f.Name() == "node" {
			text = strings.ToLower(text)
		}
		if isText {
			return protoreflect.ValueOfString(text), nil
		}
		return none, invalid("%s must be a string", at)
	case protoreflect.BoolKind:
		if truth, ok := value.(bool); ok {
			return protoreflect.ValueOfBool(truth), nil
		}
		return none, invalid("%s must be true or false", at)
	case protoreflect.BytesKind:
		if data, err := base64.StdEncoding.DecodeString(text); isText && err == nil {
			return protoreflect.ValueOfBytes(data), nil
		}
		return none, invalid("%s must be a base64 string", at)
	case protoreflect.DoubleKind:
		if n, err := number.Float64(); isNumber && err == nil {
			return protoreflect.ValueOfFloat64(n), nil
		}
		return none, invalid("%s must be a number", at)
	case protoreflect.Int32Kind, protoreflect.Int64Kind:
		bits := 64
		if f.Kind() == protoreflect.Int32Kind {
			bits = 32
		}
		n, err := strconv.ParseInt(number.String(), 10, bits)
		switch {
		case !isNumber || err != nil:
			return none, invalid("%s must be a whole number", at)
		case bits == 32:
			return protoreflect.ValueOfInt32(int32(n)), nil
		}
		return protoreflect.ValueOfInt64(n), nil
	case protoreflect.Uint32Kind, protoreflect.Uint64Kind:
		n, err := strconv.ParseUint(number.String(), 10, 64)
		switch {
		case !isNumber || err != nil || f.Kind() == protoreflect.Uint32Kind && n > math.MaxUint32:
			return none, invalid("%s must be a whole number, and not negative", at)
		case f.Kind() == protoreflect.Uint32Kind:
			return protoreflect.ValueOfUint32(uint32(n)), nil
		}
		return protoreflect.ValueOfUint64(n), nil
	}
	switch f.Message().FullName() {
	case durationType:
		d, err := unit.ParseDuration(text)
		if err != nil {
			return none, invalid("%s %v", at, err)
		}
		return protoreflect.ValueOfMessage(durationpb.New(d).ProtoReflect()), nil
	case timestampType:
		t, err := time.Parse(time.RFC3339, text)
		if !isText || err != nil {
			return none, invalid("%s must be a time, such as \"2026-01-31T12:00:00Z\"", at)
		}
		return protoreflect.ValueOfMessage(timestamppb.New(t).ProtoReflect()), nil
	}
	object, ok := value.(map[string]any)
	if !ok {
		return none, invalid("%s must be an object", at)
	}
	inner := m.NewField(f)
	if f.IsList() {
		inner = inner.List().NewElement()
	}
	return inner, fromObject(inner.Message(), at+".", object, nil)
}
