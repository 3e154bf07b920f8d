package schema

import (
	"cmp"
	"encoding/base64"
	"math"
	"net/netip"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/formats"
	"github.com/pharos-lb/pharos/cluster/config/unit"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
)

// text reads a string. It refuses a number without quotes, since YAML changes some numbers
// (010, 1e3).
func (r *Decoder) text(path string, n yamldoc.Node) (string, bool) {
	switch n.Kind {
	case yamldoc.Text:
		return n.Text, true
	case yamldoc.Integer, yamldoc.Float, yamldoc.Bool:
		if r.loose {
			return n.Text, true
		}
		r.wrong(path, n, "is %s, must be text: put it in quotes", n.Kind)
	default:
		r.wrong(path, n, "is %s, must be text", n.Kind)
	}
	return "", false
}

// token reads a text that must have a certain format, such as an address. It accepts a number
// without quotes, since the check of the format treats it like any other text, and quotes would
// not help.
func (r *Decoder) token(path string, n yamldoc.Node) (string, bool) {
	if n.Kind == yamldoc.Integer || n.Kind == yamldoc.Float {
		return n.Text, true
	}
	return r.text(path, n)
}

// shaped reports whether a text field may look like a number.
func (f *Field) shaped() bool {
	return f.Format == "community" || f.Format == "large_community" || f.Format == "waf_rule" || len(f.Words) > 0 && f.Words[0][0] >= '0' && f.Words[0][0] <= '9'
}

// boolean reads true or false. Versions of YAML disagree on yes, no, on and off, so it refuses them.
func (r *Decoder) boolean(path string, n yamldoc.Node, to reflect.Value) {
	switch {
	case n.Kind == yamldoc.Bool:
		to.SetBool(n.Text == "true")
	case truth(n) != "":
		r.wrong(path, n, "is %s, must be true or false: write %s", diag.Quote(n.Text), truth(n))
	default:
		r.wrong(path, n, "is %s, must be true or false", n.Kind)
	}
}

// integer reads a whole number in plain decimal digits that the field's type holds. The checks
// find out later whether it is within the field's bounds.
func (r *Decoder) integer(path string, n yamldoc.Node, to reflect.Value, f *Field) {
	if n.Kind == yamldoc.Bool && f.truth != "" {
		n = yamldoc.Node{Kind: yamldoc.Integer, At: n.At, Text: map[string]string{"true": f.truth, "false": "0"}[n.Text]}
	}
	within := limitsOf(to.Type())
	if f.Named != "" {
		switch within.high = Named - 1; {
		case n.Text == f.Named:
			to.SetUint(Named)
			return
		case n.Kind == yamldoc.Text && yamldoc.Unquoted(n).Kind == yamldoc.Text:
			r.wrong(path, n, "is %s, must be a whole number or %s", diag.Quote(n.Text), f.Named)
			return
		}
	}
	v, ok := r.digits(path, n, within, f)
	switch {
	case !ok:
	case to.CanUint():
		to.SetUint(uint64(v))
	default:
		to.SetInt(v)
	}
}

// span is the range of an integer type.
type span struct{ low, high int64 }

func limitsOf(t reflect.Type) span {
	switch t.Kind() {
	case reflect.Uint16:
		return span{0, math.MaxUint16}
	case reflect.Uint32:
		return span{0, math.MaxUint32}
	default:
		return span{math.MinInt64, math.MaxInt64}
	}
}

func (r *Decoder) digits(path string, n yamldoc.Node, within span, f *Field) (int64, bool) {
	if r.loose {
		n = inDigits(n)
	}
	switch n.Kind {
	case yamldoc.Integer, yamldoc.Float, yamldoc.Text:
	default:
		r.wrong(path, n, "is %s, must be a whole number", n.Kind)
		return 0, false
	}
	digits := strings.TrimPrefix(n.Text, "-")
	plain := digits != "" && strings.Trim(digits, "0123456789") == ""
	switch {
	case n.Kind == yamldoc.Text && (!plain || n.Quoted && !r.FillIn):
		r.wrong(path, n, "is text, must be a whole number")
		return 0, false
	case !plain || (len(digits) > 1 && digits[0] == '0'):
		r.wrong(path, n, "is %s, must be a whole number in plain decimal digits", diag.Shorten(n.Text))
		return 0, false
	}
	v, err := strconv.ParseInt(n.Text, 10, 64)
	if err != nil || v < within.low || v > within.high {
		r.wrong(path, n, "is %s, must be %s", diag.Shorten(n.Text), f.values())
		return 0, false
	}
	return v, true
}

// inDigits converts a whole number in another notation, such as 262_144, 0x40000, 1e5 or one in
// quotes, into plain decimal digits.
func inDigits(n yamldoc.Node) yamldoc.Node {
	if n.Kind != yamldoc.Integer && n.Kind != yamldoc.Float && n.Kind != yamldoc.Text {
		return n
	}
	v, err := strconv.ParseInt(n.Text, 0, 64)
	if err != nil {
		f, err := strconv.ParseFloat(n.Text, 64)
		if v = int64(f); err != nil || float64(v) != f {
			return n
		}
	}
	return yamldoc.Node{Kind: yamldoc.Integer, At: n.At, Text: strconv.FormatInt(v, 10)}
}

// truth returns the meaning of a word for yes or no, in any version of YAML and any letter
// case: "true", "false" or "" if it is no such word.
func truth(n yamldoc.Node) string {
	if n.Kind != yamldoc.Text && n.Kind != yamldoc.Bool {
		return ""
	}
	switch strings.ToLower(n.Text) {
	case "true", "yes", "on":
		return "true"
	case "false", "no", "off":
		return "false"
	}
	return ""
}

// values says which numbers a field takes.
func (f *Field) values() string {
	if f.Bounds != nil {
		return f.Bounds.String()
	}
	return diag.AnyOf(f.Words)
}

// fraction reads a decimal number, with or without a point.
func (r *Decoder) fraction(path string, n yamldoc.Node, to reflect.Value, f *Field) {
	if n.Kind != yamldoc.Integer && n.Kind != yamldoc.Float {
		r.wrong(path, n, "is %s, must be a number", n.Kind)
		return
	}
	whole, decimals, point := strings.Cut(strings.TrimPrefix(n.Text, "-"), ".")
	digits := func(s string) bool { return s != "" && strings.Trim(s, "0123456789") == "" }
	v, err := strconv.ParseFloat(n.Text, 64)
	switch {
	case !digits(whole) || point && !digits(decimals) || len(whole) > 1 && whole[0] == '0':
		r.wrong(path, n, "is %s, must be a number in plain decimal digits", diag.Shorten(n.Text))
	case err != nil:
		r.wrong(path, n, "is %s, must be %s", diag.Shorten(n.Text), f.values())
	default:
		to.SetFloat(v)
	}
}

// duration reads a duration such as 2s, 50ms or 1m30s.
func (r *Decoder) duration(path string, n yamldoc.Node, to *time.Duration) {
	v, err := time.ParseDuration(n.Text)
	if n.Kind == yamldoc.Text && err == nil {
		*to = v
		return
	}
	switch kind := yamldoc.Unquoted(n).Kind; {
	case kind == yamldoc.Integer || kind == yamldoc.Float:
		r.wrong(path, n, "has no unit: write %[1]ss for seconds, %[1]sms for milliseconds", diag.Shorten(n.Text))
	case n.Kind != yamldoc.Text:
		r.wrong(path, n, "is %s, must be a duration such as 2s or 500ms", n.Kind)
	default:
		_, reason := unit.ParseDuration(n.Text) // It is nil for days in stored data.
		r.wrong(path, n, "is %s, %v", diag.Quote(n.Text), cmp.Or(reason, unit.ErrDuration))
	}
}

// address reads an IP address.
func (r *Decoder) address(path string, n yamldoc.Node, to *netip.Addr) {
	s, ok := r.token(path, n)
	if !ok {
		return
	}
	a, err := netip.ParseAddr(s)
	if err != nil {
		if p, err := netip.ParsePrefix(formats.CIDR(s)); err == nil {
			r.wrong(path, n, "is %s, must be one address, not a network: remove /%d, or write /%d", diag.Quote(s), p.Bits(),
				p.Addr().BitLen())
		} else {
			r.wrong(path, n, "is %s, must be an IPv4 or IPv6 address", diag.Quote(s))
		}
		return
	}
	*to = a
}

// addressPort reads address:port.
func (r *Decoder) addressPort(path string, n yamldoc.Node, to *netip.AddrPort) {
	s, ok := r.token(path, n)
	if !ok {
		return
	}
	a, err := netip.ParseAddrPort(s)
	if err != nil {
		if _, err := netip.ParseAddr(s); err == nil {
			r.wrong(path, n, "is %s: the port is missing", diag.Quote(s))
		} else {
			r.wrong(path, n, "is %s, must be address:port such as 10.0.1.10:8080 or [2001:db8::1]:8080", diag.Quote(s))
		}
		return
	}
	*to = a
}

// prefix reads a network.
func (r *Decoder) prefix(path string, n yamldoc.Node, to *netip.Prefix) {
	s, ok := r.token(path, n)
	if !ok {
		return
	}
	p, err := netip.ParsePrefix(s)
	if err != nil {
		if a, err := netip.ParseAddr(s); err == nil && a.IsUnspecified() {
			r.wrong(path, n, "is %s: the prefix length is missing: write %s/0 for all addresses", diag.Quote(s), a)
		} else {
			r.wrong(path, n, "is %s, must be a network such as 10.0.0.0/8 or 2001:db8::/32", diag.Quote(s))
		}
		return
	}
	*to = p
}

// bytes reads base64 (RFC 4648 4), and ignores white space.
func (r *Decoder) bytes(path string, n yamldoc.Node, to reflect.Value) {
	s, ok := r.text(path, n)
	if !ok {
		return
	}
	b, err := base64.StdEncoding.Strict().DecodeString(strings.Join(strings.Fields(s), ""))
	if err != nil {
		r.wrong(path, n, "must be base64 (RFC 4648 4)")
		return
	}
	if len(b) > 0 {
		to.SetBytes(b)
	}
}

// statuses reads a list of HTTP statuses and ranges of them, such as "200-299". It also checks
// them, since their positions are known only here.
func (r *Decoder) statuses(path string, n yamldoc.Node, to *[]int) {
	if n.Kind != yamldoc.List {
		r.wrong(path, n, "is %s, must be %s", n.Kind, listShape(n, reflect.TypeFor[int]()))
		return
	}
	seen := map[int]bool{}
	for i, item := range n.Items {
		child := diag.Element(path, i)
		from, until, ok := r.statusRange(child, item)
		if !ok {
			r.broken[path] = true
			continue
		}
		for s := from; s <= until; s++ {
			if seen[s] {
				r.broken[path] = true
				r.errorf(child, item.At, "%d is already in the list", s)
				break
			}
			seen[s] = true
			*to = append(*to, s)
		}
	}
}

func (r *Decoder) statusRange(path string, n yamldoc.Node) (from, until int, ok bool) {
	if n.Kind == yamldoc.Null {
		r.wrong(path, n, "is empty: give it a value or remove it")
		return 0, 0, false
	}
	const low, high = 200, 599
	if a, b, ok := strings.Cut(n.Text, "-"); ok && n.Kind == yamldoc.Text && len(a) == 3 && len(b) == 3 {
		from, err := strconv.Atoi(a)
		until, err2 := strconv.Atoi(b)
		if err != nil || err2 != nil || from < low || until > high || from > until {
			r.wrong(path, n, "is %s, must be a range within %d-%d", diag.Quote(n.Text), low, high)
			return 0, 0, false
		}
		return from, until, true
	}
	if n.Kind == yamldoc.Text && strings.Trim(n.Text, "0123456789") != "" {
		r.wrong(path, n, `is %s, must be a status or a range such as "200-299"`, diag.Quote(n.Text))
		return 0, 0, false
	}
	f := Field{Bounds: boundsOf("200..599", "")}
	v, ok := r.digits(path, n, span{low, high}, &f)
	return int(v), int(v), ok
}
