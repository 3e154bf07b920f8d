package schema

import (
	"encoding/base64"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
)

// Encode converts a struct of the model into a node. It leaves out fields that are zero,
// since reading the node gives the same struct without them.
func Encode(v reflect.Value) yamldoc.Node { return (*Encoder)(nil).record(v) }

// Encoder describes many objects, one after the other, in the same memory. If it is nil, each node has
// its own.
type Encoder struct{ pairs []yamldoc.Pair }

// Next does the same as Encode. The node is valid until the next call.
func (d *Encoder) Next(v reflect.Value) yamldoc.Node {
	d.pairs = d.pairs[:0]
	return d.record(v)
}

// room returns an empty list with room for n pairs.
func (d *Encoder) room(n int) []yamldoc.Pair {
	if d == nil {
		return slices.Grow([]yamldoc.Pair(nil), n)
	}
	if cap(d.pairs)-len(d.pairs) < n {
		d.pairs = make([]yamldoc.Pair, 0, 2*cap(d.pairs)+n)
	}
	at := len(d.pairs)
	d.pairs = d.pairs[:at+n]
	return d.pairs[at : at : at+n]
}

func (d *Encoder) record(v reflect.Value) yamldoc.Node {
	n := yamldoc.Node{Kind: yamldoc.Mapping}
	schema := Of(v.Type())
	var few [32]*Field
	set := few[:0]
	for i := range schema.Fields {
		if f := &schema.Fields[i]; f.Always || !v.Field(f.Index).IsZero() || f == schema.variables && needsVariablesKey(v) {
			set = append(set, f)
		}
	}
	n.Pairs = d.room(len(set))
	for _, f := range set {
		n.Pairs = append(n.Pairs, yamldoc.Pair{Key: f.Key, Value: d.value(v.Field(f.Index), f)})
	}
	return n
}

// needsVariablesKey reports whether the literal texts of a templated record would be read as having variables.
func needsVariablesKey(v reflect.Value) bool {
	if !v.CanAddr() {
		own := reflect.New(v.Type()).Elem()
		own.Set(v)
		v = own
	}
	return v.Addr().Interface().(templated).ImpliesVariables()
}

// EncodeValue converts the value of one field into a node.
func EncodeValue(v reflect.Value, f *Field) yamldoc.Node { return (*Encoder)(nil).value(v, f) }

func (d *Encoder) value(v reflect.Value, f *Field) yamldoc.Node {
	var known any // The method Interface copies the value, so it is called only if the type may be one of these.
	if k := v.Kind(); k == reflect.Int64 || f.Statuses || v.Type() == reflect.TypeFor[[]byte]() || k == reflect.Struct && IsScalar(v.Type()) {
		known = v.Interface()
	}
	switch s := known.(type) {
	case time.Duration:
		return yamldoc.Node{Kind: yamldoc.Text, Text: FormatDuration(s), IsDuration: true}
	case netip.Addr, netip.AddrPort, netip.Prefix:
		return yamldoc.TextNode(s.(fmt.Stringer).String())
	case []byte:
		return yamldoc.TextNode(base64.StdEncoding.EncodeToString(s))
	case []int:
		if f.Statuses {
			return encodeStatuses(s)
		}
	}
	switch v.Kind() {
	case reflect.Pointer:
		return d.value(v.Elem(), f)
	case reflect.Slice:
		n := yamldoc.Node{Kind: yamldoc.List}
		if !v.IsNil() {
			n.Items = make([]yamldoc.Node, v.Len())
		}
		for i := range n.Items {
			n.Items[i] = d.value(v.Index(i), f)
		}
		return n
	case reflect.Map:
		if alone := v.MapIndex(reflect.ValueOf(SingleKey)); f.Single && v.Len() == 1 && alone.IsValid() {
			return d.value(alone, f)
		}
		keys := v.MapKeys()
		slices.SortFunc(keys, func(a, b reflect.Value) int { return strings.Compare(a.String(), b.String()) })
		n := yamldoc.Node{Kind: yamldoc.Mapping}
		for _, key := range keys {
			n.Pairs = append(n.Pairs, yamldoc.Pair{Key: key.String(), Value: d.value(v.MapIndex(key), f)})
		}
		return n
	case reflect.Struct:
		return d.record(v)
	case reflect.String:
		return yamldoc.Node{Kind: yamldoc.Text, Text: v.String(), Secret: f.secret}
	case reflect.Bool:
		return yamldoc.Node{Kind: yamldoc.Bool, Text: strconv.FormatBool(v.Bool())}
	case reflect.Float64:
		return yamldoc.Node{Kind: yamldoc.Float, Text: strconv.FormatFloat(v.Float(), 'f', -1, 64)}
	case reflect.Int:
		return yamldoc.Node{Kind: yamldoc.Integer, Text: strconv.FormatInt(v.Int(), 10)}
	default:
		if f.Named != "" && v.Uint() == Named {
			return yamldoc.TextNode(f.Named)
		}
		return yamldoc.Node{Kind: yamldoc.Integer, Text: fmt.Sprint(v)}
	}
}

// encodeStatuses writes three or more consecutive statuses as a range.
func encodeStatuses(statuses []int) yamldoc.Node {
	n := yamldoc.Node{Kind: yamldoc.List}
	for len(statuses) > 0 {
		run := 1
		for run < len(statuses) && statuses[run] == statuses[0]+run {
			run++
		}
		item := yamldoc.TextNode(fmt.Sprintf("%d-%d", statuses[0], statuses[run-1]))
		if run < 3 {
			item, run = yamldoc.Node{Kind: yamldoc.Integer, Text: strconv.Itoa(statuses[0])}, 1
		}
		n.Items, statuses = append(n.Items, item), statuses[run:]
	}
	return n
}

// FormatDuration writes a duration without the zero units that
// [time.Duration.String] ends with: 1m, not 1m0s.
func FormatDuration(d time.Duration) string {
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = strings.TrimSuffix(s, "0s")
	}
	if strings.HasSuffix(s, "h0m") {
		s = strings.TrimSuffix(s, "0m")
	}
	return s
}
