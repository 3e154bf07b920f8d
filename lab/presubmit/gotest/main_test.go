package main

import (
	"strings"
	"testing"
)

func TestSkippedTestsAreNotCounted(t *testing.T) {
	for args, want := range map[string]string{
		"./p":                 "TestA TestB",
		"-skip ^(TestA)$ ./p": "TestB",
		"-skip TestA/one ./p": "TestA TestB",
	} {
		listed := strings.Fields("TestA TestB FuzzC ok example.com/p 0.01s")
		if got := strings.Join(withoutSkipped(listed, strings.Fields(args)), " "); got != want {
			t.Errorf("%s: counted %s, want %s", args, got, want)
		}
	}
}
