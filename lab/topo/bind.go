package topo

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/parser"
)

// WithBinds returns the bundle with additional binds, by the names of their nodes. CopyTo
// also writes them into the topology file, where containerlab finds them. The variables in
// the file are kept, but its comments are lost.
func (b *Bundle) WithBinds(binds map[string]Bind) (*Bundle, error) {
	text, err := addBinds(b.label, b.text, binds)
	if err != nil {
		return nil, err
	}
	return read(b.files, b.File, b.label, text, b.Variables, b.Variables.known)
}

// variablePattern matches the variables that expand replaces.
var variablePattern = regexp.MustCompile(`\$\{[^}]*\}`)

func addBinds(file, text string, binds map[string]Bind) (string, error) {
	return edit(file, text, func(tree *ast.File) error {
		for _, node := range slices.Sorted(maps.Keys(binds)) {
			if err := addBind(tree, node, binds[node]); err != nil {
				return &Error{File: file, Path: "topology.nodes." + node, Message: fmt.Sprintf("cannot add a bind mount: %v", err)}
			}
		}
		return nil
	})
}

// Named returns the text of the topology file with another name for the lab. containerlab
// uses that name for everything that it creates outside the lab.
func (b *Bundle) Named(name string) (string, error) {
	return edit(b.label, b.text, func(tree *ast.File) error {
		path, err := yaml.PathString("$.name")
		if err != nil {
			return err
		}
		return path.ReplaceWithReader(tree, strings.NewReader(name))
	})
}

// edit changes a topology file, and keeps its variables.
func edit(file, text string, change func(*ast.File) error) (string, error) {
	// YAML may not allow braces where a variable is, so each variable is replaced by a word
	// for now.
	var pairs []string
	text = variablePattern.ReplaceAllStringFunc(text, func(variable string) string {
		word := fmt.Sprintf("VARIABLE_%d_OF_THE_FILE", len(pairs)/2)
		pairs = append(pairs, word, variable)
		return word
	})
	tree, err := parser.ParseBytes([]byte(text), 0)
	if err != nil {
		return "", yamlError(file, err)
	}
	if err := change(tree); err != nil {
		return "", err
	}
	return strings.NewReplacer(pairs...).Replace(tree.String()), nil
}

// addBind adds a bind to the node's own ones. containerlab merges these with the binds of its
// kind.
func addBind(tree *ast.File, node string, bind Bind) error {
	path, err := yaml.PathString("$.topology.nodes." + quotePath(node))
	if err != nil {
		return err
	}
	found, err := path.FilterFile(tree)
	if err != nil {
		return err
	}
	var own struct {
		Binds []string `yaml:"binds"`
	}
	if err := yaml.NodeToValue(found, &own); err != nil {
		return err
	}
	// JSON is valid in both styles of YAML.
	all, err := json.Marshal(append(own.Binds, bind.String()))
	if err != nil {
		return err
	}
	return path.MergeFromReader(tree, strings.NewReader("{binds: "+string(all)+"}"))
}
