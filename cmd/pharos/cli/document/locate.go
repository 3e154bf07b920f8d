package document

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strconv"
	"strings"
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
	elementPath  = formats.LazyRegexp(`(^|[ (])([a-z_]+)\[(\d+)\]((?:\.[\w-]+|\[\d+\])*)`)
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
		e.File, e.Line, e.Column, e.Path = m.file.name(), m.source.Line, m.source.Column, d.withLocalPaths(e.Path, m.file)
		if references, has := m.file.credentials[e.Path]; has { // The message may quote any part of the value.
			e.Message = fmt.Sprintf("is not valid with the value of %s: check a document with a similar text in its place to see why", references)
			continue
		}
		e.Message = duplicateKey().ReplaceAllLiteralString(d.withLocalPaths(hider.Replace(e.Message), m.file), "already set above")
	}
	if len(d.marks) > 0 && len(errs) > 0 {
		if at := slices.IndexFunc(d.Files, func(f *File) bool { return f.name() == errs[0].File }); at >= 0 {
			errs = yamldoc.BlameBlanks(d.Files[at].Text, errs)
			errs[0].File = d.Files[at].name()
		}
	}
	return errs
}

// Warnings translates warnings about Text into warnings about the files.
func (d *Document) Warnings(warnings []string) (located []string) {
	for _, text := range warnings {
		located = append(located, d.withLocalPaths(text, nil))
	}
	return located
}

// withLocalPaths rewrites the paths in a text, such as pools[7].name, so that they count within their file. It names
// that file unless it is the present one.
func (d *Document) withLocalPaths(text string, present *File) string {
	if len(d.Files) == 1 {
		return text
	}
	return elementPath().ReplaceAllStringFunc(text, func(path string) string {
		m := elementPath().FindStringSubmatch(path)
		i, err := strconv.Atoi(m[3])
		if err != nil || i >= len(d.origins[m[2]]) {
			return path
		}
		from := d.origins[m[2]][i]
		parts := []string{m[1] + diag.Element(m[2], from.index) + m[4]}
		if from.file != present {
			parts = append(parts, from.file.name())
		}
		return strings.Join(parts, " in ")
	})
}
