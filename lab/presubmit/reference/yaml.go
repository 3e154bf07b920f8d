package main

import (
	"fmt"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v4"
)

// mapping is a mapping of a document, in its order. A value is a mapping, a []any, or the *yaml.Node of a scalar.
type mapping []item

type item struct {
	Key   string
	Value any
}

// readExamples reads a document that has every key.
func readExamples(document []byte) (mapping, error) {
	var root yaml.Node
	if err := yaml.Load(document, &root); err != nil {
		return nil, fmt.Errorf("the document with the examples: %w", err)
	}
	all, _ := valueOf(root.Content[0]).(mapping)
	return all, nil
}

// valueOf converts a node. It drops the comments, and the choice between flow and block style.
func valueOf(n *yaml.Node) any {
	switch n.Kind {
	case yaml.AliasNode:
		return valueOf(n.Alias)
	case yaml.MappingNode:
		all := mapping{}
		for i := 0; i < len(n.Content); i += 2 {
			all = append(all, item{n.Content[i].Value, valueOf(n.Content[i+1])})
		}
		return all
	case yaml.SequenceNode:
		all := []any{}
		for _, element := range n.Content {
			all = append(all, valueOf(element))
		}
		return all
	}
	scalar := &yaml.Node{Kind: yaml.ScalarNode, Tag: n.Tag, Value: pemBody.ReplaceAllString(n.Value, "$1...\n")}
	// A block of lines would lose carriage returns, and other tools read yes and no as booleans.
	if strings.ContainsAny(n.Value, "\r\\") || n.Value == "yes" || n.Value == "no" {
		scalar.Style = yaml.DoubleQuotedStyle
	}
	return scalar
}

// pemBody finds the first line of a certificate or key, and the base64 after it, which tells a reader nothing.
var pemBody = regexp.MustCompile(`(-----BEGIN .*-----\n)[^-]+`)

// writeExample writes a value in block style.
func writeExample(v any) ([]byte, error) {
	return yaml.Dump(nodeOf(v), yaml.WithIndent(2), yaml.WithCompactSeqIndent(false), yaml.WithLineWidth(-1), yaml.WithQuotePreference(yaml.QuoteDouble))
}

func nodeOf(v any) *yaml.Node {
	n := &yaml.Node{Kind: yaml.SequenceNode}
	switch v := v.(type) {
	case *yaml.Node:
		return new(*v) // Dump removes the tags of the nodes that it writes.
	case mapping:
		n.Kind = yaml.MappingNode
		for _, item := range v {
			n.Content = append(n.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: item.Key}, nodeOf(item.Value))
		}
	case []mapping:
		for _, element := range v {
			n.Content = append(n.Content, nodeOf(element))
		}
	case []any:
		for _, element := range v {
			n.Content = append(n.Content, nodeOf(element))
		}
	}
	return n
}
