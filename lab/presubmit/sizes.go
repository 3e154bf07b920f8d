package presubmit

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
)

// These limits keep each file, package and type to one job. Generated code does not count.
const (
	maxLines   = 600 // of a file
	maxFiles   = 40  // of a package, without tests
	maxMethods = 60  // of a type, without tests
)

// maxChangelogBytes keeps the changelog a summary for users, and not a list of commits.
const maxChangelogBytes = 12_000

// Sizes checks the limits for files, packages, types and the changelog.
func Sizes(root string) (Report, error) {
	var r Report
	sources, err := readSources(root)
	if err != nil {
		return r, err
	}
	// Layout reports a missing changelog.
	if info, err := os.Stat(filepath.Join(root, "CHANGELOG.md")); err == nil && info.Size() > maxChangelogBytes {
		r.errorf("CHANGELOG.md: %d bytes exceed the limit of %d: summarize, and move upgrade details to %s/upgrade-notes.md", info.Size(), maxChangelogBytes, manual)
	}
	files, methods := map[string]int{}, map[string]int{}
	for _, s := range sources {
		if s.generated {
			continue
		}
		r.Checked++
		if lines := bytes.Count(s.data, []byte("\n")); lines > maxLines {
			r.errorf("%s: %d lines exceed the limit of %d: split it by concern", s.path, lines, maxLines)
		}
		if s.test {
			continue
		}
		files[s.dir()]++
		file, err := parser.ParseFile(token.NewFileSet(), s.path, s.data, parser.SkipObjectResolution)
		if err != nil {
			return r, err
		}
		for _, d := range file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && f.Recv != nil {
				methods[s.dir()+"."+receiverType(f)]++
			}
		}
	}
	for dir, n := range files {
		if n > maxFiles {
			r.errorf("%s: %d source files exceed the limit of %d: move one of its jobs to a new package", dir, n, maxFiles)
		}
	}
	for name, n := range methods {
		if n > maxMethods {
			r.errorf("%s: %d methods exceed the limit of %d: move one of its jobs, with the fields for it, to a new type", name, n, maxMethods)
		}
	}
	return r, nil
}

// receiverType returns the name of a method's type, without a star or type parameters.
func receiverType(f *ast.FuncDecl) string {
	for n := range ast.Preorder(f.Recv.List[0].Type) {
		if name, ok := n.(*ast.Ident); ok {
			return name.Name
		}
	}
	return ""
}
