package topo

import (
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

const (
	// LabDir is containerlab's name, in the source of a bind, for the directory that it
	// creates for a lab.
	LabDir = "__clabDir__"
	// SecretFile is the key of the CA that containerlab generates for each lab. It is the only
	// secret that exists before the containers start, and that no repository has to hold.
	SecretFile = LabDir + "/.tls/ca/ca.key"

	// containerDir has the files that a machine only needs as a container.
	containerDir = "/lab/"
	// programFile is where a container has pharos.
	programFile = "/usr/local/bin/pharos"
)

// These are the variables from which "pharos serve --wait" forms a cluster.
const (
	peersVariable  = "PHAROS_PEERS"
	configVariable = "PHAROS_CONFIG_FILE"
)

func isForFormation(variable string) bool {
	return slices.Contains([]string{peersVariable, configVariable, "PHAROS_SECRET_FILE", "PHAROS_NAME", "PHAROS_ADDRESS", "PHAROS_NODE_ADDRESS"}, variable)
}

// Formation says what the nodes of a topology do without help when they start.
type Formation struct {
	Cluster bool // they form a cluster
	Config  bool // that cluster starts with its configuration
}

// Formation returns what the variables of the nodes ask for.
func (t *Topology) Formation() Formation {
	has := func(variable string) bool {
		return slices.ContainsFunc(t.Nodes, func(n Node) bool { return n.Role == RoleNode && n.Env[variable] != "" })
	}
	return Formation{Cluster: has(peersVariable), Config: has(peersVariable) && has(configVariable)}
}

func (t *Topology) clusterFile(site string) string {
	for _, n := range t.Nodes {
		for _, b := range n.Binds {
			if n.Site() == site && b.Target == containerDir+"cluster.yaml" && fs.ValidPath(b.Source) {
				return b.Source
			}
		}
	}
	return path.Join(t.Name, site, "cluster.yaml")
}

// WithoutFormation returns the bundle with nodes that wait for "pharos init" or "pharos join".
// The change is also in the topology file that CopyTo writes.
func (b *Bundle) WithoutFormation() (*Bundle, error) {
	text, err := edit(b.label, b.text, func(tree *yaml.Node) error {
		removeFormation(tree)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return read(b.files, b.File, b.label, text, b.Variables, b.Variables.known)
}

func removeFormation(n *yaml.Node) {
	for i := len(n.Content) - 2; n.Kind == yaml.MappingNode && i >= 0; i -= 2 {
		if isForFormation(n.Content[i].Value) {
			n.Content = slices.Delete(n.Content, i, i+2)
		}
	}
	for _, child := range n.Content {
		removeFormation(child)
	}
}

// WithoutContainers returns the bundle for machines that run the host's programs. They have
// no entrypoints and no binds below /lab, which would slow down each of their commands. Their
// nodes do not form a cluster themselves, since they may run a release that cannot. The
// topology file stays as it is.
func (b *Bundle) WithoutContainers() *Bundle {
	bundle, t := *b, *b.Topology
	t.Nodes = slices.Clone(t.Nodes)
	for i, n := range t.Nodes {
		if n.Role != RoleRouter && slices.ContainsFunc(n.Binds, func(b Bind) bool { return b.Target == programFile }) {
			n.Image = "pharos" // the image only provides a shell and tools: see Export
		}
		n.Entrypoint = nil
		n.Binds = slices.DeleteFunc(slices.Clone(n.Binds), func(b Bind) bool {
			return b.Target == programFile || strings.HasPrefix(b.Target, containerDir)
		})
		n.Env = maps.Clone(n.Env)
		maps.DeleteFunc(n.Env, func(variable, _ string) bool { return isForFormation(variable) })
		t.Nodes[i] = n
	}
	bundle.Topology = &t
	return &bundle
}
