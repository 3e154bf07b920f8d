package presubmit

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
)

// manual is the directory of the manual's pages. Comments may cite these pages without the directory.
const manual = "cmd/pharos/docs"

var (
	// chapterOf matches the citation of a chapter in a comment, such as architecture.md, "Ports".
	chapterOf = regexp.MustCompile(`([\w./-]+\.md), "([^"]+)"`)
	// linked matches a Markdown link to another document or to a heading.
	linked      = regexp.MustCompile(`\]\(([\w./-]+\.md)?(#[\w-]+)?\)`)
	commentLine = regexp.MustCompile(`\n\s*// ?`)
	headingLine = regexp.MustCompile(`(?m)^#+ +(.+)$`)
	notInAnchor = regexp.MustCompile(`[^\w -]`)
)

// Citations checks that each chapter that a comment cites exists. It checks the same for the pages
// and headings that documents link to.
func Citations(root string) (Report, error) {
	var r Report
	sources, err := readSources(root)
	if err != nil {
		return r, err
	}
	for _, s := range sources {
		for _, m := range chapterOf.FindAllStringSubmatch(commentLine.ReplaceAllString(string(s.data), " "), -1) {
			if s.test && strings.HasPrefix(s.path, "lab/presubmit/") {
				continue // examples of this rule
			}
			r.Checked++
			text, ok := page(root, s.dir(), m[1])
			if !ok || !hasHeading(text, func(h string) bool { return h == m[2] }) {
				r.errorf("%s: cites %s, %q, which is not there", s.path, m[1], m[2])
			}
		}
	}
	return r, filepath.WalkDir(root, func(file string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && file != root && (strings.HasPrefix(entry.Name(), ".") || entry.Name() == "bin"):
			return filepath.SkipDir
		case entry.IsDir() || path.Ext(file) != ".md":
			return nil
		}
		name, err := filepath.Rel(root, file)
		if err != nil {
			return err
		}
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		r.links(root, filepath.ToSlash(name), string(text))
		return nil
	})
}

func (r *Report) links(root, name, text string) {
	for _, m := range linked.FindAllStringSubmatch(text, -1) {
		r.Checked++
		to, ok := text, true
		if m[1] != "" {
			to, ok = page(root, path.Dir(name), m[1])
		}
		anchor := strings.TrimPrefix(m[2], "#")
		if !ok || anchor != "" && !hasHeading(to, func(h string) bool { return anchorOf(h) == anchor }) {
			r.errorf("%s: links to %s%s, which is not there", name, m[1], m[2])
		}
	}
}

// page reads a document. It looks for the name in the given directory, and in the manual's directory.
func page(root, folder, name string) (text string, ok bool) {
	for _, at := range []string{path.Join(folder, name), path.Join(manual, name)} {
		if b, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(at))); err == nil {
			return string(b), true
		}
	}
	return "", false
}

func hasHeading(text string, is func(heading string) bool) bool {
	for _, m := range headingLine.FindAllStringSubmatch(text, -1) {
		if is(m[1]) {
			return true
		}
	}
	return false
}

// anchorOf returns the name by which links refer to a heading.
func anchorOf(heading string) string {
	return strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(heading), ""), " ", "-")
}
