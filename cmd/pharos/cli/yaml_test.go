package cli

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"testing"

	"go.yaml.in/yaml/v4"
	"pgregory.net/rapid"
)

func TestAnyTextIsTheSameInYAMLAsInJSON(t *testing.T) {
	text := rapid.OneOf(
		rapid.StringMatching(`[ -~\t\n\ré]{0,12}`),
		rapid.SampledFrom([]string{"? a", ".inf", "65010:1", "no", "~", "0x1f", "2026-12-21", "- a: b", "two\nlines\n", "\x7f\u0085\u2028", "<<"}),
	)
	rapid.Check(t, func(rt *rapid.T) {
		view := map[string][]string{"reasons": rapid.SliceOfN(text, 1, 3).Draw(rt, "reasons")}
		data, err := json.Marshal(view)
		if err != nil {
			rt.Fatal(err)
		}
		document, err := YAMLOfJSON(data)
		if err != nil {
			rt.Fatal(err)
		}
		var read map[string][]string
		if err := yaml.Unmarshal(document, &read); err != nil {
			rt.Fatalf("%v\n%s", err, document)
		}
		if !maps.EqualFunc(view, read, slices.Equal) {
			rt.Fatalf("%q reads as %q from\n%s", view, read, document)
		}
	})
}

func TestTextThatYAML11WouldMisreadIsQuoted(t *testing.T) {
	for _, text := range []string{"no", "On", "y", "65010:1", "1:30.5", "1_000", "0o17", "017", "0b1", "1e3", "2026-12-21", "2026-12-21T05:04:03Z", "=", "<<", "~", ""} {
		quoted := strconv.Quote(text)
		if got, err := YAMLOfJSON([]byte(quoted)); err != nil || string(got) != quoted+"\n" {
			t.Errorf("%s is written as %s, %v", quoted, got, err)
		}
	}
}
