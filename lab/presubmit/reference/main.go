// Command reference generates the reference of the configuration, or of the node file, in Markdown, and the JSON Schema.
// It reads the model's source: the comments give the meaning of each key, and the tags give its allowed values. Examples
// are parts of a document that the model's own tests read.
package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "reference:", err)
		os.Exit(1)
	}
}

func run() error {
	if len(os.Args) < 4 {
		return errors.New("usage: reference DIR EXAMPLE FILE..., where EXAMPLE can be a directory with the parts of a document, and a FILE ends in .md or .json")
	}
	example, err := readDocument(os.Args[2])
	if err != nil {
		return err
	}
	m, err := load(os.Args[1], example)
	if err != nil {
		return err
	}
	for _, file := range os.Args[3:] {
		generate := m.page
		if filepath.Ext(file) == ".json" {
			generate = m.jsonSchema
		}
		text, err := generate()
		if err != nil {
			return err
		}
		if err := os.WriteFile(file, text, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// nodeFile is the start of the node file's page.
const nodeFile = `# The node file

Settings that apply to only one node are in pharos.yaml in its data directory, /var/lib/pharos. ` + "`pharos init`" + ` and
` + "`pharos join`" + ` write it; ` + "`pharos upgrade`" + ` applies your changes to the running node.`
