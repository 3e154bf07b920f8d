package main

import (
	"os"
	"regexp"
	"testing"
)

func TestTheChangelogStartsWithThisVersion(t *testing.T) {
	log, err := os.ReadFile("../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	if heading := regexp.MustCompile(`(?m)^## (\S+)`).FindStringSubmatch(string(log)); heading == nil || heading[1] != version {
		t.Errorf("the first heading is %q, want %s", heading, version)
	}
}
