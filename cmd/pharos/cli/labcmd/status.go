package labcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/lab/deploy"
	"github.com/pharos-lb/pharos/lab/netns"
	"github.com/pharos-lb/pharos/lab/topo"
)

// labStatus is the schema of "pharos lab status -o json".
type labStatus struct {
	Name  string          `json:"name"`
	Dir   string          `json:"dir"`
	Nodes []labNodeStatus `json:"nodes"`
	VIPs  []labVIPStatus  `json:"vips"`
}

type labNodeStatus struct {
	Name      string          `json:"name"`
	Role      topo.Role       `json:"role"`
	Site      string          `json:"site,omitempty"`
	Addresses []netip.Addr    `json:"addresses"`
	Netns     string          `json:"netns"`
	Processes []netns.Process `json:"processes"`

	ports []topo.Port
}

type labVIPStatus struct {
	Address netip.Addr `json:"address"`
	// NextHops are the next hops in the kernel of each router, by the router's name.
	NextHops map[string][]netip.Addr `json:"next_hops"`
	// Holder is the node that answers for the VIP in a lab without a router, as the client
	// sees it. If the node is not known, it is a MAC address.
	Holder string `json:"holder,omitempty"`
}

func newStatusCommand(name *string) *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show a lab's machines, and which nodes have the VIPs",
		Args:  cli.Args(0, 0, "no arguments"),
	}
	cmd.Flags().StringVarP(&output, "output", "o", "table", "table or json")
	cmd.RunE = InNamespace(false, func(cmd *cobra.Command, _ []string) error {
		if output != "table" && output != "json" {
			return cli.Usage(cmd, "-o %q: must be table or json", output)
		}
		l, err := openLab(cmd.Context(), *name)
		if err != nil {
			return err
		}
		status, err := readLabStatus(cmd.Context(), l)
		if err != nil {
			return err
		}
		if output == "json" {
			return cli.WriteJSON(cmd.OutOrStdout(), status)
		}
		return status.print(cmd.OutOrStdout())
	})
	return cmd
}

func readLabStatus(ctx context.Context, l anyLab) (*labStatus, error) {
	processes, err := l.Processes()
	if err != nil {
		return nil, err
	}
	status := &labStatus{Name: l.Name(), Dir: l.Dir(), VIPs: []labVIPStatus{}}
	routers := l.NodesOf(topo.RoleRouter)
	for _, n := range l.Nodes() {
		node := labNodeStatus{Name: n.Name, Role: n.Role, Site: n.Site, Addresses: n.Addresses, Netns: l.NetnsPath(n.Name), Processes: []netns.Process{}, ports: l.PortsOf(n.Name)}
		for _, p := range processes {
			if p.Node == n.Name {
				node.Processes = append(node.Processes, p)
			}
		}
		status.Nodes = append(status.Nodes, node)
	}
	for _, vip := range l.VIPs() {
		v := labVIPStatus{Address: vip, NextHops: map[string][]netip.Addr{}}
		for _, r := range routers {
			hops, err := deploy.RouterNextHops(ctx, l, r.Name, vip)
			if err != nil {
				return nil, err
			}
			v.NextHops[r.Name] = append([]netip.Addr{}, hops...)
		}
		if len(routers) == 0 {
			if v.Holder, err = deploy.Holder(ctx, l, vip); err != nil {
				return nil, err
			}
		}
		status.VIPs = append(status.VIPs, v)
	}
	return status, nil
}

func (s *labStatus) print(w io.Writer) error {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "MACHINE\tROLE\tADDRESS\tPROCESSES")
	for _, n := range s.Nodes {
		var processes []string
		for _, p := range n.Processes {
			text := fmt.Sprintf("%s (%d)", p.Name, p.Pid)
			if !p.Alive {
				text = p.Name + " (ended)"
			}
			processes = append(processes, text)
		}
		address := "-"
		if len(n.Addresses) > 0 {
			address = n.Addresses[0].String()
		}
		role := string(n.Role)
		if n.Site != "" {
			role += " (" + n.Site + ")"
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\n", n.Name, role, address, cmp.Or(strings.Join(processes, ", "), "-"))
	}
	routed := slices.ContainsFunc(s.Nodes, func(n labNodeStatus) bool { return n.Role == topo.RoleRouter })
	if !routed {
		fmt.Fprintln(table, "\nVIP\tANSWERED FOR BY")
		for _, v := range s.VIPs {
			fmt.Fprintf(table, "%s\t%s\n", v.Address, cmp.Or(v.Holder, "no node"))
		}
		return table.Flush()
	}
	fmt.Fprintln(table, "\nVIP\tROUTER\tNEXT HOPS")
	for _, v := range s.VIPs {
		for _, router := range slices.Sorted(maps.Keys(v.NextHops)) {
			hops := "none: no node announces it"
			if len(v.NextHops[router]) > 0 {
				hops = strings.Join(cli.Map(v.NextHops[router], func(hop netip.Addr) string { return s.nameOf(router, hop) }), " ")
			}
			fmt.Fprintf(table, "%s\t%s\t%s\n", v.Address, router, hops)
		}
	}
	return table.Flush()
}

// nameOf returns a next hop for people. A link-local address tells them nothing, so it returns the machine on that link.
func (s *labStatus) nameOf(router string, hop netip.Addr) string {
	for _, n := range s.Nodes {
		for _, p := range n.ports {
			if n.Name == router && p.Interface == hop.Zone() && p.PeerRole != topo.RoleSwitch {
				return p.Peer.Node + "%" + p.Interface
			}
		}
	}
	return hop.String()
}
