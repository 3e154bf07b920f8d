package main

import (
	"os"
	"regexp"
	"testing"

	"github.com/pharos-lb/pharos/cluster/compat"
)

func TestTheChangelogStartsWithThisVersionAndThePreviousOne(t *testing.T) {
	log, err := os.ReadFile("../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	headings := regexp.MustCompile(`(?m)^## (\S+)`).FindAllStringSubmatch(string(log), 2)
	if len(headings) < 2 || headings[0][1] != version || headings[1][1] != compat.PreviousRelease {
		t.Errorf("the headings are %q, want %s and %s", headings, version, compat.PreviousRelease)
	}
}
