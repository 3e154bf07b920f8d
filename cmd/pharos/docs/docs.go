// Package docs has the pages of the manual, which "pharos docs" shows.
package docs

import "embed"

// Pages has a Markdown file for each topic.
//
//go:embed *.md
var Pages embed.FS

// NodeFileSchema describes the keys of the node file, in the form of config.JSONSchema. It is generated with node-file.md.
//
//go:embed node-file.json
var NodeFileSchema string
