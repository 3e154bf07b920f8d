package report

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestIndent(t *testing.T) {
	for _, tc := range []struct{ name, in, want string }{
		{"numbers stay on a line", `{"a":[1,2,3],"b":"x"}`, "{\n  \"a\": [1,2,3],\n  \"b\": \"x\"\n}"},
		{"objects do not", `[{"a":1},{"b":[{"c":[]}]}]`, "[\n  {\n    \"a\": 1\n  },\n  {\n    \"b\": [\n      {\n        \"c\": []\n      }\n    ]\n  }\n]"},
		{"nothing in it", `{"a":{},"b":[]}`, "{\n  \"a\": {},\n  \"b\": []\n}"},
		{"marks within strings", `["a,b]","{\"x\":1}","\\"]`, `["a,b]","{\"x\":1}","\\"]`},
		{"a string with marks as a value", `{"a":"],:{\\\"\\"}`, "{\n  \"a\": \"],:{\\\\\\\"\\\\\"\n}"},
		{"a plain value", `3`, `3`},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if diff := cmp.Diff(tc.want, string(indent([]byte(tc.in)))); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

// The JSON has the same meaning after it was broken into lines.
func FuzzIndent(f *testing.F) {
	f.Add([]byte(`{"a":[1,{"b":"]"},[[]]],"c":{}}`))
	f.Add([]byte(`"\"\\"`))
	f.Fuzz(func(t *testing.T, in []byte) {
		var compact, back bytes.Buffer
		if json.Compact(&compact, in) != nil {
			return
		}
		if err := json.Compact(&back, indent(compact.Bytes())); err != nil || !bytes.Equal(compact.Bytes(), back.Bytes()) {
			t.Errorf("%q became %q: %v", compact.Bytes(), back.Bytes(), err)
		}
	})
}

func TestParseRefuses(t *testing.T) {
	good, err := os.ReadFile(filepath.Join("testdata", "passed.json"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Parse(good); err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct{ name, old, new, says string }{
		{"no JSON", "{", "", "invalid character"},
		{"a newer schema", `"schema": 1`, `"schema": 2`, "its schema is 2, but this version reads schema 1"},
		{"no schema", `"schema"`, `"scheme"`, "its schema is 0"},
		{"columns of different lengths", `"late_us": [40,`, `"late_us": [`, "runs[0]: probes.late_us: 599 values for 600 probes"},
		{"an index of no name", `"nodes": ["","n1","n2","n3"]`, `"nodes": ["","n1"]`, "probes.node: name index 2 is out of range"},
		{"a negative index", `"node": [1,`, `"node": [-1,`, "probes.node: name index -1 is out of range"},
		{"an unknown outcome", `"outcome": ".`, `"outcome": "z`, `probes.outcome: 'z' at 0`},
		{"not every time", `"late_us"`, `"due_us": [1,2], "late_us"`, "probes.due_us: 2 values for 600 probes"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if !strings.Contains(string(good), tc.old) {
				t.Fatalf("the golden has no %s", tc.old)
			}
			_, err := Parse([]byte(strings.Replace(string(good), tc.old, tc.new, 1)))
			if !errors.Is(err, ErrDocument) || !strings.Contains(err.Error(), tc.says) {
				t.Errorf("err = %v, want an ErrDocument with %q", err, tc.says)
			}
		})
	}
}

// A document of a later version of the same schema has more fields.
func TestParsePassesOverWhatItDoesNotKnow(t *testing.T) {
	d, err := Parse([]byte(`{"schema":1,"mood":"good","runs":[{"drill":"drain","weather":{"rain":false}}]}`))
	if err != nil || len(d.Runs) != 1 || d.Runs[0].Drill != "drain" {
		t.Errorf("%+v, %v", d, err)
	}
}

func FuzzParse(f *testing.F) {
	for _, d := range []Document{document(checked()), document(killed(80*milli, "n1"), invalid())} {
		for i := range d.Runs { // large ones take too long to be made smaller
			d.Runs[i].Probes = newProbes(killed(milli, "n2").Verdict.Probes[:3], madeEvery)
			d.Runs[i].Windows = d.Runs[i].Windows[:2]
		}
		text, err := json.Marshal(d)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(text)
	}
	f.Add([]byte(`{"schema":1,"runs":[{"probes":{"outcome":".K","late_us":[1,2],"connect_us":[1,2],"took_us":[1,2],"node":[0,0],"nodes":[""],"backend":[0,0],"backends":[""],"detail":[0,0],"details":[""]}}]}`))
	f.Fuzz(func(t *testing.T, in []byte) {
		d, err := Parse(in)
		if err != nil {
			return
		}
		var text bytes.Buffer
		if err := d.Table(&text); err != nil {
			t.Fatal(err)
		}
		text.Reset()
		if err := d.HTML(&text); err != nil {
			t.Fatal(err)
		}
		text.Reset()
		if err := d.JSON(&text); err != nil {
			t.Fatalf("accepted %q but cannot write it: %v", in, err)
		}
		again, err := Parse(text.Bytes())
		if err != nil {
			t.Fatalf("wrote %q, which does not parse: %v", text.Bytes(), err)
		}
		var second bytes.Buffer
		if err := again.JSON(&second); err != nil || second.String() != text.String() {
			t.Errorf("changed on the way: %v\n%s", err, cmp.Diff(text.String(), second.String()))
		}
	})
}
