package auth

import (
	"bytes"
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/pharos-lb/pharos/proxy/step"
)

// claimSet has the claims of a token (RFC 7519 section 4). They are decoded on demand, since most are never needed.
type claimSet struct{ values map[string]jsontext.Value }

var (
	errNoObject      = errors.New("the claims are not one JSON object")
	errRepeatedClaim = errors.New("a claim is repeated")
)

// decoders has idle values of *jsontext.Decoder.
var decoders = sync.Pool{New: func() any { return new(jsontext.Decoder) }}

// UnmarshalJSON checks the syntax of all claims, and keeps views of data. It refuses a repeated claim, since a server that
// reads the token again might use the other value.
func (c *claimSet) UnmarshalJSON(data []byte) error {
	d := decoders.Get().(*jsontext.Decoder)
	defer decoders.Put(d)
	d.Reset(bytes.NewBuffer(data), jsontext.AllowInvalidUTF8(true), jsontext.AllowDuplicateNames(true))
	if first, err := d.ReadToken(); err != nil || first.Kind() != '{' {
		return errNoObject
	}
	c.values = make(map[string]jsontext.Value)
	for {
		token, err := d.ReadToken()
		if err != nil {
			return err
		}
		if token.Kind() == '}' {
			break
		}
		name := token.String()
		value, err := d.ReadValue()
		if err != nil {
			return err
		}
		if c.values[name] != nil {
			return errRepeatedClaim
		}
		end := int(d.InputOffset())
		c.values[name] = data[end-len(value) : end] // The decoder's own view expires with the next read.
	}
	if _, err := d.ReadToken(); !errors.Is(err, io.EOF) {
		return errNoObject
	}
	return nil
}

// registered returns the claims that decide whether a token is valid. It leaves out sub and jti, which must be strings,
// since some issuers write numbers.
func (c claimSet) registered() (claims jwt.Claims, err error) {
	date := func(name string) (at *jwt.NumericDate) {
		if value := c.values[name]; value != nil && value.Kind() != 'n' {
			at = new(jwt.NumericDate)
			err = cmp.Or(err, at.UnmarshalJSON(value))
		}
		return at
	}
	claims.Expiry, claims.NotBefore, claims.IssuedAt = date("exp"), date("nbf"), date("iat")
	if value := c.values["iss"]; value.Kind() == '"' {
		claims.Issuer = unquote(value)
	} else if value != nil && value.Kind() != 'n' {
		err = jwt.ErrInvalidClaims
	}
	if value := c.values["aud"]; value.Kind() == '"' {
		claims.Audience = jwt.Audience{unquote(value)}
	} else if value != nil {
		err = cmp.Or(err, claims.Audience.UnmarshalJSON(value))
	}
	return claims, err
}

// unquote returns a JSON string whose syntax was checked. Invalid UTF-8 becomes U+FFFD.
func unquote(value jsontext.Value) string {
	text, _ := jsontext.AppendUnquote(make([]byte, 0, 64), value)
	return string(text)
}

// decode returns a value whose syntax was checked. It keeps numbers as they are written: a float64 would turn a long user ID
// into that of another user.
func decode(value jsontext.Value) (v any) {
	if value.Kind() == '"' {
		return unquote(value)
	}
	d := json.NewDecoder(bytes.NewReader(value))
	d.UseNumber()
	_ = d.Decode(&v)
	return v
}

// addTo adds the edits for claim_headers. A header is removed if its claim is missing or cannot be written, since
// the server would believe the client's own.
func (c claimSet) addTo(edits *step.Edits, claims map[string]string) {
	for _, header := range slices.Sorted(maps.Keys(claims)) {
		if text, ok := claimText(c.find(claims[header])); ok {
			edits.Set = append(edits.Set, step.Field(header, text))
		} else {
			edits.Remove = append(edits.Remove, header)
		}
	}
}

// find returns a claim, or nil.
func (c claimSet) find(name string) any { return findIn(c.values, name, decode) }

// findIn returns the member of an object that a name with dots leads to, or nil. Any dot may be a part of a member's name,
// since many issuers name claims by URLs. Longer names are tried first.
func findIn[V any](object map[string]V, name string, decoded func(V) any) any {
	if value, ok := object[name]; ok {
		return decoded(value)
	}
	for dot := strings.LastIndexByte(name, '.'); dot >= 0; dot = strings.LastIndexByte(name[:dot], '.') {
		value, ok := object[name[:dot]]
		if !ok {
			continue
		}
		if inner, ok := decoded(value).(map[string]any); ok {
			return findIn(inner, name[dot+1:], func(v any) any { return v })
		}
	}
	return nil
}

// user returns a claim that is a string or a number, or "".
func (c claimSet) user(name string) string {
	switch v := c.find(name).(type) {
	case string:
		return v
	case json.Number:
		return v.String()
	}
	return ""
}

// claimText returns a claim as the value of a header field. It refuses texts that the server would read as something
// else, such as an item of a list that has a comma.
func claimText(claim any) (text string, ok bool) {
	switch v := claim.(type) {
	case string:
		return v, arrivesUnchanged(v)
	case json.Number:
		return v.String(), true
	case bool:
		return strconv.FormatBool(v), true
	case []any:
		items := make([]string, len(v))
		for i, item := range v {
			if items[i], ok = claimText(item); !ok || strings.Contains(items[i], ",") {
				return "", false
			}
		}
		return strings.Join(items, ","), ok
	}
	return "", false
}
