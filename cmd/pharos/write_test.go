package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// replacesOnlyIfAllowed checks a command that writes a file. command returns its arguments for a file.
func replacesOnlyIfAllowed(t *testing.T, command func(file string) []string) {
	t.Helper()
	const precious = "what the file had"
	for _, tt := range []struct {
		name, answer, flag string
		link               bool
		refusal            string // empty: the file is replaced
	}{
		{name: "nobody answers", refusal: "add --yes"},
		{name: "the answer is no", answer: "n\n", refusal: "exists, and will be replaced"},
		{name: "the answer is yes", answer: "y\n"},
		{name: "a script says yes", flag: "--yes"},
		{name: "it is a link", flag: "--yes", link: true, refusal: "not a regular file"},
	} {
		file := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(file, []byte(precious), 0o600); err != nil {
			t.Fatal(err)
		}
		if tt.link {
			if err := os.Symlink(file, file+".link"); err != nil {
				t.Fatal(err)
			}
			file += ".link"
		}
		_, stderr, code := pharos(t, nodeFiles(), tt.answer, append(command(file), strings.Fields(tt.flag)...)...)
		if (code == 0) != (tt.refusal == "") || !strings.Contains(stderr, tt.refusal) {
			t.Errorf("%s: exit code %d: %s", tt.name, code, stderr)
		}
		if data, err := os.ReadFile(file); err != nil || (string(data) == precious) != (tt.refusal != "") {
			t.Errorf("%s: the file has %.30q, %v", tt.name, data, err)
		}
	}
}
