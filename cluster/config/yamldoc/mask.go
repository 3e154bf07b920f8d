package yamldoc

import (
	"bytes"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode/utf16"
	"unicode/utf8"
)

// The library follows YAML 1.1 in two points in which YAML 1.2 has changed so that it can read all of JSON. It takes
// U+0085, U+2028 and U+2029 for line breaks, and it refuses surrogate pairs such as
// \ud83d\ude00. So it gets a stand-in for each such character, and for the backslashes of such a pair.
// So does the last colon of an IPv6 address in [2001:db8::], which would otherwise make the address a key.

// standIn is added to a character. The sum is in the private use plane 16.
const standIn = 0x100000

var oldLineBreaks = []rune{0x85, 0x2028, 0x2029}

func needsStandIn(r rune) bool { return slices.Contains(oldLineBreaks, r) }

// surrogatePair also matches an escaped backslash, which begins no escape.
var surrogatePair = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`\\\\|\\u[dD][89abAB][[:xdigit:]]{2}\\u[dD][c-fC-F][[:xdigit:]]{2}`)
})

const maskedBackslash, maskedColon = string(standIn + '\\'), string(standIn + ':')

// mask puts in the stand-ins, and reports whether there are any. Lines and columns stay as they are.
func mask(text []byte) (_ []byte, masked bool) {
	if bytes.Contains(text, []byte(`\ud`)) || bytes.Contains(text, []byte(`\uD`)) {
		text = surrogatePair().ReplaceAllFunc(text, func(pair []byte) []byte {
			if len(pair) == len(`\\`) {
				return pair
			}
			masked = true
			return bytes.ReplaceAll(pair, []byte(`\`), []byte(maskedBackslash))
		})
	}
	for _, end := range []string{",", "]", "}"} {
		if bytes.Contains(text, []byte("::"+end)) {
			text, masked = bytes.ReplaceAll(text, []byte("::"+end), []byte(":"+maskedColon+end)), true
		}
	}
	// Three searches are many times faster than a test of each character.
	if !slices.ContainsFunc(oldLineBreaks, func(r rune) bool { return bytes.ContainsRune(text, r) }) || !utf8.Valid(text) {
		return text, masked
	}
	return bytes.Map(func(r rune) rune {
		if needsStandIn(r) {
			return r + standIn
		}
		return r
	}, text), true
}

// unmask undoes mask for a scalar. escapes says that it was in double quotes.
func unmask(s string, escapes bool) string {
	s = strings.Map(func(r rune) rune {
		if needsStandIn(r-standIn) || r == standIn+':' {
			return r - standIn
		}
		return r
	}, s)
	if !escapes {
		return strings.ReplaceAll(s, maskedBackslash, `\`)
	}
	parts := strings.Split(s, maskedBackslash+"u")
	units := utf16.Encode([]rune(parts[0]))
	for _, part := range parts[1:] {
		digits := part[:min(len(part), 4)]
		unit, _ := strconv.ParseUint(digits, 16, 16) // mask has matched the digits.
		units = append(append(units, uint16(unit)), utf16.Encode([]rune(part[len(digits):]))...)
	}
	return string(utf16.Decode(units))
}
