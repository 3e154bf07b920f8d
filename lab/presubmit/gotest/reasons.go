package main

import (
	"fmt"
	"io"
	"regexp"
	"strings"
)

// longest is how many lines one message may have.
const longest = 20

// message matches the first line of a message from t.Error or a similar method.
var message = regexp.MustCompile(`^ +\w+\.go:\d+: `)

// reasons collects the messages from t.Error and similar methods, by package and test name.
type reasons struct {
	said map[string][]string
	left map[string]int // lines that the message may still have
}

func newReasons() reasons { return reasons{map[string][]string{}, map[string]int{}} }

func (r reasons) add(test, output string) {
	switch {
	case message.MatchString(output):
		r.said[test], r.left[test] = append(r.said[test], output), longest-1
	case strings.HasPrefix(output, "        ") && r.left[test] > 0:
		r.said[test] = append(r.said[test], output)
		r.left[test]--
	default:
		r.left[test] = 0
	}
}

// print writes the messages of a failed test, and the command that runs it alone.
func (r reasons) print(w io.Writer, of, test string) {
	if said := r.said[of+" "+test]; len(said) > 0 {
		fmt.Fprintf(w, "%s %s:\n%s    to run it alone: %s\n", of, test, strings.Join(said, ""), alone(of, test))
	}
}

const module = "github.com/pharos-lb/pharos/"

// alone returns the command that runs only this test.
func alone(of, test string) string {
	levels := strings.Split(test, "/")
	for i, name := range levels {
		levels[i] = "^" + strings.ReplaceAll(regexp.QuoteMeta(name), "'", ".") + "$"
	}
	folder := "./" + strings.TrimPrefix(of, module)
	command := fmt.Sprintf("go test %s -count 1 -run '%s'", folder, strings.Join(levels, "/"))
	if folder == "./lab/endtoend" {
		command = "make build && PHAROS_BIN=$PWD/bin/pharos " + command
	}
	return command
}
