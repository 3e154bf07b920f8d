package document

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strconv"
	"sync"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/credential"
	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/formats"
	"github.com/pharos-lb/pharos/cluster/config/schema"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
)

var (
	index        = formats.LazyRegexp(`\[\d+\]`)
	leadingPath  = formats.LazyRegexp(`^([a-z_]+)\[(\d+)\]`)
	duplicateKey = formats.LazyRegexp(`already set in line \d+$`)
)

// LocateError does Locate for the field errors in a node's answer. It returns err, which may be any error.
func (d *Document) LocateError(err error) error {
	if answer, ok := errors.AsType[*client.Error](err); ok {
		answer.FieldErrors = d.Locate(answer.FieldErrors)
	}
	return err
}

// Locate translates errors of Text into errors of the files, without the values of references.
func (d *Document) Locate(errs diag.FieldErrors) diag.FieldErrors {
	decoded := sync.OnceValue(func() *schema.Decoder {
		root, _ := yamldoc.Read(d.Text) // It has no syntax errors if a field has an error.
		return schema.Decode(root, new(config.Config), config.DocumentOptions())
	})
	hider := credential.Hider(d.values)
	errs = slices.Clone(errs)
	for i := range errs {
		e := &errs[i]
		if e.Line == 0 && e.Path != "" && !decoded().Missing(e.Path) { // The checks against the cluster's state know only paths.
			if at := decoded().Locate(diag.FieldErrors{*e}); len(at) > 0 {
				e.File, e.Line, e.Column = d.Name, at[0].Line, at[0].Column
			}
		}
		if len(d.marks) == 0 || e.Line == 0 {
			e.Message = hider.Replace(e.Message)
			continue
		}
		after := sort.Search(len(d.marks), func(k int) bool {
			return cmp.Or(cmp.Compare(d.marks[k].written.Line, e.Line), cmp.Compare(d.marks[k].written.Column, e.Column)) > 0
		})
		m := d.marks[max(after-1, 0)]
		e.File, e.Line, e.Column, e.Path = m.file.name(), m.source.Line, m.source.Column, m.localPath(e.Path)
		if references, has := m.file.credentials[e.Path]; has { // The message may quote any part of the value.
			e.Message = fmt.Sprintf("is not valid with the value of %s: check a document with a similar text in its place to see why", references)
			continue
		}
		e.Message = duplicateKey().ReplaceAllLiteralString(hider.Replace(e.Message), "already set above")
	}
	if len(d.marks) > 0 && len(errs) > 0 {
		if at := slices.IndexFunc(d.Files, func(f *File) bool { return f.name() == errs[0].File }); at >= 0 {
			errs = yamldoc.BlameBlanks(d.Files[at].Text, errs)
			errs[0].File = d.Files[at].name()
		}
	}
	return errs
}

// localPath returns the path of the marked field, or of a part of it, with the indexes that it has in its file.
func (m mark) localPath(path string) string {
	return index().ReplaceAllStringFunc(path, func(written string) string {
		if len(m.indexes) > 0 {
			written, m.indexes = diag.Element("", m.indexes[0]), m.indexes[1:]
		}
		return written
	})
}

// Warnings adds the file to the warnings that begin with a path, and counts within that file.
func (d *Document) Warnings(warnings []string) (located []string) {
	for _, text := range warnings {
		if m := leadingPath().FindStringSubmatch(text); m != nil && len(d.Files) > 1 {
			if i, err := strconv.Atoi(m[2]); err == nil && i < len(d.origins[m[1]]) {
				from := d.origins[m[1]][i]
				text = from.file.name() + ": " + diag.Element(m[1], from.index) + text[len(m[0]):]
			}
		}
		located = append(located, text)
	}
	return located
}
