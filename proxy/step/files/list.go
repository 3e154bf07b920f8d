package files

import (
	"errors"
	"fmt"
	"html"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/proxy/localfile"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// mostListed bounds how many names of a directory are read for one request.
const mostListed = 10_000

// lister is a Store that knows what is in a directory.
type lister interface {
	// List returns the files and directories in a directory, in no order.
	List(name string) ([]fs.FileInfo, error)
}

// List implements lister. It describes a symbolic link by its target, and leaves out a link that cannot
// be followed, such as one that leads out of the root.
func (d Directory) List(name string) (all []fs.FileInfo, err error) {
	err = d.enter(func(root *os.Root) error {
		f, dir, err := openPublic(root, name)
		if err != nil {
			return err
		}
		defer func() { _ = f.Close() }()
		if !localfile.MayList(f, dir) {
			return fs.ErrPermission
		}
		entries, err := f.ReadDir(mostListed)
		if len(entries) == 0 && err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		for _, entry := range entries {
			at := path.Join(name, entry.Name())
			info, err := root.Lstat(at)
			if err != nil || entry.Type() == fs.ModeSymlink {
				var target *os.File
				if target, info, err = openPublic(root, at); err != nil {
					continue
				}
				_ = target.Close()
			}
			if info.Mode().IsRegular() || info.IsDir() && !localfile.Data.Has(info) {
				all = append(all, named{info, entry.Name()})
			}
		}
		return nil
	})
	return all, err
}

// named describes a file under the name by which a directory has it.
type named struct {
	fs.FileInfo
	name string
}

func (n named) Name() string { return n.name }

// List implements lister: names are never remembered.
func (r *cachedStore) List(string) ([]fs.FileInfo, error) {
	r.missed = true
	return nil, fs.ErrNotExist
}

// listed answers a request with the listing of a directory.
func (s *Step) listed(q *fileRequest) step.Result {
	from, ok := s.from.(lister)
	if !ok {
		return step.Result{Refusal: notFound}
	}
	all, err := from.List(q.name)
	if err != nil {
		return step.Result{Refusal: refusal(err)}
	}
	all = slices.DeleteFunc(all, func(i fs.FileInfo) bool { return !s.Hidden && strings.HasPrefix(i.Name(), ".") })
	slices.SortFunc(all, func(a, b fs.FileInfo) int {
		if a.IsDir() != b.IsDir() {
			if a.IsDir() {
				return -1
			}
			return 1
		}
		return strings.Compare(a.Name(), b.Name())
	})
	body := page(q, all)
	c := &step.Content{
		Status: http.StatusOK, Length: int64(len(body)),
		Fields: append([]http1.Field{step.Field("Content-Type", "text/html; charset=utf-8")}, s.headers...),
	}
	if !q.head {
		c.Body = body
	}
	return step.Result{Content: c}
}

// page writes a directory in HTML: each name is a link, with its time in UTC and its size in bytes.
func page(q *fileRequest, all []fs.FileInfo) []byte {
	var b strings.Builder
	title, err := url.PathUnescape(q.path)
	if err != nil {
		title = q.path
	}
	title = html.EscapeString(strings.ToValidUTF8(title, "\ufffd"))
	fmt.Fprintf(&b, "<!DOCTYPE html>\n<html>\n<head><title>Index of %s</title></head>\n<body>\n<h1>Index of %s</h1>\n<table>\n", title, title)
	if q.name != "." {
		b.WriteString("<tr><td><a href=\"../\">../</a></td></tr>\n")
	}
	for _, info := range all {
		name, size := info.Name(), fmt.Sprint(info.Size())
		if info.IsDir() {
			name, size = name+"/", "-"
		}
		link := (&url.URL{Path: name}).String() // ./ stands in front of a name with a colon
		fmt.Fprintf(&b, "<tr><td><a href=\"%s\">%s</a></td><td>%s</td><td>%s</td></tr>\n",
			html.EscapeString(link), html.EscapeString(strings.ToValidUTF8(name, "\ufffd")), info.ModTime().UTC().Format("2006-01-02 15:04"), size)
	}
	if len(all) == mostListed {
		fmt.Fprintf(&b, "<tr><td>The first %d names</td></tr>\n", mostListed)
	}
	b.WriteString("</table>\n</body>\n</html>\n")
	return []byte(b.String())
}
