package doccmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/doccmd/manual"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/doccmd/markdown"
)

// These limits keep an answer near the size of a screen. With -o wide, it has everything.
const (
	keysInFull       = 3
	resultsShown     = 6
	resultsAfterKeys = 3
)

func contentsText(pages []manual.Page, width int) string {
	widest := 0
	for _, page := range pages {
		widest = max(widest, len(page.Topic))
	}
	var text strings.Builder
	for i, page := range pages {
		if i == 0 || page.Group != pages[i-1].Group {
			text.WriteString(page.Group + "\n")
		}
		text.WriteString(labelled(fmt.Sprintf("  %-*s  ", widest, page.Topic), page.Title, width))
	}
	const advice = `"pharos docs PAGE" shows a page, "pharos docs KEY" explains a configuration key, and "pharos docs WORD..." searches.`
	return text.String() + "\n" + markdown.Wrap(advice, width, "", "")
}

// labelled wraps text to the right of a label. It returns nothing if there is no text.
func labelled(label, text string, width int) string {
	if text == "" {
		return ""
	}
	return markdown.Wrap(text, width, label, strings.Repeat(" ", len(label)))
}

// answer is what the manual has about a query that is not the name of a page.
type answer struct {
	Query   string          `json:"query"`
	Keys    []manual.Key    `json:"keys"`
	Results []manual.Result `json:"results"`
}

func (a answer) text(width int, all bool) (string, error) {
	var blocks []string
	var listed []manual.Key
	for _, key := range a.Keys {
		// A key at the top has no longer path by which one could ask for it.
		if !all && len(a.Keys) > keysInFull && key.Query() != key.Name() {
			listed = append(listed, key)
			continue
		}
		text, err := keyText(key, width)
		if err != nil {
			return "", err
		}
		blocks = append(blocks, text)
	}
	if len(listed) > 0 {
		blocks = append(blocks, keyList(listed, width))
	}
	results, most := a.Results, resultsShown
	if len(a.Keys) > 0 {
		// The reference would repeat what stands above.
		results = slices.DeleteFunc(slices.Clone(results), func(r manual.Result) bool { return r.Topic == "reference" || r.Topic == "node-file" })
		most = resultsAfterKeys
		if len(results) > 0 {
			blocks = append(blocks, "In the manual:\n")
		}
	}
	if all || most > len(results) {
		most = len(results)
	}
	for _, r := range results[:most] {
		blocks = append(blocks, markdown.Wrap(r.Title, width, "", "")+labelled("    ", r.Excerpt, width)+"    $ "+r.Command+"\n")
	}
	if most < len(results) {
		blocks = append(blocks, fmt.Sprintf("%d of %d sections are shown. Add -o wide for all.\n", most, len(results)))
	}
	return strings.Join(blocks, "\n"), nil
}

func keyList(keys []manual.Key, width int) string {
	text := fmt.Sprintf("The key %q is in several places:\n", keys[0].Name())
	for _, key := range keys {
		sentence, _, _ := strings.Cut(key.Meaning, ". ")
		text += "\n$ " + manual.Command(key.Query(), "") + "\n" + labelled("    ", strings.TrimSuffix(sentence, ".")+".", width)
	}
	return text
}

func keyText(key manual.Key, width int) (string, error) {
	var text strings.Builder
	title, target := key.Path, `your configuration ("pharos edit")`
	if key.NodeFile {
		title, target = title+" (node file)", "the node file"
	}
	text.WriteString(title + "\n" + strings.Repeat("=", min(len(title), width)) + "\n")
	text.WriteString(markdown.Wrap(key.Meaning, width, "", "") + "\n")
	absent := key.Default
	switch {
	case key.Required:
		absent = "none: the key is required"
	case absent == "":
		absent = "not set"
	}
	text.WriteString(labelled("Value:    ", key.Value, width))
	for _, choice := range key.Choices {
		text.WriteString(markdown.Wrap(fmt.Sprintf("%v: %s", choice.Value, choice.Meaning), width, "          - ", "            "))
	}
	text.WriteString(labelled("Default:  ", absent, width))
	text.WriteString(labelled("Keys:     ", strings.Join(key.Keys, ", "), width))
	text.WriteString(labelled("Also at:  ", strings.Join(key.AlsoAt, ", "), width))
	if key.Example == nil {
		return text.String(), nil
	}
	// Without the keys around it, the example is not a document that would replace the whole configuration.
	example, err := cli.YAMLOfJSON(fmt.Appendf(nil, "{%q: %s}", key.Name(), key.Example))
	if err != nil {
		return "", fmt.Errorf("print the example of %s: %w", key.Path, err)
	}
	if parent, nested := strings.CutSuffix(key.Path, "."+key.Name()); nested {
		target = parent + " in " + target
	}
	text.WriteString("\n" + markdown.Wrap("Example, to add to "+target+":", width, "", ""))
	fmt.Fprintf(&text, "```yaml\n%s```\n", example)
	return text.String(), nil
}
