package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"strings"
	"time"

	"github.com/goccy/go-yaml"
	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pharos-lb/pharos/cmd/pharos/top"
)

const (
	formatTable = "table"
	formatWide  = "wide"
	formatJSON  = "json"
	formatYAML  = "yaml"
)

func validFormat(cmd *cobra.Command, format string) error {
	switch format {
	case formatTable, formatWide, formatJSON, formatYAML:
		return nil
	}
	return usage(cmd, "-o %q: must be table, wide, json or yaml", format)
}

// asTable reports whether the output is a table for people, not data for scripts.
func (o *options) asTable() bool { return o.output == formatTable || o.output == formatWide }

// show prints a view. The output is JSON or YAML, by the json tags of the view, or the table
// that the function table writes, with tabs between the cells.
func (o *options) show(cmd *cobra.Command, view any, table func(io.Writer)) error {
	out := cmd.OutOrStdout()
	var buffer bytes.Buffer
	if o.asTable() {
		table(&buffer)
		return layOut(out, buffer.String(), o.output == formatWide)
	}
	encoder := json.NewEncoder(&buffer)
	encoder.SetIndent("", "  ")
	encoder.SetEscapeHTML(false) // people should be able to read "1 -> 3"
	if err := encoder.Encode(view); err != nil {
		return fmt.Errorf("print as %s: %w", o.output, err)
	}
	data := o.withStale(buffer.Bytes())
	var err error
	if o.output == formatYAML {
		if data, err = yamlOfJSON(data); err != nil {
			return fmt.Errorf("print as yaml: %w", err)
		}
	}
	_, err = fmt.Fprintln(out, strings.TrimRight(string(data), "\n"))
	return err
}

// yamlOfJSON writes a JSON document as YAML, with its keys in the same order.
func yamlOfJSON(data []byte) ([]byte, error) {
	var document any
	if err := yaml.UnmarshalWithOptions(data, &document, yaml.UseOrderedMap()); err != nil {
		return nil, err
	}
	return yaml.MarshalWithOptions(document, yaml.CustomMarshaler(func(text string) ([]byte, error) {
		if needsQuotes.MatchString(text) {
			return json.Marshal(text)
		}
		return yaml.Marshal(text)
	}))
}

// needsQuotes matches text that needs quotes, but that goccy/go-yaml v1.19.2 writes without
// them. It would be read as something else: control characters get lost, "? a" is a mapping,
// ".inf" is a number, and for YAML 1.1 the community 65010:1 is a number to the base of 60.
var needsQuotes = regexp.MustCompile(`[[:cntrl:]]|^[?.]|^[0-9]+(:[0-9]+)+$`)

// row writes one line of a table. A text with tabs or line breaks stays in its cell.
func row(w io.Writer, cells ...any) {
	line := make([]byte, 0, 128)
	for i, cell := range cells {
		if i > 0 {
			line = append(line, '\t')
		}
		text, is := cell.(string)
		if !is {
			text = fmt.Sprint(cell)
		}
		if _, heading := cell.(wide); !heading {
			text = top.Printable(strings.ReplaceAll(text, "\n", " "), "")
		}
		line = append(line, cmp.Or(text, "-")...)
	}
	_, _ = w.Write(append(line, '\n'))
}

func yesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

// stamp converts a time for JSON. It returns nil if there is none.
func stamp(t *timestamppb.Timestamp) *time.Time {
	if t == nil {
		return nil
	}
	at := t.AsTime()
	return &at
}

// clock formats a time for tables.
func clock(t *time.Time) string {
	if t == nil {
		return ""
	}
	return t.UTC().Format("2006-01-02 15:04:05Z")
}

// short formats a duration for people, without needless digits.
func short(d time.Duration) string {
	switch {
	case d >= time.Minute:
		return d.Round(time.Second).String()
	case d >= time.Second:
		return d.Round(10 * time.Millisecond).String()
	default:
		return d.Round(10 * time.Microsecond).String()
	}
}
