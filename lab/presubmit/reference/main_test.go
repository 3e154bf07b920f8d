package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestReference(t *testing.T) {
	dir := t.TempDir()
	source := "package x\n" + `
// Config is all.
type Config struct {
	// Pools are sets
	// of servers.
	Pools []Pool ` + "`json:\"pools\"`" + `
}

// Pool is one set.
type Pool struct {
	Weight *int ` + "`json:\"weight\" default:\"1\" range:\"(0..256\" off:\"-1\"` // a | share" + `
	// Mode is how the weight counts.
	Mode Mode ` + "`json:\"mode\" required:\"true\" words:\"a b\" for:\"http\"`" + `
	On bool ` + "`json:\"on\"`" + ` // On (RFC 1) is sent
	// Most is what it may have. Absent: no limit. It is the default size.
	Most int ` + "`json:\"most\" unit:\"bytes\" range:\"1024..3145728\"`" + `
	Spare *Spare ` + "`json:\"spare\"` // a standby; absent: none. More follows" + `
	Other *Empty ` + "`json:\"other\"`" + `
}

// Empty has nothing to set. Nobody has to name it.
type Empty struct{}

// Spare stands in
// for ${pool}.
//
// See max_fails.
type Spare struct {
	Rank int ` + "`json:\"rank\"`" + `
}

const (
	ModeA Mode = "a" // twice
	ModeB Mode = "b"
)

type Unused struct{ X int ` + "`json:\"x\"`" + ` }
`
	if err := os.WriteFile(filepath.Join(dir, "x.go"), []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	m, err := load(dir, []byte("pools: [{weight: 3, mode: a}]"))
	if err != nil {
		t.Fatal(err)
	}
	got, err := m.page()
	if err != nil {
		t.Fatal(err)
	}
	_, tables, _ := strings.Cut(string(got), "\n## Top-level keys\n")
	tables, _, _ = strings.Cut(tables, "\n## Variables\n")
	want := strings.ReplaceAll(`
| key | meaning | value | default |
|---|---|---|---|
| [pools.](#pools) | Sets of servers. | list |  |

## pools

One set.

'''yaml
# under pools:
- weight: 3
  mode: a
'''

| key | meaning | value | default |
|---|---|---|---|
| 'weight' | A \| share. | number; above 0, up to 256; -1 turns it off | '1' |
| 'mode' | How the weight counts. | a, b; for http listeners | required |
| 'on' | On (RFC 1) is sent. | true or false | 'false' |
| 'most' | What it may have. It is the default size. | size in bytes; 1KiB to 3MiB | no limit |
| [spare.](#poolsspare) | A standby. More follows. | mapping | none |
| [other.](#poolsother) |  | mapping |  |

Values of 'mode':

- 'a': twice
- 'b'

## pools.spare

Stands in for '${pool}'.

See 'max_fails'.

| key | meaning | value | default |
|---|---|---|---|
| 'rank' |  | number |  |

## pools.other

Has nothing to set. Nobody has to name it.

It has no keys.
`, "'", "`")
	if diff := cmp.Diff(want, tables); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if _, err := load(t.TempDir(), nil); err == nil {
		t.Error("a directory without a model was read")
	}
}
