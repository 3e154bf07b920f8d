package drillcmd

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/lab/report"
)

// outputFlags holds the format of a report, and the file to write it to.
type outputFlags struct {
	format string
	file   string // empty: standard output, or for html a new file; "-": standard output
}

func (o *outputFlags) register(cmd *cobra.Command) {
	cmd.Flags().StringVarP(&o.format, "output", "o", "table", "table, json, html, or svg: a picture of the worst run")
	cmd.Flags().StringVar(&o.file, "out", "", "file to write the report to (default standard output; for html a new file, whose name is printed)")
}

// check returns an error if the report could not be written. It runs before the drill breaks
// anything.
func (o *outputFlags) check() error {
	if !slices.Contains([]string{"table", "json", "html", "svg"}, o.format) {
		return fmt.Errorf("--output %q: must be table, json, html or svg", o.format)
	}
	file, mode := o.file, uint32(unix.W_OK)
	switch {
	case file == "-" || file == "" && o.format != "html":
		return nil
	case file == "":
		file = "."
	}
	info, err := os.Stat(file)
	switch {
	case err == nil && info.IsDir() && o.file != "":
		return fmt.Errorf("--out %s: this is a directory: name a file in it", o.file)
	case errors.Is(err, fs.ErrNotExist):
		file, mode = filepath.Dir(file), unix.W_OK|unix.X_OK
	case err != nil:
		return fmt.Errorf("--out %s: %w", o.file, err)
	}
	if err := unix.Access(file, mode); err != nil {
		return fmt.Errorf("the report could not be written to %s: %w: name another file with --out", file, err)
	}
	return nil
}

// write writes a report.
func (o *outputFlags) write(stdout io.Writer, d report.Document) error {
	return o.one(stdout, written{d.Table, d.JSON, d.HTML, d.SVG, d.Word() + "  " + d.Verdict, reportName(d)})
}

// writeComparison writes a comparison.
func (o *outputFlags) writeComparison(stdout io.Writer, c report.Comparison) error {
	return o.one(stdout, written{c.Table, c.JSON, c.HTML, nil, c.Verdict, "drill-" + c.A.ID + "-" + c.B.ID + ".html"})
}

// written has the functions that write a report or a comparison in each format.
type written struct {
	table, json, html, svg func(io.Writer) error
	sentence               string // printed if the report goes to a file
	name                   string // name of the new file, if the user gives none
}

func (o *outputFlags) one(stdout io.Writer, r written) error {
	write := r.table
	switch o.format {
	case "json":
		write = r.json
	case "html":
		write = r.html
	case "svg":
		if write = r.svg; write == nil {
			return errors.New("--output svg: this format is not available for a comparison: use html")
		}
	}
	if o.file == "-" || o.file == "" && o.format != "html" {
		return write(stdout)
	}
	name, flags := o.file, os.O_WRONLY|os.O_CREATE|os.O_TRUNC
	if name == "" {
		name, flags = r.name, os.O_WRONLY|os.O_CREATE|os.O_EXCL
	}
	file, err := os.OpenFile(name, flags, 0o666)
	if err != nil {
		return fmt.Errorf("write the report: %w", err)
	}
	if err := errors.Join(write(file), file.Close()); err != nil {
		return fmt.Errorf("write the report to %s: %w", name, err)
	}
	_, err = fmt.Fprintf(stdout, "%s\nThe report is in %s\n", r.sentence, name)
	return err
}

// reportName returns the name for the new file of a report. It has the name of the drill, and
// the report's id or, if there is none, its time.
func reportName(d report.Document) string {
	word := "none"
	if len(d.Runs) > 0 {
		word = strings.Map(func(r rune) rune {
			if r >= 'a' && r <= 'z' || r >= '0' && r <= '9' || r == '-' {
				return r
			}
			return -1
		}, d.Runs[0].Drill)
	}
	if d.ID != "" {
		return "drill-" + word + "-" + d.ID + ".html"
	}
	return "drill-" + word + "-" + d.Started.Format("20060102-150405") + ".html"
}
