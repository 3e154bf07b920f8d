package node

import (
	"context"
	"fmt"
	"strings"

	"github.com/pharos-lb/pharos/node/acme"
	"github.com/pharos-lb/pharos/node/hook"
)

// newIssuer returns the subsystem that orders certificates.
func (n *Node) newIssuer() *acme.Issuer {
	return acme.New(acme.Config{
		Self: n.config.Name, Agent: "pharos/" + strings.ReplaceAll(n.opts.Version, " ", "-"), Cluster: n.store, Secrets: n.identity,
		Spread: n.api.Spread, Unserved: n.reporter.Unserved, Program: n.changeDNS, Nodes: n.nodes.Set, Logger: n.logger,
	})
}

// changeDNS runs the program that the node file has for that.
func (n *Node) changeDNS(ctx context.Context, action, name, value string) error {
	d := n.config.ACMEDNS
	if d == nil {
		return fmt.Errorf("node %s has no program that changes the DNS: add acme_dns to its node file, as on each node that may lead the cluster, or dns to the certificate", n.config.Name)
	}
	ctx, cancel := context.WithTimeout(ctx, d.Timeout)
	defer cancel()
	return hook.Config{Command: d.Command, User: d.User}.Call(ctx, nil, action, name, value)
}
