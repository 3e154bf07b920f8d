// Package docs has the pages of the manual, which "pharos docs" shows.
package docs

import "embed"

// Pages has a Markdown file for each topic.
//
//go:embed *.md
var Pages embed.FS
