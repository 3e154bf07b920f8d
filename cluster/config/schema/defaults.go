package schema

import (
	"reflect"
	"slices"
)

// Filler fills in defaults that depend on other fields, and are stored.
type Filler interface {
	FillInDefaults(missing func(key string) bool)
}

// Resolver fills in defaults that depend on other fields, and are not stored.
type Resolver interface{ ResolveDefaults() }

// fill sets the defaults in v and in everything that v contains. If all is false, it sets only
// those that are stored. protocol is the protocol of the listener that contains v.
func fill(v reflect.Value, all bool, protocol string) {
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			fill(v.Elem(), all, protocol)
		}
	case reflect.Slice:
		if IsScalar(v.Type().Elem()) {
			return
		}
		for i := range v.Len() {
			fill(v.Index(i), all, protocol)
		}
	case reflect.Struct:
		if !IsScalar(v.Type()) {
			fillRecord(v, all, protocol)
		}
	}
}

func fillRecord(v reflect.Value, all bool, protocol string) {
	schema := Of(v.Type())
	if schema.protocol != nil {
		protocol = v.Field(schema.protocol.Index).String()
	}
	for i := range schema.Fields {
		f := &schema.Fields[i]
		if !f.Nested && !f.Default.IsValid() || len(f.Protocols) > 0 && !slices.Contains(f.Protocols, protocol) {
			continue
		}
		to := v.Field(f.Index)
		if f.Default.IsValid() && (all || f.Filled) && to.IsZero() {
			f.set(to)
			continue
		}
		if f.Nested && !(f.refers && to.IsNil()) {
			fill(to, all, protocol)
		}
	}
	if d, ok := v.Addr().Interface().(Filler); ok {
		d.FillInDefaults(func(key string) bool { return v.Field(schema.ByKey[key].Index).IsZero() })
	}
	if r, ok := v.Addr().Interface().(Resolver); ok && all {
		r.ResolveDefaults()
	}
}

// FillIn sets the fields of a record to their defaults if they are zero. It is for a record
// that a program created. record is a pointer to a struct.
func FillIn(record any) { fill(reflect.ValueOf(record).Elem(), false, "") }

// FillInAll does the same, and sets defaults that are not stored, too.
func FillInAll(record any) { fill(reflect.ValueOf(record).Elem(), true, "") }

// Over returns a copy of a record in which each key that is not set has the value of a wider record.
func Over[T any](record, wider T) T {
	own, other := reflect.ValueOf(&record).Elem(), reflect.ValueOf(wider)
	for _, f := range Of(own.Type()).Fields {
		if own.Field(f.Index).IsZero() {
			own.Field(f.Index).Set(other.Field(f.Index))
		}
	}
	return record
}
