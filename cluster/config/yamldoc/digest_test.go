package yamldoc

import "testing"

func TestADigestDependsOnlyOnTheContent(t *testing.T) {
	groups := [][]string{
		{"a: [b, c]", "# comment\na:\n  - b\n  - c\n", "x-list: &list [b, c]\na: *list"},
		{"a: [c, b]"},
		{"a: [bc]"},
		{"a: [[b], c]"},
		{"a: [[b, c]]"},
		{"a: {b: c}"},
		{"ab: c"},
		{"a: bc"},
		{"a: 1"},
		{`a: "1"`, "a: '1'"},
		{"a:"},
		{"a: null", "a: ~"},
		{`a: ""`},
		{"a: []"},
		{"a: {}"},
	}
	var d Digester
	seen := map[Digest]int{}
	for i, group := range groups {
		for _, text := range group {
			root, errs := Read([]byte(text))
			if len(errs) > 0 {
				t.Fatal(errs)
			}
			digest := d.Of(&root)
			if other, ok := seen[digest]; ok && other != i {
				t.Errorf("%q has the digest of %q", text, groups[other][0])
			}
			seen[digest] = i
		}
	}
	if len(seen) != len(groups) {
		t.Errorf("%d digests for %d contents", len(seen), len(groups))
	}
}
