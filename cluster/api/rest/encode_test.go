package rest

import (
	"encoding/json"
	"testing"
)

func TestTextsAreWrittenAsPackageJSONWritesThem(t *testing.T) {
	texts := []string{"", "web/b1", "ä", "\u2028"}
	for b := range 256 {
		texts = append(texts, string([]byte{'a', byte(b)}))
	}
	for _, text := range texts {
		if want, _ := json.Marshal(text); string(appendText(nil, text)) != string(want) {
			t.Errorf("%q is written as %s, want %s", text, appendText(nil, text), want)
		}
	}
}
