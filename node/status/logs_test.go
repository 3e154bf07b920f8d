package status

import "testing"

func TestAClientsTextIsHarmless(t *testing.T) {
	for text, want := range map[string]string{
		"/café x":                            `/café x`,
		"a\x1b[2J\tb":                        `a\x1B[2J\x09b`,
		"\xff\u009b\u202e":                   `\xFF\xC2\x9B\xE2\x80\xAE`,
		"0123456789012345678901234567890123": "01234567890123456789012345678901...",
	} {
		if got := harmless([]byte(text), 32); got != want {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}
