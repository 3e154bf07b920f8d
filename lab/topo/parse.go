package topo

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/pharos-lb/pharos/lab/yamlnode"
)

// Error is an error in a topology file.
type Error struct {
	File    string
	Line    int // from 1; 0 if not known
	Column  int // from 1; 0 if not known
	Path    string
	Message string
}

// Error returns the place and the message.
func (e *Error) Error() string {
	var b strings.Builder
	b.WriteString(e.File)
	if e.Line > 0 {
		fmt.Fprintf(&b, ":%d:%d", e.Line, e.Column)
	}
	b.WriteString(": ")
	if e.Path != "" {
		b.WriteString(e.Path + ": ")
	}
	b.WriteString(e.Message)
	return b.String()
}

// document has the part of containerlab's format that labs may use. Other keys are refused.
// If they were ignored, the lab would not match its file.
type document struct {
	Name     string  `yaml:"name"`
	Prefix   *string `yaml:"prefix"` // prefix of container names
	Topology struct {
		Defaults definition            `yaml:"defaults"`
		Kinds    map[string]definition `yaml:"kinds"`
		Groups   map[string]definition `yaml:"groups"`
		Nodes    map[string]definition `yaml:"nodes"`
		Links    []linkDefinition      `yaml:"links"`
	} `yaml:"topology"`
}

type definition struct {
	Kind       string            `yaml:"kind"`
	Image      string            `yaml:"image"`
	Group      string            `yaml:"group"`
	Entrypoint string            `yaml:"entrypoint"`
	Cmd        string            `yaml:"cmd"`
	Binds      []string          `yaml:"binds"`
	Sysctls    map[string]string `yaml:"sysctls"`
	Exec       []string          `yaml:"exec"`
	Env        map[string]string `yaml:"env"`
	Labels     map[string]string `yaml:"labels"`
	CapAdd     []string          `yaml:"cap-add"`
	// Privileged is true by default in containerlab, so a topology must set it to false.
	Privileged bool `yaml:"privileged"`
	// These are only for container engines:
	ImagePullPolicy string `yaml:"image-pull-policy"`
	NetworkMode     string `yaml:"network-mode"`
	RestartPolicy   string `yaml:"restart-policy"`
}

type linkDefinition struct {
	Endpoints []string `yaml:"endpoints"`
	MTU       int      `yaml:"mtu"`
}

var (
	namePattern      = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,30}[a-z0-9])?$`)
	interfacePattern = regexp.MustCompile(`^[a-zA-Z0-9._-]{1,15}$`)
	sysctlPattern    = regexp.MustCompile(`^[a-zA-Z0-9_-]+(\.[a-zA-Z0-9_-]+)+$`)
)

// Parse reads a topology. file is its name for errors. These are *Error values, which are
// joined if there are several.
func Parse(file string, data []byte) (*Topology, error) {
	p := &parsing{file: file}
	var doc document
	err := yaml.Unmarshal(data, &p.tree)
	if err == nil && !p.tree.IsZero() {
		err = p.tree.Load(&doc, yaml.WithKnownFields())
	}
	if err != nil {
		return nil, yamlError(file, err)
	}
	t := p.topology(&doc)
	if len(p.errs) > 0 {
		return nil, errors.Join(p.errs...)
	}
	return t, nil
}

// goType matches the name of one of our types in a message of the YAML library.
var goType = regexp.MustCompile(`^field (.*) not found in type .*`)

func yamlError(file string, err error) error {
	if several, ok := errors.AsType[*yaml.LoadErrors](err); ok {
		err = several.Errors[0]
	}
	if e, ok := errors.AsType[*yaml.LoadError](err); ok {
		return &Error{File: file, Line: e.Mark.Line, Column: e.Mark.Column, Message: goType.ReplaceAllString(e.Message, `unknown field "$1"`)}
	}
	return &Error{File: file, Message: err.Error()}
}

// parsing collects the errors in one file.
type parsing struct {
	file string
	tree yaml.Node
	errs []error
}

// place is a value in the file.
type place struct {
	path string     // such as topology.links[0]
	node *yaml.Node // nil if the value is missing, or comes from a merge key
}

func (at place) key(name string) place {
	return place{strings.TrimPrefix(at.path+"."+name, "."), yamlnode.Get(at.node, name)}
}

func (at place) item(i int) place {
	next := place{path: fmt.Sprintf("%s[%d]", at.path, i)}
	if items := yamlnode.Items(at.node); i < len(items) {
		next.node = items[i]
	}
	return next
}

func (p *parsing) errorf(at place, format string, args ...any) {
	e := &Error{File: p.file, Path: at.path, Message: fmt.Sprintf(format, args...)}
	if at.node != nil {
		e.Line, e.Column = at.node.Line, at.node.Column
	}
	p.errs = append(p.errs, e)
}

func (p *parsing) topology(doc *document) *Topology {
	t := &Topology{Name: doc.Name}
	root := place{node: &p.tree}
	if !namePattern.MatchString(doc.Name) {
		p.errorf(root.key("name"), "%q is not a valid lab name: use at most 32 characters from a-z, 0-9 and -", doc.Name)
	}
	topology := root.key("topology")
	if len(doc.Topology.Nodes) == 0 {
		p.errorf(topology, "there are no nodes")
	}
	nodes := topology.key("nodes")
	names := slices.Sorted(maps.Keys(doc.Topology.Nodes))
	slices.SortStableFunc(names, func(a, b string) int { return yamlnode.Index(nodes.node, a) - yamlnode.Index(nodes.node, b) })
	for _, name := range names {
		if at := nodes.key(name); namePattern.MatchString(name) {
			t.Nodes = append(t.Nodes, p.node(name, at, merge(doc, doc.Topology.Nodes[name])))
		} else {
			p.errorf(at, "%q is not a valid node name: use at most 32 characters from a-z, 0-9 and -", name)
		}
	}
	p.sites(t, nodes)
	used := map[Endpoint]bool{}
	for i, def := range doc.Topology.Links {
		at := topology.key("links").item(i)
		if link, ok := p.link(t, at, def, used); ok {
			t.Links = append(t.Links, link)
		}
	}
	return t
}

// merge combines a node's own settings with those of its group, its kind and the defaults.
// Single values replace earlier ones, and maps and lists are extended.
func merge(doc *document, own definition) definition {
	layers := []definition{doc.Topology.Defaults, {}, doc.Topology.Groups[own.Group], own}
	for _, layer := range layers {
		if layer.Kind != "" {
			layers[1] = doc.Topology.Kinds[layer.Kind]
		}
	}
	merged := definition{Sysctls: map[string]string{}, Env: map[string]string{}, Labels: map[string]string{}}
	for _, layer := range layers {
		merged.Kind = cmp.Or(layer.Kind, merged.Kind)
		merged.Image = cmp.Or(layer.Image, merged.Image)
		merged.Entrypoint = cmp.Or(layer.Entrypoint, merged.Entrypoint)
		merged.Cmd = cmp.Or(layer.Cmd, merged.Cmd)
		maps.Copy(merged.Sysctls, layer.Sysctls)
		maps.Copy(merged.Env, layer.Env)
		maps.Copy(merged.Labels, layer.Labels)
		merged.Binds = append(merged.Binds, layer.Binds...)
		merged.Exec = append(merged.Exec, layer.Exec...)
		merged.CapAdd = append(merged.CapAdd, layer.CapAdd...)
		merged.Privileged = merged.Privileged || layer.Privileged
	}
	return merged
}

func (p *parsing) node(name string, at place, def definition) Node {
	n := Node{
		Name: name, Kind: def.Kind, Image: def.Image, Sysctls: def.Sysctls,
		Env: def.Env, Labels: def.Labels, CapAdd: def.CapAdd, Role: Role(def.Labels[RoleLabel]),
	}
	switch n.Kind {
	case KindLinux:
		if n.Role == RoleSwitch {
			p.errorf(at, "label %s is %q: this role requires kind %s", RoleLabel, n.Role, KindBridge)
		}
	case KindBridge:
		p.bridge(at, n.Role, def)
	default:
		p.errorf(at, "kind %q: only %s and %s are supported", n.Kind, KindLinux, KindBridge)
	}
	switch n.Role {
	case RoleRouter, RoleNode, RoleBackend, RoleClient, RoleSwitch:
	default:
		p.errorf(at, "label %s is %q: it must be router, node, backend, client or switch", RoleLabel, n.Role)
	}
	if def.Privileged {
		p.errorf(at, "privileged: machines of a lab cannot be privileged: list the capabilities in cap-add")
	}
	var err error
	if n.Entrypoint, err = splitWords(def.Entrypoint); err != nil {
		p.errorf(at, "entrypoint: %v", err)
	}
	if n.Cmd, err = splitWords(def.Cmd); err != nil {
		p.errorf(at, "cmd: %v", err)
	}
	for _, line := range def.Exec {
		argv, err := splitWords(line)
		if err == nil && len(argv) == 0 {
			err = errors.New("is empty")
		}
		if err != nil {
			p.errorf(at, "exec %q: %v", line, err)
			continue
		}
		n.Exec = append(n.Exec, argv)
	}
	for key := range def.Sysctls {
		if !sysctlPattern.MatchString(key) {
			p.errorf(at, "sysctl %q is not a dotted name such as net.ipv4.ip_forward", key)
		}
	}
	for _, text := range def.Binds {
		bind, err := parseBind(text)
		if err != nil {
			p.errorf(at, "bind %q: %v", text, err)
			continue
		}
		n.Binds = append(n.Binds, bind)
	}
	return n
}

// bridge reports settings that containerlab ignores for a bridge, since it only connects
// links to it.
func (p *parsing) bridge(at place, role Role, def definition) {
	if role != RoleSwitch {
		p.errorf(at, "label %s is %q: a bridge must be a switch", RoleLabel, role)
	}
	for _, word := range []struct {
		key   string
		given bool
	}{
		{"image", def.Image != ""},
		{"entrypoint", def.Entrypoint != ""},
		{"cmd", def.Cmd != ""},
		{"binds", len(def.Binds) > 0},
		{"sysctls", len(def.Sysctls) > 0},
		{"exec", len(def.Exec) > 0},
		{"env", len(def.Env) > 0},
	} {
		if word.given {
			p.errorf(at, "a bridge cannot have %s, because nothing runs on it", word.key)
		}
	}
}

func parseBind(text string) (Bind, error) {
	parts := strings.Split(text, ":")
	if len(parts) < 2 || len(parts) > 3 || parts[0] == "" {
		return Bind{}, errors.New("must be SOURCE:TARGET or SOURCE:TARGET:ro")
	}
	b := Bind{Source: path.Clean(parts[0]), Target: path.Clean(parts[1])}
	if !path.IsAbs(b.Target) || b.Target == "/" {
		return Bind{}, errors.New("the target must be an absolute path below /")
	}
	if len(parts) == 3 {
		switch parts[2] {
		case "ro":
			b.ReadOnly = true
		case "rw":
		default:
			return Bind{}, fmt.Errorf("option %q is not ro or rw", parts[2])
		}
	}
	return b, nil
}

func (p *parsing) link(t *Topology, at place, def linkDefinition, used map[Endpoint]bool) (Link, bool) {
	if len(def.Endpoints) != 2 {
		p.errorf(at, "a link must have two endpoints, but this one has %d", len(def.Endpoints))
		return Link{}, false
	}
	link, good := Link{MTU: cmp.Or(def.MTU, DefaultMTU)}, true
	if link.MTU < 1280 || link.MTU > 65535 {
		p.errorf(at.key("mtu"), "%d is not between 1280 (the IPv6 minimum) and 65535", link.MTU)
		good = false
	}
	for i, end := range []*Endpoint{&link.A, &link.B} {
		text := def.Endpoints[i]
		where := at.key("endpoints").item(i)
		node, iface, found := strings.Cut(text, ":")
		*end = Endpoint{Node: node, Interface: iface}
		switch _, known := t.Node(node); {
		case !found || !interfacePattern.MatchString(iface):
			p.errorf(where, "%q is not NODE:INTERFACE", text)
		case !known:
			p.errorf(where, "there is no node %q", node)
		case used[*end]:
			p.errorf(where, "%s is already an endpoint of another link", text)
		default:
			used[*end] = true
			continue
		}
		good = false
	}
	return link, good
}
