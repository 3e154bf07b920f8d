package fault

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
)

// Link sets an interface down. To revert that, it sets the interface up, and restores what
// the kernel has removed meanwhile: its IPv6 addresses and the routes through it, in all
// tables.
type Link struct {
	Device string
	// Run returns a command that runs on the machine with the interface.
	Run func(ctx context.Context, argv ...string) *exec.Cmd

	up string // commands for "ip -batch" that restore the interface
}

// WithFailsafe returns the fault with a failsafe.
func (l *Link) WithFailsafe() Injector {
	return &Failsafe{Injector: l, Fallback: func(ctx context.Context) (*exec.Cmd, error) {
		script, err := l.Script(ctx)
		if err != nil {
			return nil, err
		}
		return l.Run(ctx, "sh", "-c", script.Revert), nil
	}}
}

// Script returns the fault as a script, for callers that inject it in another way. Its revert
// restores the current state of the interface.
func (l *Link) Script(ctx context.Context) (Script, error) {
	if err := l.remember(ctx); err != nil {
		return Script{}, err
	}
	return Script{Break: "ip link set " + l.Device + " down", Revert: "ip -force -batch - <<'END'\n" + l.up + "END\n"}, nil
}

// remember records the state of the interface while it is up.
func (l *Link) remember(ctx context.Context) error {
	// The kernel accepts a gateway only if it has a route to it, so routes with a gateway come last.
	var up, byGateway strings.Builder
	fmt.Fprintf(&up, "link set %s up\n", l.Device)
	addresses, err := l.ask(ctx, "-6", "-o", "addr", "show", "dev", l.Device, "scope", "global")
	if err != nil {
		return err
	}
	for line := range strings.Lines(addresses) {
		if words := strings.Fields(line); len(words) > 3 && words[2] == "inet6" {
			fmt.Fprintf(&up, "addr replace %s dev %s nodad\n", words[3], l.Device)
		}
	}
	for _, family := range []string{"-4", "-6"} {
		// Older versions of ip leave out routes with several next hops if they are asked for one interface.
		routes, err := l.ask(ctx, family, "-o", "route", "show", "table", "all")
		if err != nil {
			return err
		}
		// With FRR installed, ip also prints "proto static" for the routes of its staticd. A copy would displace them.
		ofFRR, err := l.ask(ctx, family, "-o", "route", "show", "table", "all", "proto", "196")
		if err != nil {
			return err
		}
		for line := range strings.Lines(routes) {
			if slices.Contains(slices.Collect(strings.Lines(ofFRR)), strings.Replace(line, " proto static", "", 1)) {
				continue
			}
			// The kernel and routing daemons add their own routes again by themselves.
			byHand := !strings.Contains(line, " proto ") || strings.Contains(line, " proto static") || strings.Contains(line, " proto dhcp")
			if !byHand || !onlyThrough(l.Device, line) {
				continue
			}
			to := &up
			if strings.Contains(line, " via ") {
				to = &byGateway
			}
			fmt.Fprintf(to, "route replace %s\n", routeArguments(family, line))
		}
	}
	l.up = up.String() + byGateway.String()
	return nil
}

// onlyThrough reports whether all next hops of a route use an interface. The kernel keeps a route that has another next hop.
func onlyThrough(device, route string) (only bool) {
	words := strings.Fields(route)
	for i := 1; i < len(words); i++ {
		if words[i-1] == "dev" {
			if only = words[i] == device; !only {
				break
			}
		}
	}
	return only
}

// routeArguments turns a route that ip has printed into arguments that it accepts. At a word that it
// does not understand, ip gives up the rest of a batch, even with -force.
func routeArguments(family, line string) string {
	var out []string
	words := strings.Fields(strings.ReplaceAll(line, `\`, " ")) // With -o, ip prints a backslash before each next hop.
	for i, word := range words {
		before := ""
		if i > 0 {
			before = words[i-1]
		}
		switch {
		case word == "default" && before != "table": // A line of a batch has no option for its family.
			word = "0.0.0.0/0"
			if family == "-6" {
				word = "::/0"
			}
		case before == "expires":
			word = strings.TrimSuffix(word, "sec")
		case word == "nhid", before == "nhid": // The kernel removes this object, too. The line also has its gateway.
			continue
		case word == "lock" && before == "rto_min", slices.Contains(routeStates, word):
			continue
		}
		out = append(out, word)
	}
	return strings.Join(out, " ")
}

// routeStates are the words with which ip describes the present state of a route.
var routeStates = []string{"linkdown", "dead", "offload", "trap", "rt_offload", "rt_trap", "rt_offload_failed"}

func (l *Link) ask(ctx context.Context, args ...string) (string, error) {
	cmd := l.Run(ctx, append([]string{"ip"}, args...)...)
	cmd.WaitDelay = waitDelay
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("save the state of link %s: %s: %w", l.Device, strings.Join(cmd.Args, " "), err)
	}
	return string(out), nil
}

// Inject implements Injector.
func (l *Link) Inject(ctx context.Context) (Moment, error) {
	if l.up == "" {
		if err := l.remember(ctx); err != nil {
			return Moment{}, err
		}
	}
	return runCommand(l.Run(ctx, "ip", "link", "set", l.Device, "down"))
}

// Revert implements Injector.
func (l *Link) Revert(ctx context.Context) (Moment, error) {
	if l.up == "" {
		return Now(), nil
	}
	cmd := l.Run(ctx, "ip", "-force", "-batch", "-")
	cmd.Stdin = strings.NewReader(l.up)
	m, err := runCommand(cmd)
	if err == nil {
		l.up = ""
	}
	return m, err
}
