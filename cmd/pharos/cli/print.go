package cli

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v4"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pharos-lb/pharos/cluster/api/printable"
	"github.com/pharos-lb/pharos/cmd/pharos/top"
)

// These are the values of -o.
const (
	FormatTable = "table"
	FormatWide  = "wide"
	FormatJSON  = "json"
	FormatYAML  = "yaml"
)

func validFormat(cmd *cobra.Command, format string) error {
	switch format {
	case FormatTable, FormatWide, FormatJSON, FormatYAML:
		return nil
	}
	return Usage(cmd, "-o %q: must be table, wide, json or yaml", format)
}

// AsTable reports whether the output is a table for people, not data for scripts.
func (o *Options) AsTable() bool { return o.Output == FormatTable || o.Output == FormatWide }

// Show prints a view. The output is JSON or YAML, by the json tags of the view, or the table
// that the function table writes, with tabs between the cells.
func (o *Options) Show(cmd *cobra.Command, view any, table func(io.Writer)) error {
	out := cmd.OutOrStdout()
	var buffer bytes.Buffer
	if o.AsTable() {
		table(&buffer)
		return layOut(out, buffer.String(), o.Output == FormatWide)
	}
	encoder := json.NewEncoder(&buffer)
	encoder.SetIndent("", "  ")
	encoder.SetEscapeHTML(false) // people should be able to read "1 -> 3"
	if err := encoder.Encode(view); err != nil {
		return fmt.Errorf("print as %s: %w", o.Output, err)
	}
	data := o.withStale(buffer.Bytes())
	var err error
	if o.Output == FormatYAML {
		if data, err = YAMLOfJSON(data); err != nil {
			return fmt.Errorf("print as yaml: %w", err)
		}
	}
	_, err = fmt.Fprintln(out, strings.TrimRight(string(data), "\n"))
	return err
}

// WriteJSON writes a value as indented JSON, for commands whose formats are not those of Show.
func WriteJSON(w io.Writer, value any) error {
	encoder := json.NewEncoder(w)
	encoder.SetIndent("", "  ")
	return encoder.Encode(value)
}

// Row writes one line of a table. A text with tabs or line breaks stays in its cell.
func Row(w io.Writer, cells ...any) {
	line := make([]byte, 0, 128)
	for i, cell := range cells {
		if i > 0 {
			line = append(line, '\t')
		}
		switch cell := cell.(type) {
		case Wide:
			line = append(line, cell.String()...)
		case int, int32, int64, uint32, uint64:
			line = fmt.Append(line, cell)
		case string:
			line = appendCell(line, cell)
		default:
			line = appendCell(line, fmt.Sprint(cell))
		}
	}
	_, _ = w.Write(append(line, '\n'))
}

func appendCell(line []byte, text string) []byte {
	return append(line, cmp.Or(oneLine(text), "-")...)
}

// Printf is like [fmt.Fprintf], but only the format can start a line or a cell. Use it for text from a node, which may
// quote clients, servers and owners.
func Printf(w io.Writer, format string, args ...any) {
	for i, arg := range args {
		if text, ok := arg.(string); ok {
			args[i] = oneLine(text)
		}
	}
	fmt.Fprintf(w, format, args...)
}

func oneLine(text string) string { return top.Printable(strings.ReplaceAll(text, "\n", " "), "") }

// YesNo formats a boolean for tables.
func YesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

// Timestamp converts a time for JSON. It returns nil if there is none.
func Timestamp(t *timestamppb.Timestamp) *time.Time {
	if t == nil {
		return nil
	}
	return new(t.AsTime())
}

// Time formats a time for tables.
func Time(t *time.Time) string {
	if t == nil {
		return ""
	}
	return t.UTC().Format("2006-01-02 15:04:05Z")
}

// Duration formats a duration for people, without needless digits.
func Duration(d time.Duration) string {
	switch {
	case d >= time.Minute:
		return d.Round(time.Second).String()
	case d >= time.Second:
		return d.Round(10 * time.Millisecond).String()
	default:
		return d.Round(10 * time.Microsecond).String()
	}
}

// Progress returns a function that prints the steps of a command, with the time since the
// start.
func Progress(w io.Writer) func(string) {
	start := time.Now()
	return func(what string) { fmt.Fprintf(w, "[%5.1fs] %s\n", time.Since(start).Seconds(), what) }
}

// List joins the words of values with commas.
func List[T any](values []T) string {
	return strings.Join(Map(values, func(v T) string { return fmt.Sprint(v) }), ", ")
}

// Map converts each item of a list. The result is never nil, so JSON shows an empty list as [].
func Map[From, To any](list []From, convert func(From) To) []To {
	converted := make([]To, len(list))
	for i, item := range list {
		converted[i] = convert(item)
	}
	return converted
}

// YAMLOfJSON writes a JSON document as YAML, with its keys in the same order.
func YAMLOfJSON(data []byte) ([]byte, error) {
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	document, err := nextNode(decoder)
	if err != nil {
		return nil, err
	}
	return yaml.Dump(document, yaml.WithIndent(2), yaml.WithCompactSeqIndent(true), yaml.WithLineWidth(-1), yaml.WithQuotePreference(yaml.QuoteDouble))
}

// nextNode converts the next JSON value. The YAML parser cannot do that: it refuses some characters that JSON allows.
func nextNode(decoder *json.Decoder) (*yaml.Node, error) {
	token, err := decoder.Token()
	if err != nil {
		return nil, err
	}
	switch value := token.(type) {
	case json.Delim:
		node := &yaml.Node{Kind: yaml.SequenceNode}
		if value == '{' {
			node.Kind = yaml.MappingNode
		}
		for decoder.More() {
			child, err := nextNode(decoder)
			if err != nil {
				return nil, err
			}
			node.Content = append(node.Content, child)
		}
		_, err = decoder.Token() // the closing bracket
		return node, err
	case string:
		node := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: value}
		if needsQuotes.MatchString(value) || strings.ContainsFunc(value, printable.Controls) { // Only double quotes allow escapes.
			node.Style = yaml.DoubleQuotedStyle
		}
		return node, nil
	case nil:
		return &yaml.Node{Kind: yaml.ScalarNode, Value: "null"}, nil
	}
	return &yaml.Node{Kind: yaml.ScalarNode, Value: fmt.Sprint(token)}, nil
}

// needsQuotes matches text that gets quotes even if YAML 1.2 does not require them. Many readers follow YAML 1.1, where
// "no" is a boolean, and the community 65010:1 is a number in base 60.
var needsQuotes = regexp.MustCompile(`[[:cntrl:]#\\]|- |^[?.]|^[-+]?[0-9_]+(:[0-9]+)+(\.[0-9_]*)?$|^(?i:y|n|yes|no|on|off|=|<<)$`)
