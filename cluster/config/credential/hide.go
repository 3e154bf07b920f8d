package credential

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/formats"
)

// HiddenText stands for a secret in a message.
const HiddenText = "(secret)"

// Hider returns a replacer that removes these credentials, which are in clear text, from messages.
func Hider(credentials []string) *strings.Replacer {
	const distinct = 6 // A shorter text may be a part of any word.
	var pairs []string
	longestFirst := func(a, b string) int { return cmp.Or(cmp.Compare(len(b), len(a)), cmp.Compare(a, b)) }
	for _, text := range slices.Compact(slices.SortedFunc(slices.Values(credentials), longestFirst)) {
		pairs = append(pairs, strconv.Quote(text), HiddenText, diag.Quote(text), HiddenText)
		if len(text) >= distinct {
			pairs = append(pairs, text, HiddenText)
		}
	}
	return strings.NewReplacer(pairs...)
}

// Opened returns the clear text of a sealed credential. If there is no opener or it fails, the result is another text
// that is valid in the same field, so that the rest of the configuration can be checked.
func (c Credential) Opened(open Opener) (text string, err error) {
	if open != nil {
		if text, err = open(Purpose, c.Text); err == nil {
			return text, nil
		}
	}
	if c.kind == passwordHash {
		return "$2y$05$" + c.ID()[:53], err
	}
	if c.kind == wafRules {
		return "# " + c.ID(), err
	}
	return c.ID(), err
}

var sealedText = formats.LazyRegexp(SealedPrefix + `[A-Za-z0-9+/=]+(\$\{\.\.\.\})?`)

// WithoutSealed replaces the sealed texts within a value.
func WithoutSealed(value string) string {
	if !strings.Contains(value, SealedPrefix) {
		return value
	}
	return strings.NewReplacer(`"`+HiddenText+`"`, HiddenText).Replace(sealedText().ReplaceAllString(value, HiddenText))
}
