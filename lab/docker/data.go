package docker

import (
	"path/filepath"
	"slices"

	"github.com/pharos-lb/pharos/lab/netns"
	"github.com/pharos-lb/pharos/lab/topo"
)

const dataDir = "/var/lib/pharos" // in each container

// dataBind returns the bind by which a node's data is in a directory of the lab. So the data can
// be reached while the container does not run, and can be on a separate disk.
func (l *Lab) dataBind(machine string) topo.Bind {
	return topo.Bind{Source: filepath.Join(l.Dir(), "nodes", machine), Target: dataDir}
}

// withHostDirs returns the topology with such a bind for each node, unless the topology
// already has one for the data. The bind is also added to the topology file, for
// containerlab.
func (l *Lab) withHostDirs(b *topo.Bundle) (*topo.Bundle, error) {
	binds := map[string]topo.Bind{}
	for _, n := range b.Topology.Nodes {
		if n.Role == topo.RoleNode && !slices.ContainsFunc(n.Binds, func(b topo.Bind) bool { return b.Target == dataDir }) {
			binds[n.Name] = l.dataBind(n.Name)
		}
	}
	return b.WithBinds(binds)
}

// NodeDir returns the directory of a node's data in its container.
func (l *Lab) NodeDir(string) string { return dataDir }

// HostDir returns the directory on this machine that has a node's data. It is empty if the
// topology puts the data somewhere else.
func (l *Lab) HostDir(machine string) string {
	bind := l.dataBind(machine)
	if n, _ := l.topology.Node(machine); !slices.Contains(n.Binds, bind) {
		return ""
	}
	return bind.Source
}

// hostDirs returns the HostDir of all nodes that have one.
func (l *Lab) hostDirs() (dirs []string) {
	for _, n := range l.topology.Nodes {
		if dir := l.HostDir(n.Name); dir != "" {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// HasOwnDisk reports whether a node has a separate disk for its data.
func (l *Lab) HasOwnDisk(machine string) bool { return netns.OnOtherDisks(l.HostDir(machine), l.Dir()) }
