package pemtext_test

import (
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config/pemtext"
)

var first, second = pemOfKind("CERTIFICATE", []byte("first")), pemOfKind("CERTIFICATE", []byte("second"))

func contents(b pemtext.Bundle) string {
	if b.Damage != nil {
		return b.Damage.Error()
	}
	var all []string
	for _, block := range b.Blocks {
		all = append(all, string(block.Bytes))
	}
	return strings.Join(all, " ")
}

func TestFilesAsTheyAreSaved(t *testing.T) {
	both := first + second
	for name, text := range map[string]string{
		"clean":                    both,
		"CRLF":                     strings.ReplaceAll(both, "\n", "\r\n"),
		"CR":                       strings.ReplaceAll(both, "\n", "\r"),
		"byte order marks":         "\uFEFF" + first + "\uFEFF" + second,
		"joined without line ends": strings.TrimSpace(first) + strings.TrimSpace(second),
		"one block is indented":    "  " + strings.ReplaceAll(first, "\n", "\n\t") + "\n" + second,
		"comments": "subject=a\n-----\n" + strings.Repeat("0a", 32) + "\n" + first + "\n--- END OF ROOTS ---\n" +
			second + "# end",
		"a block in a comment":        first + "#" + strings.ReplaceAll(first, "\n", "\n#") + "\n" + second,
		"UTF-16":                      "\xff\xfe" + strings.Join(strings.Split(both, ""), "\x00") + "\x00",
		"spaces at the ends of lines": strings.ReplaceAll(both, "\n", " \u00a0\n"),
	} {
		if got := contents(pemtext.Read(pemtext.Tidy([]byte(text)))); got != "first second" {
			t.Errorf("%s: a file has %q", name, got)
		}
		stored := pemtext.Respell(text)
		if b := pemtext.Read([]byte(stored)); contents(b) != "first second" || len(b.Rest) > 0 || pemtext.Respell(stored) != stored {
			t.Errorf("%s: a document stores %q", name, stored)
		}
	}
}

func TestNoBlockIsLeftOutSilently(t *testing.T) {
	long := pemOfKind("CERTIFICATE", []byte(strings.Repeat("long", 30)))
	lines := strings.SplitAfter(long, "\n")
	damaged := []string{
		strings.Join(lines[1:len(lines)-2], ""), strings.ReplaceAll(long, "\n", " "),
		strings.ReplaceAll("\n"+long, "\n", "\n> "),
	}
	for i := range len(long) - 1 {
		if long[i] != '\n' {
			damaged = append(damaged, long[:i]+long[i+1:])
		}
		if i >= len("-----B") {
			damaged = append(damaged, long[:i])
		}
		if i > 0 && i < len(long)-len("END CERTIFICATE-----\n") {
			damaged = append(damaged, long[i:])
		}
	}
	for _, one := range damaged {
		for _, text := range []string{first + one + "\n" + second, first + one} {
			if err := pemtext.Damage(text); err == nil || !strings.Contains(err.Error(), "block 2 ") || pemtext.Respell(text) != text {
				t.Errorf("got %v for\n%s", err, text)
			}
		}
	}
}
