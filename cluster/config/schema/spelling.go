package schema

import (
	"reflect"
	"strconv"
	"strings"
	"time"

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
	case t.Kind() == reflect.String || t.Kind() == reflect.Struct:
		return n, nil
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
