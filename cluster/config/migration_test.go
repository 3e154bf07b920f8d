package config_test

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/schema"
)

// The migration pages name keys. Each of them must exist.
func TestTheKeysOfTheMigrationPagesExist(t *testing.T) {
	files, err := filepath.Glob("../../cmd/pharos/docs/migration*.md")
	if err != nil {
		t.Fatal(err)
	}
	var pages []byte
	for _, file := range files {
		page, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		pages = append(pages, page...)
	}
	named := regexp.MustCompile("`((?:vips|listeners|pools)(?:\\.[a-z_0-9]+)*)[`:]").FindAllStringSubmatch(string(pages), -1)
	if len(named) < 50 {
		t.Fatalf("the pages name %d keys only", len(named))
	}
	for _, n := range named {
		at := reflect.TypeFor[config.Config]()
		for key := range strings.SplitSeq(n[1], ".") {
			for at.Kind() == reflect.Slice || at.Kind() == reflect.Pointer {
				at = at.Elem()
			}
			var f *schema.Field
			if at.Kind() == reflect.Struct {
				f = schema.Of(at).ByKey[key]
			}
			if f == nil {
				t.Errorf("there is no key %s: %s is unknown", n[1], key)
				break
			}
			at = f.Typ
		}
	}
}
