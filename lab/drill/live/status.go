package live

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/lab/drill"
)

// Healthy implements Attended.
func (s *Cluster) Healthy(ctx context.Context) (healthy []string, err error) {
	members, err := s.members(ctx)
	for _, m := range members {
		if m.GetAlive() && m.GetReady() && !m.GetDraining() {
			healthy = append(healthy, m.GetName())
		}
	}
	return healthy, err
}

// Rollout implements Attended: a configuration on trial, one that has not reached all nodes, or an upgrade.
func (s *Cluster) Rollout(ctx context.Context) (string, error) {
	answer, err := s.call(ctx, (*client.Client).Status, &pharosv1.StatusRequest{})
	if err != nil {
		return "", err
	}
	if t := answer.GetTrial(); t != nil {
		return fmt.Sprintf("version %d of the configuration is on trial", t.GetVersion()), nil
	}
	if all := answer.GetOwnerTrials(); len(all) > 0 {
		return fmt.Sprintf("a change by owner %s is on trial", all[0].GetOwner()), nil
	}
	for _, m := range answer.GetMembers() {
		if m.GetAlive() && m.GetAppliedVersion() < answer.GetVersion() {
			return fmt.Sprintf("%s does not run version %d of the configuration yet", m.GetName(), answer.GetVersion()), nil
		}
	}
	return s.upgrade(ctx), nil
}

// upgrade says which versions of the software the nodes run, if they are different. It leaves out nodes that this
// machine cannot reach itself.
func (s *Cluster) upgrade(ctx context.Context) string {
	builds := map[string][]string{}
	for _, node := range s.nodes {
		client, err := s.client(s.control[node])
		if err != nil {
			continue
		}
		limited, cancel := context.WithTimeout(ctx, askLimit)
		answer, err := client.Status(limited, &pharosv1.StatusRequest{})
		cancel()
		if err == nil {
			build := answer.GetNode().GetSoftwareVersion()
			builds[build] = append(builds[build], node)
		}
	}
	if len(builds) < 2 {
		return ""
	}
	var all []string
	for build, nodes := range builds {
		all = append(all, fmt.Sprintf("%s on %s", build, strings.Join(nodes, ", ")))
	}
	slices.Sort(all)
	return "an upgrade is not complete: the cluster runs " + strings.Join(all, " and ")
}

// Holder implements OneHolder. It asks the nodes.
func (s *Cluster) Holder(ctx context.Context) (holder string, err error) {
	if !s.arp {
		return "", nil
	}
	err = drill.Insist(ctx, func(ctx context.Context) error {
		return s.ask(ctx, "", func(ctx context.Context, c *client.Client) error {
			answer, err := c.Status(ctx, &pharosv1.StatusRequest{})
			if err != nil {
				return err
			}
			holder = holderOf(answer.GetNode(), s.target.Addr())
			if holder == "" {
				return fmt.Errorf("no node answers for VIP %s, according to %s", s.target.Addr(), answer.GetNode().GetName())
			}
			return nil
		})
	})
	return holder, err
}

// holderOf returns the node that answers for a VIP, as far as a node knows.
func holderOf(node *pharosv1.NodeStatusResponse, vip netip.Addr) string {
	for _, v := range node.GetVips() {
		if slices.Contains(v.GetAddresses(), vip.String()) {
			if v.GetArp().GetHeld() {
				return node.GetName()
			}
			return v.GetArp().GetHolder()
		}
	}
	return ""
}

// errNoRoute means that the user has named a router for a VIP in mode arp, to which no router
// has a route.
var errNoRoute = errors.New("--router does not apply to this VIP, because it is announced by ARP: omit the flag")
