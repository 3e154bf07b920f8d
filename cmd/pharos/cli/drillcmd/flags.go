package drillcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/config/formats"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/labcmd"
	"github.com/pharos-lb/pharos/lab/drill"
	"github.com/pharos-lb/pharos/lab/drill/inlab"
	"github.com/pharos-lb/pharos/lab/drill/oracle"
	"github.com/pharos-lb/pharos/lab/drill/service"
	"github.com/pharos-lb/pharos/lab/report"
	"github.com/pharos-lb/pharos/lab/traffic"
)

// drillFlags holds the flags of all drills that send traffic.
type drillFlags struct {
	lab           string
	vip           string
	port          uint16
	target        string
	request       requestFlags
	scenario      drill.Scenario // that will run; zero: none
	ownRate       bool           // --rate or --interval was given
	cluster       clusterFlags
	router        string
	inject        string
	revert        string
	peers         []string
	nodeHeader    string
	drainDeadline time.Duration
	output        outputFlags
	history       historyFlags
	options       drill.Options
	maxLate       time.Duration
}

func (f *drillFlags) register(cmd *cobra.Command) {
	f.options = drill.DefaultOptions()
	flags := cmd.Flags()
	flags.StringVar(&f.lab, "lab", "anycast", "the lab to run the drill in")
	flags.StringVar(&f.vip, "vip", "", "address of the VIP to probe (default: the first one that can be probed)")
	flags.Uint16Var(&f.port, "port", 0, "port of the listener to probe (default: 80 in a lab; with --cluster, chosen from the configuration)")
	f.request.register(cmd)
	flags.StringVar(&f.target, "target", "", "instead of a lab: probe http[s]://ADDRESS[:PORT][/PATH] from this machine")
	flags.StringVar(&f.cluster.address, "cluster", "", "instead of a lab: use the cluster at this control address, HOST or HOST:PORT; its nodes inject the faults themselves")
	flags.StringVar(&f.router, "router", "", "with --cluster or --target: prefix for running commands on the router, such as 'ssh tor1'")
	flags.StringVar(&f.inject, "inject", "", "with --target: shell command that injects the fault ($PHAROS_DRILL_NODE is the node)")
	flags.StringVar(&f.revert, "revert", "", "with --target: shell command that reverts the fault; it must be safe to run when there is no fault")
	flags.StringArrayVar(&f.peers, "peer", nil, "with --target: ADDRESS=NODE, for each address of a node that the router and backends see")
	flags.StringVar(&f.nodeHeader, "node-header", "", "response header that names the node that handled the request")
	flags.DurationVar(&f.options.Interval, "interval", f.options.Interval, "time between two new connections; with --cluster or --http3, 20ms by default for all but plain HTTP")
	flags.Var(rate{&f.options.Interval}, "rate", "new connections per second, instead of --interval")
	flags.DurationVar(&f.options.Timeout, "probe-timeout", f.options.Timeout, "time after which a connection counts as timed out")
	flags.DurationVar(&f.maxLate, "max-late", oracle.DefaultMaxLate, "maximum delay in sending a probe; a longer delay makes the run invalid")
	f.output.register(cmd)
}

// rate is a flag for the number of connections per second. It sets the interval between two
// connections.
type rate struct{ interval *time.Duration }

func (r rate) Type() string { return "float" }

func (r rate) String() string {
	if r.interval == nil { // pflag calls this method on the zero value
		return ""
	}
	return strconv.FormatFloat(float64(time.Second)/float64(*r.interval), 'g', 4, 64)
}

func (r rate) Set(text string) error {
	n, err := strconv.ParseFloat(text, 64)
	if err != nil || n < 1 || n > 10000 {
		return errors.New("must be 1 to 10000")
	}
	*r.interval = time.Duration(float64(time.Second) / n)
	return nil
}

// inEnvironment returns a function that runs a command where its environment is. The lab of a
// user without root is in a user namespace, so the whole program runs again there.
func (f *drillFlags) inEnvironment(run func(*cobra.Command, []string) error) func(*cobra.Command, []string) error {
	inLab := labcmd.InNamespace(false, run)
	return func(cmd *cobra.Command, args []string) error {
		for one, same := range map[string]string{"interval": "rate", "hold": "duration"} {
			if cmd.Flags().Changed(one) && cmd.Flags().Changed(same) {
				return usagef("--%s and --%s set the same value: use only one of them", one, same)
			}
		}
		f.ownRate = cmd.Flags().Changed("rate") || cmd.Flags().Changed("interval")
		f.cluster.dir, _ = cmd.Flags().GetString("dir") // all commands have this flag
		if f.target != "" || f.cluster.address != "" {
			return run(cmd, args)
		}
		err := inLab(cmd, args)
		var coded *cli.ExitError
		if err != nil && !errors.As(err, &coded) { // the error comes from the namespace: the user has none
			return usage(err)
		}
		return err
	}
}

// environment returns the lab, cluster or target that the flags name.
func (f *drillFlags) environment(ctx context.Context) (drill.Environment, error) {
	if err := errors.Join(f.output.check(), f.history.check()); err != nil {
		return nil, err
	}
	binary, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("find the pharos binary to probe with: %w", err)
	}
	request, err := f.request.request()
	switch {
	case err != nil:
		return nil, err
	case f.target != "" && f.cluster.address != "":
		return nil, errors.New("--target and --cluster cannot be used together")
	case f.cluster.address != "":
		return f.clusterEnvironment(ctx, binary, request)
	case request.Send != "":
		return nil, errors.New("--send can only be used with --cluster: other drills probe HTTP")
	}
	f.options.ProbeArgs = append(f.options.ProbeArgs, request.Args()...)
	if f.target != "" {
		return f.targetEnvironment(binary)
	}
	for flag, value := range map[string]string{"router": f.router, "inject": f.inject, "revert": f.revert, "peer": strings.Join(f.peers, ",")} {
		if value != "" {
			return nil, fmt.Errorf("--%s can only be used with --target: a lab sets it automatically", flag)
		}
	}
	c := inlab.LabConfig{Binary: binary, Port: cmp.Or(f.port, 80), DrainDeadline: f.drainDeadline, Keep: f.cluster.keep, Force: f.cluster.force}
	c.Target, c.Sites, c.HTTP3 = f.options.Node, f.scenario.Sites, f.options.HTTP3
	if f.vip != "" {
		if c.VIP, err = netip.ParseAddr(formats.BareAddress(f.vip)); err != nil {
			return nil, fmt.Errorf("--vip: %w", err)
		}
	}
	lab, err := labcmd.OpenBreakable(ctx, f.lab)
	if err != nil {
		return nil, err
	}
	if f.nodeHeader != "" {
		f.options.ProbeArgs = append(f.options.ProbeArgs, "--node-header", f.nodeHeader)
	}
	return inlab.NewLab(ctx, lab, c)
}

// targetEnvironment returns the environment of --target, whose faults are shell commands.
func (f *drillFlags) targetEnvironment(binary string) (drill.Environment, error) {
	u, err := url.Parse(f.target)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return nil, fmt.Errorf("--target %q: must be http://ADDRESS[:PORT][/PATH], or the same with https", f.target)
	}
	port := cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme])
	target, err := netip.ParseAddrPort(net.JoinHostPort(u.Hostname(), port))
	if err != nil {
		return nil, fmt.Errorf("--target %q: must have the VIP's IP address, not a host name (use --host for that): %w", f.target, err)
	}
	c := &drill.Commands{Binary: binary, VIP: target, Breaks: f.inject, Reverts: f.revert, Via: strings.Fields(f.router), Peers: map[string]string{}}
	if len(c.Via) == 0 {
		return nil, errors.New("--target needs --router: only the router's routes show whether the fault took effect (use --router env if the router is this machine)")
	}
	for _, p := range f.peers {
		address, node, ok := strings.Cut(p, "=")
		addr, err := netip.ParseAddr(address)
		if !ok || err != nil || node == "" {
			return nil, fmt.Errorf("--peer %q: must be ADDRESS=NODE", p)
		}
		c.Peers[addr.String()] = node
	}
	if len(c.Peers) == 0 {
		return nil, errors.New("--target needs --peer ADDRESS=NODE for each node: the router knows its next hops only by address")
	}
	if u.Scheme == "https" {
		c.Further = append(c.Further, "--tls")
	} else if f.options.HTTP3 {
		return nil, fmt.Errorf("--target %q: HTTP/3 needs an https URL", f.target)
	}
	if path := u.RequestURI(); path != "/" {
		c.Further = append(c.Further, "--path", path)
	}
	if f.nodeHeader != "" {
		c.Further = append(c.Further, "--node-header", f.nodeHeader)
	}
	return c, nil
}

// write saves the report in the history and prints it. It returns the error that has the exit
// code.
func (f *drillFlags) write(cmd *cobra.Command, runs []report.Run) error {
	document := report.New(runs, report.Meta{Version: cmd.Root().Version, By: drillOperator()})
	document = f.history.keep(document, cmd.ErrOrStderr())
	if err := f.output.write(cmd.OutOrStdout(), document); err != nil {
		return err
	}
	return verdict(document)
}

// requestFlags holds the flags that say what the probes send and expect.
type requestFlags struct{ given service.Request }

func (r *requestFlags) register(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&r.given.Host, "host", "", "host name for HTTP, TLS or DNS probes (default with --cluster: from the certificates, routes or health check)")
	flags.StringVar(&r.given.Path, "path", "", "path for HTTP probes (default with --cluster: that of the health check or of a route, or /)")
	flags.IntVar(&r.given.Status, "expect-status", 0, "HTTP status that the probes must get (default 200; with --cluster, that of a first probe, if it is below 400)")
	flags.StringVar(&r.given.Send, "send", "", `with --cluster: data that probes send to a TCP or UDP service, with escapes such as \n and \x00; any answer counts`)
}

// request returns the flags' values, with the escapes of --send resolved.
func (r *requestFlags) request() (service.Request, error) {
	out := r.given
	switch {
	case strings.ContainsAny(out.Host, " \t\r\n/"):
		return out, fmt.Errorf("--host %q: must be a host name, such as www.example.com", out.Host)
	case out.Path != "" && (out.Path[0] != '/' || strings.ContainsAny(out.Path, " \t\r\n")):
		return out, fmt.Errorf("--path %q: must begin with / and contain no whitespace", out.Path)
	case out.Status != 0 && (out.Status < 200 || out.Status > 499):
		return out, fmt.Errorf("--expect-status %d: must be 200 to 499, since a node without servers answers with a status from 500 on", out.Status)
	case out.Send != "" && (out.Path != "" || out.Status != 0):
		return out, errors.New("--send is for TCP and UDP services, and --path and --expect-status are for HTTP: use only one kind")
	}
	var data []byte
	for rest := out.Send; rest != ""; {
		if rest[0] != '\\' {
			data, rest = append(data, rest[0]), rest[1:]
			continue
		}
		value, multibyte, tail, err := strconv.UnquoteChar(rest, 0)
		if err != nil || multibyte {
			return out, fmt.Errorf(`--send %q: a backslash must start an escape such as \n, \x00 or \\`, out.Send)
		}
		data, rest = append(data, byte(value)), tail
	}
	out.Send = string(data)
	return out, nil
}

// heldArgs returns the prober's arguments for held connections. The default path exists only in
// a lab. On a real cluster they repeat the probe's request, with pauses.
func heldArgs(cmd *cobra.Command, env drill.Environment, count int, path string) ([]string, error) {
	args := []string{"--held", strconv.Itoa(count)}
	if probed, ok := env.(drill.Probed); ok {
		p, chosen := probed.Probe()
		if chosen && p.Exchange != traffic.HTTP {
			return nil, fmt.Errorf("--held needs HTTP or HTTPS, but the probe is %s: omit it, or select another listener with --port", p)
		}
		if chosen && !cmd.Flags().Changed("held-path") {
			return append(args, "--held-path", p.Path, "--held-every", "200ms"), nil
		}
	}
	return append(args, "--held-path", path), nil
}
