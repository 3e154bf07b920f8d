package schema

import (
	"errors"
	"net/netip"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/formats"
	"github.com/pharos-lb/pharos/cluster/config/pemtext"
	"github.com/pharos-lb/pharos/cluster/config/unit"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
)

// sizeUnits has the values of the tag "unit", in bytes.
var sizeUnits = map[string]int64{"bytes": unit.Byte, "MB": unit.MB}

// mayHavePEM reports whether a field is for certificates, keys or revocation lists.
func (f *Field) mayHavePEM() bool {
	return f.Format == "chain" || f.Format == "certificates" || f.Format == "public_keys" || f.Key == "client_crl" || f.Key == "key"
}

// respell converts a text that stands for a value of type t, such as "80", "true", 10MB or 1d, into the spelling in
// which the value is stored. It returns any other text as it is, for the type's reader to accept or refuse.
func (f *Field) respell(n yamldoc.Node, t reflect.Type) (yamldoc.Node, error) {
	as := func(kind yamldoc.Kind, text string) (yamldoc.Node, error) {
		return yamldoc.Node{Kind: kind, At: n.At, Text: text}, nil
	}
	switch {
	case t.Kind() == reflect.String && f.mayHavePEM():
		n.Text = pemtext.Respell(n.Text)
		return n, nil
	case t.Kind() == reflect.String && f.Notation == NotationNode:
		return as(yamldoc.Text, strings.ToLower(n.Text))
	case t.Kind() == reflect.String:
		n.Text = formats.Respell(f.Format, n.Text)
		return n, nil
	case t == reflect.TypeFor[netip.Addr]():
		return as(yamldoc.Text, formats.BareAddress(n.Text))
	case t == reflect.TypeFor[netip.Prefix]():
		return as(yamldoc.Text, formats.CIDR(n.Text))
	case t.Kind() == reflect.Struct:
		return n, nil
	case f.Notation == NotationASN && (f.Named == "" || n.Text != f.Named):
		asn, ok := formats.ParseASN(n.Text) // YAML calls 1.10 a fraction, but the node has the digits as they were written.
		if !ok {
			return n, errors.New(strings.TrimSuffix("must be an AS number such as 65000, AS65000 or 1.10 (asdot), or "+f.Named, ", or "))
		}
		return as(yamldoc.Integer, strconv.FormatUint(uint64(asn), 10))
	case t == reflect.TypeFor[time.Duration]():
		if !strings.ContainsAny(n.Text, "dw") {
			return n, nil
		}
		d, err := unit.ParseDuration(n.Text)
		if err != nil {
			return n, err
		}
		return as(yamldoc.Text, FormatDuration(d))
	}
	// Templates quote every value, so it means what it would mean without the quotes.
	if bare := yamldoc.Unquoted(n); bare.Kind != yamldoc.Text && bare.Kind != yamldoc.Null {
		return bare, nil
	}
	if f.Unit == "" {
		return n, nil
	}
	size, err := unit.ParseSize(n.Text, sizeUnits[f.Unit])
	if err != nil {
		return n, err
	}
	return as(yamldoc.Integer, strconv.FormatInt(size, 10))
}

// switched returns the record for which true or false stands. given is false if the key counts as left out.
func (r *Decoder) switched(path string, n yamldoc.Node, f *Field) (record yamldoc.Node, given bool) {
	record = yamldoc.Node{Kind: yamldoc.Mapping, At: n.At}
	switch on := truth(n) == "true"; {
	case !on && f.Switch == SwitchRefused:
		r.wrong(path, n, "is %s, but this key cannot turn the feature off: remove it for the default", n.Text)
	case yamldoc.Unquoted(n).Kind != yamldoc.Bool:
		r.wrong(path, n, "is %s, must be a mapping, true or false: write %s", diag.Quote(n.Text), truth(n))
	case on:
		return record, true
	case f.Switch == SwitchEnabled:
		record.Pairs = []yamldoc.Pair{{Key: "enabled", At: n.At, Value: yamldoc.Unquoted(n)}}
		return record, true
	}
	return n, false
}

// withLowerKeys returns a copy of a mapping, since aliases share their nodes.
func withLowerKeys(n yamldoc.Node) yamldoc.Node {
	n.Pairs = slices.Clone(n.Pairs)
	for i := range n.Pairs {
		n.Pairs[i].Key = strings.ToLower(n.Pairs[i].Key)
	}
	return n
}
