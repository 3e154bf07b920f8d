package configdoc

import (
	"encoding/json"
	"testing"
)

func TestADocumentNamesItsVersionInEveryFormat(t *testing.T) {
	later := []byte("# version 9 of cluster c1; keep this line\n")
	for _, document := range []string{
		"# version 7 of cluster c1; keep this line\npools: []\n",
		string(WithBase([]byte(`{"pools":[]}`), 7, later)),
		string(WithBase([]byte(`{}`), 8, []byte("# version 7 of cluster c1\n"))),
		"{\r\n  \"pools\": [],\r\n  \"x-pharos-version\" :  \"version 7 of cluster c1\"\r\n}",
		"pools: [{name: x-pharos-version}]\nx-pharos-version: version 7 of cluster\n  c1\n",
	} {
		if base, said := BaseOf([]byte(document)); !said || base.String() != "version 7 of cluster c1" {
			t.Errorf("got %s for %s", base, document)
		}
		if document[0] == '{' && !json.Valid([]byte(document)) {
			t.Errorf("%s is not JSON", document)
		}
	}
	if base, said := BaseOf([]byte(`{"pools": []}`)); said {
		t.Errorf("a document without a version is from %s", base)
	}
}
