package document

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/api/configdoc"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
)

func TestTheLimitsOfADocumentHoldForAllFilesTogether(t *testing.T) {
	for want, text := range map[string]string{
		"aliases (*) make": "x-a: &a " + strings.Repeat("a", 1<<16) + "\nx-b: [" + strings.Repeat("*a, ", 40) + "]\n",
		"marks such as":    "#" + strings.Repeat(".", yamldoc.MaxMarks*2/3) + "\n",
		"leaves out":       "x-a:\n" + strings.Repeat("-\n", 60),
	} {
		checkout(t, files{"1.yaml": text, "2.yaml": text, "3.yaml": text})
		_, err := Read([]string{"."}, Options{})
		if got := fmt.Sprint(err); !strings.HasPrefix(got, "2.yaml:") || !strings.Contains(got, want) || strings.Contains(got, "3.yaml") {
			t.Errorf("got %v, want %q for the second file only", err, want)
		}
	}
}

func TestJoinedFilesKeepTheOldestVersionOfAnyFormat(t *testing.T) {
	checkout(t, files{
		"a.yaml": "# version 9 of cluster c1\n" + vip,
		"b.json": `{"pools": [{"name": "app"}],` + "\n" + `"x-pharos-version": "version 7 of cluster c1"}`,
	})
	d, err := Read([]string{"."}, Options{})
	if err != nil {
		t.Fatal(err)
	}
	if base, _ := configdoc.BaseOf(d.Text); base.String() != "version 7 of cluster c1" {
		t.Errorf("the document is from %s:\n%s", base, d.Text)
	}
}
