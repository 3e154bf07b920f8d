// Package document makes the one document that a node gets from an operator's files: it joins them, and resolves their
// references to secrets. It then translates the positions in the node's errors back. So nodes know neither files nor
// references, and never read anything for a document.
package document

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/api/configdoc"
	"github.com/pharos-lb/pharos/cluster/boundedfile"
	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
)

// Stdin is the path of standard input.
const Stdin = "-"

// Options say how files are read.
type Options struct {
	Stdin      io.Reader
	AllowEmpty bool // One of several files may be empty.
	// NoSecrets puts stand-ins in place of referenced secrets. Such a document is only good for a check without a cluster.
	NoSecrets bool
	// Private is a directory that no reference may lead into: the one with the command's own credentials.
	Private string
}

// Document is the result of Read.
type Document struct {
	Name    string // for messages and the audit log
	Text    []byte // It may have secrets in clear text.
	Files   []*File
	Skipped int // the number of references that got a stand-in

	origins map[string][]origin // where the elements of each top-level list come from
	marks   []mark              // in the order of Text; none if Text is the only file, unchanged
	values  []string            // the secrets that references have put into Text
}

// File is one of the files of a Document.
type File struct {
	Path string // or Stdin
	Text []byte // as it is on disk

	root        yamldoc.Node
	credentials map[string]string // the references in credentials, by the path of their field
}

func (f *File) name() string {
	if f.Path == Stdin {
		return "stdin"
	}
	return f.Path
}

func (f *File) errorAt(at yamldoc.Position, path, format string, args ...any) diag.FieldError {
	return diag.FieldError{File: f.name(), Line: at.Line, Column: at.Column, Path: path, Message: fmt.Sprintf(format, args...)}
}

// Read reads files and directories. If their content is wrong, the error is diag.FieldErrors. One file without
// references becomes the Text as it is.
func Read(paths []string, o Options) (*Document, error) {
	d := &Document{Name: strings.Join(paths, ", ")}
	if err := d.load(paths, o.Stdin); err != nil {
		return nil, fmt.Errorf("read the configuration: %w", err)
	}
	alone := len(d.Files) == 1
	if alone {
		d.Name, d.Text = d.Files[0].name(), d.Files[0].Text
		if text := yamldoc.PlainText(d.Text); !bytes.Contains(text, []byte("${env:")) && !bytes.Contains(text, []byte("${file:")) {
			return d, nil
		}
	}
	r := resolver{Options: o, document: d}
	var budget yamldoc.Budget
	for i, f := range d.Files {
		var errs diag.FieldErrors
		switch f.root, errs = budget.ReadPart(f.Text); {
		case len(errs) > 0:
			if budget.Exhausted() && i > 0 {
				errs[len(errs)-1].Message += "; the files before this one count too"
			}
			for _, e := range yamldoc.BlameBlanks(f.Text, errs) {
				e.File = f.name()
				r.errs.Add(e)
			}
		case f.root.Kind != yamldoc.Mapping && f.root.Kind != yamldoc.Null:
			r.errs.Add(f.errorAt(f.root.At, "", "is %s, must be a mapping with keys such as listeners and pools", f.root.Kind))
		case !o.AllowEmpty && len(bytes.TrimSpace(yamldoc.PlainText(f.Text))) == 0: // The command that wrote it may have failed.
			r.errs.Add(f.errorAt(yamldoc.Position{Line: 1, Column: 1}, "", "is empty, so its objects would be removed: if that is what you want, delete the file"))
		default:
			r.resolve(f)
		}
		if budget.Exhausted() {
			return nil, r.errs
		}
	}
	sections := d.join(&r.errs)
	if len(r.errs) > 0 {
		return nil, r.errs
	}
	if !alone || r.resolved > 0 {
		d.write(sections)
	}
	return d, nil
}

// load reads the files.
func (d *Document) load(paths []string, stdin io.Reader) error {
	size, seen := 0, map[string]bool{}
	for _, path := range paths {
		files, err := filesOf(path, paths)
		if err != nil {
			return err
		}
		for _, path := range files {
			f := &File{Path: path}
			if seen[filepath.Clean(path)] {
				return fmt.Errorf("%s is given twice", f.name())
			}
			if seen[filepath.Clean(path)] = true; path == Stdin {
				f.Text, err = boundedfile.ReadAll(f.name(), stdin, yamldoc.MaxDocument)
			} else {
				f.Text, err = boundedfile.ReadFile(path, yamldoc.MaxDocument)
			}
			if err != nil {
				return err
			}
			if size += len(f.Text); size > yamldoc.MaxDocument {
				return fmt.Errorf("with %s, the files are larger than the limit of %d MiB", f.name(), yamldoc.MaxDocument>>20)
			}
			d.Files = append(d.Files, f)
		}
	}
	return nil
}

// filesOf returns the documents in a directory, in the order of their names. Any other path stands for itself.
// given has all paths of the command.
func filesOf(path string, given []string) (files []string, err error) {
	if path == Stdin || !isDirectory(path) {
		return []string{path}, nil
	}
	entries, err := os.ReadDir(path)
	for _, e := range entries {
		file := filepath.Join(path, e.Name())
		within := func(other string) bool { return strings.HasPrefix(filepath.Clean(other)+"/", file+"/") }
		switch {
		case strings.ContainsAny(e.Name()[:1], ".#~"): // Other backups of editors have another extension.
		case !isDirectory(file):
			if slices.Contains([]string{".yaml", ".yml", ".json"}, strings.ToLower(filepath.Ext(file))) {
				files = append(files, file)
			}
		case !slices.ContainsFunc(given, within) && hasYAML(file):
			return nil, fmt.Errorf("the subdirectory %s has YAML files, which are not read, so their objects would be removed: add -f %[1]s, or move it out of %s", file, path)
		}
	}
	if err == nil && len(files) == 0 {
		err = fmt.Errorf("the directory %s has no *.yaml, *.yml or *.json file; subdirectories are not read", path)
	}
	return files, err
}

// hasYAML reports whether a directory tree has a YAML file that is not hidden.
func hasYAML(dir string) (found bool) {
	_ = fs.WalkDir(os.DirFS(dir), ".", func(path string, e fs.DirEntry, err error) error { // It returns no error.
		switch {
		case err != nil, path == ".":
		case strings.HasPrefix(e.Name(), "."):
			if e.IsDir() {
				return fs.SkipDir
			}
		case slices.Contains([]string{".yaml", ".yml"}, strings.ToLower(filepath.Ext(path))):
			found = true
			return fs.SkipAll
		}
		return nil
	})
	return found
}

func isDirectory(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// header returns the leading comments of the file that was made from the oldest version, so that the node still notices
// if the document would undo a later change.
func (d *Document) header() (comments []byte) {
	var oldest *configdoc.Base
	for _, f := range d.Files {
		base, said := configdoc.BaseOf(f.Text)
		if !said || oldest != nil && oldest.Version < base.Version {
			continue
		}
		oldest, comments = &base, nil
		if base.InKey { // The joined document has no keys that begin with x-.
			comments = fmt.Appendf(nil, "# %s\n", base)
			continue
		}
		for line := range bytes.Lines(yamldoc.PlainText(f.Text)) {
			if line = bytes.TrimSpace(line); bytes.HasPrefix(line, []byte("#")) {
				comments = append(append(comments, line...), '\n')
			} else if len(line) > 0 && string(line) != "---" {
				break
			}
		}
	}
	return comments
}
