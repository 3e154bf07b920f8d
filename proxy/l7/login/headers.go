// Package login keeps track of logins that authenticate a connection instead of a request: NTLM and Negotiate (RFC 4559).
// After such a login, a server takes every request on that connection for the user's, without any header. So the
// connection must carry only that client's requests, and all legs of the handshake must use it.
package login

import (
	"bytes"
	"encoding/base64"

	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// Leg says which part of a login's handshake a request is.
type Leg uint8

// The values of Leg.
const (
	None  Leg = iota // The request has no credentials for a connection.
	First            // It starts a login. With Kerberos, it usually completes the login too.
	Later            // It responds to a challenge.
)

// In returns the leg of a request with these header fields.
func In(fields []http1.Field) (leg Leg) {
	for i := range fields {
		if f := &fields[i]; len(f.Name) == len("authorization") || len(f.Name) == len("proxy-authorization") {
			leg = max(leg, legOf(f.Name, f.Value))
		}
	}
	return leg
}

// InHead is like In, for a request head in HTTP/1.1 form.
func InHead(head []byte) (leg Leg) {
	for line := range bytes.Lines(head) {
		name, value, _ := bytes.Cut(line, []byte(":"))
		leg = max(leg, legOf(name, value))
	}
	return leg
}

func legOf(name, value []byte) Leg {
	if !http1.EqualFold(name, "authorization") && !http1.EqualFold(name, "proxy-authorization") {
		return None
	}
	switch token, found := tokenIn(value); {
	case !found:
		return None
	case startsLogin(token):
		return First
	}
	return Later
}

// startsLogin reports whether a token is NTLM's NEGOTIATE_MESSAGE, or the initial token of GSS-API (RFC 2743 section 3.1).
func startsLogin(token []byte) bool {
	var buffer [9]byte
	n, _ := base64.StdEncoding.Decode(buffer[:], token[:min(len(token), 12)]) // A malformed token starts nothing.
	return string(buffer[:n]) == "NTLMSSP\x00\x01" || n > 0 && buffer[0] == 0x60
}

// Continues reports whether a response is a challenge that the client must respond to on the same connection.
func Continues(res *http1.Response) bool {
	token, _ := challengeIn(res)
	return len(token) > 0
}

// Demanded reports whether a response asks for a login of its connection.
func Demanded(res *http1.Response) bool {
	_, demanded := challengeIn(res)
	return demanded
}

// challengeIn returns the token with which a response continues a handshake. It is empty if the response only offers one.
func challengeIn(res *http1.Response) (token []byte, demanded bool) {
	if res.Status != 401 && res.Status != 407 {
		return nil, false
	}
	for i := range res.Fields {
		f := &res.Fields[i]
		if !http1.EqualFold(f.Name, "www-authenticate") && !http1.EqualFold(f.Name, "proxy-authenticate") {
			continue
		}
		token, found := tokenIn(f.Value)
		if len(token) > 0 {
			return token, true
		}
		demanded = demanded || found
	}
	return nil, demanded
}

// schemes log in a connection. Windows also uses Kerberos and Nego2 in the way of Negotiate.
var schemes = [...]string{"ntlm", "negotiate", "kerberos", "nego2"}

// tokenIn looks for one of the schemes in a list of challenges or credentials (RFC 9110 section 11.6), and returns its token.
// It also finds a scheme inside a quoted string, which only keeps a connection from being shared.
func tokenIn(list []byte) (token []byte, found bool) {
	for element := range bytes.SplitSeq(list, []byte(",")) {
		element = bytes.TrimSpace(element)
		for _, scheme := range &schemes {
			if len(element) < len(scheme) || !http1.EqualFold(element[:len(scheme)], scheme) {
				continue
			}
			// No space is required, since some servers only test for the prefix.
			if token = bytes.TrimSpace(element[len(scheme):]); len(token) > 0 {
				return token, true
			}
			found = true
		}
	}
	return nil, found
}
