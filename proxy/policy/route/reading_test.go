package route

import (
	"math/rand/v2"
	"regexp"
	"testing"
)

func TestReadingKeepsWhatWasSent(t *testing.T) {
	tests := []struct{ path, text, sent string }{
		{"/v1/x", "/v1/x", "/v1/x"},
		{"/%76%31/x", "/v1/x", "/%76%31/x"},
		{"/a/../v1/x", "/v1/x", "/v1/x"},
		{"/a/%2E./v1/./x", "/v1/x", "/v1/x"},
		{"/v1/a%20b", "/v1/a b", "/v1/a%20b"},
		{"/v1/%c3%a9%3F", "/v1/é?", "/v1/%c3%a9%3F"},
		{"/v1/a%2fb%25", "/v1/a%2Fb%25", "/v1/a%2fb%25"},
		{"/v1/a%2Bb%3Bc", "/v1/a+b;c", "/v1/a%2Bb%3Bc"},
		{"/v1/%zz", "/v1/%zz", "/v1/%zz"},
	}
	for _, tt := range tests {
		if r := Read([]byte(tt.path)); string(r.Text) != tt.text || string(r.Sent(0)) != tt.sent {
			t.Errorf("%s reads %s and was sent as %s, want %s and %s", tt.path, r.Text, r.Sent(0), tt.text, tt.sent)
		}
	}
}

// If a path and its normalised reading are cut at the same place, the rest of the
// path normalises to the rest of the reading.
func TestReadingAndWhatWasSentStaySideBySide(t *testing.T) {
	pieces := []string{"/", "/", ".", "..", "a", "B", "%2F", "%2f", "%25", "%2B", "%2e", "%2E%2e", "%61", "%c3%a9", ";", "+", "~"}
	random := rand.New(rand.NewPCG(1, 2))
	for range 20_000 {
		path := []byte("/")
		for range random.IntN(10) {
			path = append(path, pieces[random.IntN(len(pieces))]...)
		}
		r := Read(path)
		again, ok := normalise(nil, r.Sent(0), strict)
		if !ok || string(again) != string(r.Text) {
			t.Fatalf("%s reads %s; %s, which was sent for it, reads %s", path, r.Text, r.Sent(0), again)
		}
		for i := 1; i <= len(r.Text); i++ {
			if r.Text[i-1] != '/' {
				continue // only a rest that begins a segment can be normalised by itself
			}
			rest, ok := normalise(nil, append([]byte("/"), r.Sent(i)...), strict)
			if !ok || string(rest) != "/"+string(r.Text[i:]) {
				t.Fatalf("%s: after %s comes %s, which reads %s, want /%s", path, r.Text[:i], r.Sent(i), rest, r.Text[i:])
			}
		}
	}
}

func TestExpandTakesWhatWasSentForAGroup(t *testing.T) {
	regex := regexp.MustCompile(`^/re/(é?)([^/]*)/?(x)?$`)
	r := Read([]byte("/re/%C3%A9a%2Bb"))
	if got := string(r.Expand(nil, regex, "/got/$2-$1-$3", regex.FindSubmatchIndex(r.Text))); got != "/got/a%2Bb-%C3%A9-" {
		t.Errorf("expanded to %s", got)
	}
}
