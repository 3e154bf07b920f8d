package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/netip"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/lab/deploy"
	"github.com/pharos-lb/pharos/lab/deploy/backend"
	"github.com/pharos-lb/pharos/lab/netns"
	"github.com/pharos-lb/pharos/lab/netns/userns"
	"github.com/pharos-lb/pharos/lab/topo"
)

// defaultLab is the lab that commands use if no --name is given.
const defaultLab = "anycast"

// newLabCommand creates "pharos lab" and all its subcommands.
func newLabCommand() *cobra.Command {
	lab := &cobra.Command{
		Use:   "lab",
		Short: "Run a whole cluster with its router, backends and a client on this machine",
		Long: `A lab is a topology brought up with network namespaces on this machine: three nodes
of Pharos, an FRR router that spreads flows over them by ECMP, three backends and a
client. It needs no container engine, and no root if the kernel allows unprivileged
user namespaces.`,
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return labUsage(cmd, "there is no command \"%s %s\"", cmd.CommandPath(), args[0])
			}
			return cmd.Help()
		},
	}
	var name string
	lab.PersistentFlags().StringVar(&name, "name", defaultLab, "name of the lab, if several are running")
	lab.AddCommand(
		newLabUpCommand(&name),
		newLabDownCommand(&name),
		newLabStatusCommand(&name),
		newLabStartCommand(&name),
		newLabMemberCommand(&name, "remove", "Remove a stopped node from the lab's cluster, and delete its data", deploy.Remove),
		newLabMemberCommand(&name, "join", "Rejoin a removed node to the lab's cluster, and start it", deploy.Join),
		newLabExecCommand(&name),
		newLabShellCommand(&name),
		newLabArpwatchCommand(),
		newLabBenchCommand(),
		newLabBenchFailoverCommand(&name),
		newLabBenchIdleCommand(&name),
		newLabBenchL4Command(),
		newLabBackendCommand(),
		newLabHoldCommand(),
	)
	return lab
}

func newLabUpCommand(name *string) *cobra.Command {
	var topology, driver, routerFrom string
	var bare bool
	var disk uint64
	cmd := &cobra.Command{
		Use:   "up",
		Short: "Bring a lab up and deploy a cluster in it",
		Args:  labArguments(0, 0, "no arguments"),
	}
	cmd.Flags().StringVar(&topology, "topology", topo.DefaultName, "containerlab topology file, or one that is built in: "+strings.Join(topo.Names(), ", "))
	cmd.Flags().StringVar(&driver, "driver", string(driverNetns), "what runs the machines: netns (network namespaces), docker, or containerlab (containers; run \"make images\" first)")
	cmd.Flags().BoolVar(&bare, "bare", false, "only machines, router and backends: deploy no cluster")
	cmd.Flags().Uint64Var(&disk, "disk", 0, "give each node its own in-memory data disk of this size in MiB (default: this machine's disk)")
	cmd.Flags().StringVar(&routerFrom, "router-from", "", "run the router's FRR or BIRD from a release unpacked in this directory (default: the installed version)")
	run := func(cmd *cobra.Command, _ []string) error {
		if limit := uint64(1 << 20); disk > limit {
			return labUsage(cmd, "--disk %d: must be at most %d", disk, limit)
		}
		ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
		defer stop()
		bundle, err := topo.Open(topology)
		if err != nil {
			return err
		}
		if routerFrom != "" {
			if routerFrom, err = filepath.Abs(routerFrom); err != nil {
				return err
			}
		}
		// Without --name, a lab is named after its topology, so labs of different topologies
		// can run side by side.
		if !cmd.Flags().Changed("name") {
			*name = bundle.Topology.Name
		}
		progress := stepPrinter(cmd.OutOrStdout(), time.Now())
		l, err := bringLabUp(ctx, labDriver(driver), netns.Config{Name: *name, Bundle: bundle, DiskBytes: disk << 20, RouterFrom: routerFrom, Progress: progress})
		if err != nil || bare {
			return err
		}
		if err := deploy.Cluster(ctx, l, progress); err != nil {
			if ctx.Err() != nil {
				// The user has interrupted the command, so nothing should stay.
				return errors.Join(err, takeLabDown(context.WithoutCancel(ctx), *name))
			}
			return fmt.Errorf("%w\nthe lab stays up for debugging (%s): `pharos lab down%s` removes it", err, l.LogFile(l.NodesOf(topo.RoleNode)[0].Name, "main"), nameFlag(*name))
		}
		progress(fmt.Sprintf("lab %s is up: cluster of %d nodes deployed", *name, len(l.NodesOf(topo.RoleNode))))
		return nil
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch labDriver(driver) {
		case driverNetns:
			return inLabNamespace(true, run)(cmd, args)
		case driverDocker, driverContainerlab:
			if routerFrom != "" {
				return labUsage(cmd, "--router-from can only be used with --driver %s: containers run the FRR of their image, which `make images FRR_IMAGE=...` selects", driverNetns)
			}
			return run(cmd, args)
		}
		return labUsage(cmd, "--driver %q: must be %s, %s or %s", driver, driverNetns, driverDocker, driverContainerlab)
	}
	return cmd
}

// stepPrinter prints steps with the time since the start.
func stepPrinter(w io.Writer, start time.Time) func(string) {
	return func(step string) {
		fmt.Fprintf(w, "[%5.1fs] %s\n", time.Since(start).Seconds(), step)
	}
}

// nameFlag returns the flag that makes a command use this lab. It is empty for the default
// lab.
func nameFlag(name string) string {
	if name == defaultLab {
		return ""
	}
	return " --name " + name
}

func newLabDownCommand(name *string) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "down",
		Short: "Remove a lab completely, even after a crash",
		Args:  labArguments(0, 0, "no arguments"),
	}
	remove := inLabNamespace(false, func(cmd *cobra.Command, _ []string) error {
		start := time.Now()
		if err := takeLabDown(cmd.Context(), *name); err != nil {
			return err
		}
		stepPrinter(cmd.OutOrStdout(), start)("lab " + *name + " is removed")
		return nil
	})
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		err := remove(cmd, args)
		if errors.Is(err, netns.ErrNotUp) || errors.Is(err, userns.ErrNone) {
			// The lab does not exist, which is what the user wants.
			fmt.Fprintf(cmd.OutOrStdout(), "lab %s is not up\n", *name)
			return nil
		}
		return err
	}
	return cmd
}

func newLabStartCommand(name *string) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "start NODE",
		Short: "Restart a node's process if it is not running",
		Args:  labArguments(1, 1, "NODE"),
	}
	cmd.RunE = inLabNamespace(false, func(cmd *cobra.Command, args []string) error {
		l, err := openLab(*name)
		if err != nil {
			return err
		}
		err = l.Start(cmd.Context(), args[0])
		if errors.Is(err, netns.ErrRunning) {
			fmt.Fprintf(cmd.OutOrStdout(), "%s is already running\n", args[0])
			return nil
		}
		return err
	})
	return cmd
}

// newLabMemberCommand creates a command with which drills remove a node from the lab's
// cluster, or let it join again.
func newLabMemberCommand(name *string, verb, short string, change func(ctx context.Context, lab deploy.Lab, node string) error) *cobra.Command {
	cmd := &cobra.Command{Use: verb + " NODE", Short: short, Args: labArguments(1, 1, "NODE"), Hidden: true}
	cmd.RunE = inLabNamespace(false, func(cmd *cobra.Command, args []string) error {
		l, err := openLab(*name)
		if err != nil {
			return err
		}
		return change(cmd.Context(), l, args[0])
	})
	return cmd
}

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
	Addresses []netip.Addr    `json:"addresses"`
	Netns     string          `json:"netns"`
	Processes []netns.Process `json:"processes"`
}

type labVIPStatus struct {
	Address netip.Addr `json:"address"`
	// NextHops are the next hops in the kernel of each router, by the router's name.
	NextHops map[string][]netip.Addr `json:"next_hops"`
	// Holder is the node that answers for the VIP in a lab without a router, as the client
	// sees it. If the node is not known, it is a hardware address.
	Holder string `json:"holder,omitempty"`
}

func newLabStatusCommand(name *string) *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show a lab's machines, and which nodes have the VIPs",
		Args:  labArguments(0, 0, "no arguments"),
	}
	cmd.Flags().StringVarP(&output, "output", "o", "table", "table or json")
	cmd.RunE = inLabNamespace(false, func(cmd *cobra.Command, _ []string) error {
		if output != "table" && output != "json" {
			return labUsage(cmd, "-o %q: must be table or json", output)
		}
		l, err := openLab(*name)
		if err != nil {
			return err
		}
		status, err := readLabStatus(cmd.Context(), l)
		if err != nil {
			return err
		}
		if output == "json" {
			encoder := json.NewEncoder(cmd.OutOrStdout())
			encoder.SetIndent("", "  ")
			return encoder.Encode(status)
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
		node := labNodeStatus{Name: n.Name, Role: n.Role, Addresses: n.Addresses, Netns: l.NetnsPath(n.Name), Processes: []netns.Process{}}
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
		if len(processes) == 0 {
			processes = []string{"-"}
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\n", n.Name, n.Role, address, strings.Join(processes, ", "))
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
				hops = strings.Trim(fmt.Sprint(v.NextHops[router]), "[]")
			}
			fmt.Fprintf(table, "%s\t%s\t%s\n", v.Address, router, hops)
		}
	}
	return table.Flush()
}

func newLabBackendCommand() *cobra.Command {
	var c backend.Config
	cmd := &cobra.Command{
		Use:    "backend",
		Short:  "Act as a server of a pool for tests, which answers with its name and the client's address",
		Args:   labArguments(0, 0, "no arguments"),
		Hidden: true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
			defer stop()
			// The lab's machines share the processors. A second thread would only be woken to look for work.
			defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
			c.Logger = slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), nil))
			c.Name = cmd.Flag("name").Value.String()
			server, err := backend.New(c)
			if err != nil {
				return err
			}
			defer backendSickens(server)()
			return server.Run(ctx)
		},
	}
	cmd.Flags().StringVar(&c.HTTP, "listen", "", "host:port for HTTP; none if empty")
	cmd.Flags().StringVar(&c.TCP, "tcp", "", "host:port for TCP echo; none if empty")
	cmd.Flags().String("name", "backend", "the name that the server answers with")
	return cmd
}

// backendSickens lets drills control a server by signals: after SIGUSR1 it fails, and after
// SIGUSR2 it works again.
func backendSickens(server *backend.Server) (stop func()) {
	told, done := make(chan os.Signal, 1), make(chan struct{})
	signal.Notify(told, syscall.SIGUSR1, syscall.SIGUSR2)
	go func() {
		defer close(done)
		for s := range told {
			server.Sicken(s == syscall.SIGUSR1)
		}
	}()
	return func() { signal.Stop(told); close(told); <-done }
}

func newLabHoldCommand() *cobra.Command {
	var namespace bool
	cmd := &cobra.Command{
		Use:    "hold",
		Short:  "Keep a container alive, or with --namespace a user's labs",
		Args:   labArguments(0, 0, "no arguments"),
		Hidden: true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
			defer stop()
			if namespace {
				return userns.Hold(ctx)
			}
			return userns.Reap(ctx)
		},
	}
	cmd.Flags().BoolVar(&namespace, "namespace", false, "first set up a new user namespace for labs")
	return cmd
}
