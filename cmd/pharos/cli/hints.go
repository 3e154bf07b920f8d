package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// A hint answers guesses that people bring along from other programs. A guess is a command line without
// "pharos", such as "reload", "server enable" or "-t".
type hint struct{ guesses, advice string }

func hints() []hint {
	return []hint{
		{"reload, reconfigure, load, deploy, update, -s", `"pharos apply -f FILE" changes the configuration of all nodes, without a reload.
After a change of the node file or the binary, run "pharos upgrade".`},
		{"restart", `"pharos upgrade" replaces this node's process and keeps its listeners open.
"systemctl restart pharos" stops the node and starts it again.`},
		{"start, run, up, daemon, agent, -d, -D", `"systemctl start pharos" starts the node, and "pharos serve" runs it in the foreground.
Create the node first, with "pharos init" or "pharos join MEMBER".`},
		{"stop, down, shutdown, quit, kill", `"systemctl stop pharos" stops the node, as SIGTERM does.
"pharos drain NODE" takes a node out of service and leaves it running.`},
		{"validate, verify, lint, configtest, -t", `"pharos check -f FILE" checks a configuration without a cluster.`},
		{"test", `"pharos check -f FILE" checks a configuration, and "pharos drill run NAME" tests a failover.`},
		{"plan, dry-run", `"pharos diff -f FILE" shows what a configuration would change.`},
		{"-c, -f, --config, --conf, --file, serve -c, serve -f, serve --config", `The cluster stores the configuration, so a node starts without a file.
"pharos check -f FILE" checks a file, and "pharos apply -f FILE" applies it to all nodes.`},
		{"apply -c, apply --config, check -c, check --config, diff -c, diff --config", `Name the configuration with -f FILE.`},
		{"config, configure, configuration, conf, show, dump, describe, -T", `"pharos get -o yaml" prints the configuration, "pharos edit" changes it in an editor,
and "pharos apply -f FILE" replaces it.`},
		{"log, tail", `"pharos logs" shows the requests of all nodes, "journalctl -u pharos" the node's own log,
and "pharos watch" changes as they happen.`},
		{"stats, stat, statistics, metrics, monitor, dashboard, ui", `"pharos top" shows live traffic, and "pharos status" shows the state of the node.
For Prometheus, see "pharos docs monitoring". For the web page, see "pharos docs dashboard".`},
		{"health, info, ps", `"pharos status" shows the state of the node, and "pharos server list" that of the servers.`},
		{"nodes, node, members, peers, cluster", `"pharos member list" lists the nodes.`},
		{"backends, backend, upstreams, upstream, servers, pools, pool", `"pharos server list" shows the servers of all pools, with their health.`},
		{"frontends, frontend, listeners, listener, routes, route", `"pharos get listeners" and "pharos get routes" show them.`},
		{"vips, vip", `"pharos get vips" lists the VIPs, and "pharos explain vip NAME" shows which nodes announce one.`},
		{"bgp, neighbors, neighbor, bfd", `"pharos get neighbors" shows the BGP sessions, and "pharos get bfd" the BFD sessions.`},
		{"failover, switchover, standby, cordon", `Failover is automatic. "pharos drain NODE" moves the traffic away from a node,
and "pharos drill run NAME" tests a failover.`},
		{"enable, disable, maintenance, server enable, server disable, server up, server down, server undrain", `"pharos server maintenance POOL/SERVER" takes a server out of service,
and "pharos server ready POOL/SERVER" puts it back.`},
		{"server start, server run", `"pharos serve" runs this machine's node.`},
		{"block, ban, unblock, unban", `"pharos deny CLIENT" blocks a client, and "pharos allow CLIENT" unblocks it.`},
		{"undo, revert", `"pharos history" lists the versions, and "pharos rollback VERSION" restores one.`},
		{"purge, flush, cache clear, cache flush", `"pharos cache purge" removes cached responses.`},
		{"cert, certs, ssl, tls, acme", `"pharos certificate list" shows the certificates. To add one, see "pharos docs certificates".`},
		{"setup, bootstrap, install", `"pharos init" creates a cluster: see "pharos docs install".`},
		{"member add, member join", `Run "pharos token create" on a member. It prints the command with which the new node joins.`},
		{"leave", `"pharos member remove NODE" removes a node from the cluster.`},
		{"convert, migrate", `"pharos import FILE" converts a configuration of HAProxy, nginx or keepalived.`},
		{"man, manual, search", `"pharos docs" lists the pages of the manual, and "pharos docs WORD" searches it.`},
		{"-V", `"pharos version" prints the version.`},
	}
}

// hinted returns the usage error for a word after cmd, with advice. It returns nil if there is no hint for that word.
func hinted(cmd *cobra.Command, word, problem string) error {
	guess := strings.Join(append(strings.Fields(cmd.CommandPath())[1:], word), " ")
	for _, h := range hints() {
		if slices.Contains(strings.Split(h.guesses, ", "), guess) {
			return &ExitError{ExitUsage, fmt.Errorf("%s\n%s", problem, h.advice)}
		}
	}
	return nil
}

// unknownCommand returns the error for a word that is not a subcommand of cmd.
func unknownCommand(cmd *cobra.Command, word string) error {
	problem := fmt.Sprintf("there is no command \"%s %s\"", cmd.CommandPath(), word)
	if err := hinted(cmd, word, problem); err != nil {
		return err
	}
	if near := cmd.SuggestionsFor(word); len(near) > 0 {
		return &ExitError{ExitUsage, fmt.Errorf("%s: did you mean \"%s %s\"?", problem, cmd.CommandPath(), near[0])}
	}
	return Usage(cmd, "%s", problem)
}

// flagError returns the error for a flag that could not be parsed.
func flagError(cmd *cobra.Command, err error) error {
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return Usage(cmd, "%v", err)
	}
	// In "pharos validate --config FILE", the command is the mistake.
	if words := cmd.Flags().Args(); len(words) > 0 && cmd.Annotations[groupAnnotation] != "" {
		return unknownCommand(cmd, words[0])
	}
	flag := "--" + unknown.GetSpecifiedName()
	if unknown.GetSpecifiedShortnames() != "" {
		flag = flag[1:]
	}
	if err := hinted(cmd, flag, fmt.Sprintf("%q has no flag %s", cmd.CommandPath(), flag)); err != nil {
		return err
	}
	return Usage(cmd, "%v", err)
}
