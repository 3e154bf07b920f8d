package main

import (
	_ "embed"
	"strings"
)

// versionFile has the version, so that a build from any copy of the source knows it, with or without a tag.
//
//go:embed VERSION
var versionFile string

var version = strings.TrimSpace(versionFile)
