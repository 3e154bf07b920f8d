package yamldoc

import (
	"fmt"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/pharos-lb/pharos/cluster/config/diag"
)

// composer converts the library's tree into nodes, and replaces aliases by the values of their
// anchors (YAML 1.2.2 3.2.2.2).
type composer struct {
	*Budget
	source  []byte
	anchors map[*yaml.Node]anchored // only those whose values are complete, so that no value contains itself
	masked  bool                    // The text has stand-ins: see mask.
	errs    diag.FieldErrors
}

// anchored is a value that has an anchor. Its size includes what aliases add within it.
type anchored struct {
	node Node
	size int
}

func (c *composer) errorf(at Position, format string, args ...any) {
	if !c.exhausted {
		c.errs.Add(diag.FieldError{Line: at.Line, Column: at.Column, Message: fmt.Sprintf(format, args...)})
	}
}

// stop reports that a limit is exceeded.
func (c *composer) stop(at Position, format string, args ...any) {
	c.errorf(at, format, args...)
	c.exhausted = true
}

// node converts a part of the tree, and returns its size as maxAdded counts it. The root has depth 1.
func (c *composer) node(n *yaml.Node, depth int) (out Node, size int) {
	c.refuseTag(n)
	out.At = valuePosition(n)
	switch {
	case c.exhausted:
	case n.Kind == yaml.AliasNode:
		return c.alias(n)
	case n.Kind == yaml.ScalarNode:
		out = c.scalar(n)
	case depth > maxDepth:
		c.stop(out.At, "%v", errTooDeep)
	case n.Kind == yaml.MappingNode:
		out.Kind = Mapping
		out.Pairs, size = c.pairs(n, depth)
	default:
		out.Kind, out.Items = List, make([]Node, len(n.Content))
		for i, v := range n.Content {
			item, of := c.node(v, depth+1)
			out.Items[i], size = item, size+of
		}
	}
	size += len(out.Text) + 32
	if n.Anchor != "" {
		if out.Kind == Null {
			c.errorf(positionOf(n), "the anchor &%s has no value: if text is meant, put it in quotes: %s", diag.Shorten(n.Anchor), diag.Quote("&"+n.Anchor))
		}
		c.anchors[n] = anchored{out, size}
	}
	return out, size
}

func (c *composer) refuseTag(n *yaml.Node) {
	if n.Style&yaml.TaggedStyle != 0 || n.Tag == "!" {
		c.errorf(positionOf(n), "tags (!) are not supported: text that begins with ! needs quotes")
	}
}

// text returns the value of a scalar.
func (c *composer) text(n *yaml.Node) string {
	if c.masked {
		return unmask(n.Value, n.Style&yaml.DoubleQuotedStyle != 0)
	}
	return n.Value
}

func (c *composer) scalar(n *yaml.Node) Node {
	out := Node{Kind: Text, At: valuePosition(n), Text: c.text(n), Quoted: n.Style&^yaml.TaggedStyle != 0}
	if out.Quoted {
		return out
	}
	if out.Text == "" {
		if c.omitted++; c.omitted > maxEmpty {
			c.stop(Position{n.Line, max(n.Column-1, 1)}, "the document leaves out more than %d values", maxEmpty)
		}
	}
	out.resolve()
	return out
}

// Unquoted returns the node that a text would be without its quotes.
func Unquoted(text Node) Node {
	text.Quoted = false
	text.resolve()
	return text
}

// resolve sets the kind of a scalar without quotes.
func (n *Node) resolve() {
	switch n.Text {
	case "":
		n.Kind = Null
	case "null", "Null", "NULL", "~":
		n.Kind, n.Text = Null, "null"
	case "true", "True", "TRUE", "false", "False", "FALSE":
		n.Kind, n.Text = Bool, strings.ToLower(n.Text)
	case ".inf", ".Inf", ".INF", "-.inf", "-.Inf", "-.INF", ".nan", ".NaN", ".NAN":
		n.Kind = Float
	default:
		n.Kind = numberKind(n.Text)
	}
}

// numberKind says whether a scalar without quotes is a number or text. The library's tags are not used, since they
// would turn texts of existing documents, such as 1e3, 089 and 2027-01-08, into numbers and dates.
func numberKind(s string) Kind {
	digits := strings.TrimPrefix(strings.TrimPrefix(s, "+"), "-")
	if digits == "" || digits[0] != '.' && (digits[0] < '0' || digits[0] > '9') {
		return Text
	}
	digits = strings.ReplaceAll(digits, "_", "")
	switch dots := strings.Count(digits, "."); {
	case dots == 0 && !strings.ContainsAny(digits, "XO"):
		if _, err := strconv.ParseUint(digits, 0, 64); err == nil {
			return Integer
		}
	case dots == 1 && !strings.ContainsAny(digits, "xX"):
		if _, err := strconv.ParseFloat(digits, 64); err == nil {
			return Float
		}
	}
	return Text
}

// alias returns the value of an anchor, with the position of the alias. So an error in this
// value is reported at the alias.
func (c *composer) alias(n *yaml.Node) (Node, int) {
	at := positionOf(n)
	of, ok := c.anchors[n.Alias]
	if !ok {
		c.errorf(at, "%s", unknownAnchor(at, n.Value)[0].Message)
		return Node{At: at}, 0
	}
	if c.added += of.size; c.added > maxAdded {
		c.stop(at, "aliases (*) make the document more than %d MiB larger", maxAdded>>20)
		return Node{At: at}, 0
	}
	of.node.At = at
	return of.node, of.size
}

// pairs returns the pairs of a mapping. Pairs that are merged into it by "<<" come last.
func (c *composer) pairs(n *yaml.Node, depth int) ([]Pair, int) {
	pairs, size := make([]Pair, 0, len(n.Content)/2), 0
	var merges []merge
	for i := 0; i < len(n.Content) && !c.exhausted; i += 2 {
		key := n.Content[i]
		p := Pair{Key: c.text(key), At: positionOf(key)}
		c.refuseTag(key)
		switch {
		case i == 2*maxKeys && n.Style&yaml.FlowStyle == 0:
			c.stop(p.At, "the mapping has more than %d keys", maxKeys)
		case key.Kind == yaml.AliasNode, key.Anchor != "":
			c.errorf(p.At, "a key cannot have or be an anchor: write it out, in quotes if it begins with & or *")
		case key.Kind != yaml.ScalarNode:
			c.errorf(p.At, "a key must be text: put it in quotes if it begins with [ or {")
		case isOmitted(key):
			c.errorf(p.At, "the key before this colon is missing")
		case n.Style&yaml.FlowStyle != 0 && isOmitted(n.Content[i+1]) && c.lacksColon(key, n.Content[i+1]):
			// Otherwise, the rest of a text with a comma would be a key, and a lone key would count as left out.
			c.errorf(positionOf(n.Content[i+1]), "the value of the key before this is missing")
		}
		value, of := c.node(n.Content[i+1], depth+1)
		if size += of + len(p.Key); value.Kind == Null {
			value.At = p.At
		}
		if p.Key == "<<" && key.Style == 0 {
			merges = append(merges, merge{p.At, value})
			continue
		}
		p.Value = value
		pairs = append(pairs, p)
	}
	return c.mergeInto(pairs, merges), size
}

// lacksColon reports whether there is no colon between a key and the place of its value, which is left out.
func (c *composer) lacksColon(key, value *yaml.Node) bool {
	if value.Line != key.Line {
		return false
	}
	return strings.Count(textAt(c.source, positionOf(key), value.Column-key.Column), ":") <= strings.Count(key.Value, ":")
}

// isOmitted reports whether nothing at all is written for a value.
func isOmitted(n *yaml.Node) bool {
	return n.Kind == yaml.ScalarNode && n.Value == "" && n.Style == 0 && n.Anchor == ""
}

func positionOf(n *yaml.Node) Position { return Position{n.Line, n.Column} }

// valuePosition is like positionOf, but skips an anchor, which the library counts as the beginning of its value.
func valuePosition(n *yaml.Node) Position {
	switch {
	case n.Anchor == "":
		return positionOf(n)
	case n.Kind == yaml.MappingNode && n.Style&yaml.FlowStyle == 0:
		return positionOf(n.Content[0])
	case n.Kind == yaml.SequenceNode && n.Style&yaml.FlowStyle == 0:
		return Position{n.Content[0].Line, max(n.Content[0].Column-len("- "), 1)}
	}
	return Position{n.Line, n.Column + len("&"+n.Anchor+" ")}
}
