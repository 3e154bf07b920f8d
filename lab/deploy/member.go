package deploy

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/pharos-lb/pharos/lab/netns"
	"github.com/pharos-lb/pharos/lab/topo"
)

// ErrOutOfReach means that the lab cannot remove a node's data.
var ErrOutOfReach = errors.New("the lab cannot delete the node's data, which is in its container or in a directory of the topology: use a lab that `pharos lab up` created, without a bind to /var/lib/pharos")

// Remove removes a node from the lab's cluster for good, and deletes its data. The node's
// process must have ended.
func Remove(ctx context.Context, lab Lab, node string) error {
	d, n, err := besides(lab, node)
	if err == nil {
		// Delete the data first. If an error occurs after that, Join treats the node as a new
		// machine.
		err = empty(lab.HostDir(node))
	}
	if err == nil {
		err = d.remove(ctx, n)
	}
	if err != nil {
		return fmt.Errorf("remove %s from the cluster of lab %s: %w", node, lab.Name(), err)
	}
	return nil
}

// Join lets a node join the lab's cluster again, with a token from another node, and starts
// it. If the node still has its data, Join only starts it.
func Join(ctx context.Context, lab Lab, node string) error {
	d, n, err := besides(lab, node)
	if err == nil {
		err = d.rejoin(ctx, n)
	}
	if err != nil {
		return fmt.Errorf("join %s to the cluster of lab %s: %w", node, lab.Name(), err)
	}
	return nil
}

// nodeFile is the last file that a join creates.
const nodeFile = "pharos.yaml"

// besides returns a node, and a deployment that runs its commands on another node of its cluster.
func besides(lab Lab, node string) (*deployment, netns.Node, error) {
	nodes := lab.NodesOf(topo.RoleNode)
	at := slices.IndexFunc(nodes, func(n netns.Node) bool { return n.Name == node })
	if at < 0 {
		return nil, netns.Node{}, netns.ErrNoNode
	}
	if lab.HostDir(node) == "" {
		return nil, netns.Node{}, ErrOutOfReach
	}
	processes, err := lab.Processes()
	if err != nil {
		return nil, netns.Node{}, err
	}
	for i, other := range nodes {
		if i != at && other.Site == nodes[at].Site && slices.ContainsFunc(processes, func(p netns.Process) bool { return p.Node == other.Name && p.Alive }) {
			return &deployment{lab: lab, nodes: []netns.Node{other}}, nodes[at], nil
		}
	}
	return nil, netns.Node{}, errors.New("no other node is running")
}

// remove removes a node from the cluster, if it is a member.
func (d *deployment) remove(ctx context.Context, n netns.Node) error {
	return d.await(ctx, func(ctx context.Context) error { // there may be no leader yet
		out, err := d.pharos(ctx, d.nodes[0], "member", "list", "-o", "json")
		if err != nil {
			return err
		}
		members, err := ParseMembers([]byte(out))
		if err != nil || !slices.ContainsFunc(members, func(m Member) bool { return m.Name == n.Name }) {
			return err
		}
		_, err = d.pharos(ctx, d.nodes[0], "member", "remove", n.Name)
		return err
	})
}

// rejoin lets a node join, unless it has its data, and starts it.
func (d *deployment) rejoin(ctx context.Context, n netns.Node) error {
	dir := d.lab.HostDir(n.Name)
	if d.lab.NodeDir(n.Name) != dir {
		// No command can run in a stopped container, so start it first. Its node waits for
		// its data.
		if err := d.start(ctx, n); err != nil {
			return err
		}
	}
	if _, err := os.Stat(filepath.Join(dir, nodeFile)); err != nil {
		if err := empty(dir); err != nil {
			return err
		}
		if err := d.remove(ctx, n); err != nil {
			return err
		}
		command, err := d.token(ctx)
		if err != nil {
			return err
		}
		if err := d.joinWith(ctx, n, command); err != nil {
			return err
		}
	}
	return d.start(ctx, n)
}

// empty deletes everything in a directory, but not the directory itself, which may be a mounted
// disk.
func empty(dir string) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, e.Name())))
	}
	return err
}
