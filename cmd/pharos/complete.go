package main

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/api"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
)

// completeTimeout limits how long a shell waits for names, since a person is typing.
const completeTimeout = 2 * time.Second

// names returns the possible values of a word, as the cluster knows them.
type names func(context.Context, *api.Client) ([]string, error)

// addCompletions lets the shell complete the names of servers, pools, VIPs, neighbors, nodes,
// operators and routes.
func (o *options) addCompletions(root *cobra.Command) {
	for path, of := range map[string]names{
		"server drain": serversOf, "server maintenance": serversOf, "server ready": serversOf, "server weight": serversOf,
		"explain vip": vipsOf, "drain": nodesOf, "undrain": nodesOf, "member remove": nodesOf, "operator revoke": operatorsOf, "token revoke": tokensOf, "allow": deniedOf,
		"cache purge": httpRoutesOf, "certificate renew": orderedOf,
	} {
		cmd, _, err := root.Find(strings.Fields(path))
		if err != nil {
			panic("no command to complete: " + err.Error())
		}
		several := strings.Contains(cmd.Use, "...")
		cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
			if len(args) > 0 && !several {
				return nil, cobra.ShellCompDirectiveNoFileComp
			}
			return o.complete(cmd, of, args)
		}
	}
	flags := map[string]names{"node": nodesOf, "canary-node": nodesOf, "pool": poolsOf, "vip": vipsOf, "neighbor": neighborsOf}
	for _, path := range []string{"server list", "cache list", "get", "apply", "rollback", "edit", "set", "unset", "server add", "server remove", "audit", "top", "top clients", "waf report", "explain request"} {
		cmd, _, _ := root.Find(strings.Fields(path))
		for name, of := range flags {
			if cmd.Flags().Lookup(name) == nil {
				continue
			}
			_ = cmd.RegisterFlagCompletionFunc(name, func(cmd *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
				return o.complete(cmd, of, nil)
			}) // an error: the flag does not exist, or has a function already
		}
	}
}

// complete returns the names that are not on the command line yet. It returns none if the
// node does not answer: the command itself then reports the error.
func (o *options) complete(cmd *cobra.Command, of names, there []string) (found []string, _ cobra.ShellCompDirective) {
	o.timeout = min(o.timeout, completeTimeout)
	_ = o.ask(cmd, 0, func(ctx context.Context, client *api.Client) (err error) {
		found, err = of(ctx, client)
		return err
	})
	return slices.DeleteFunc(found, func(name string) bool { return slices.Contains(there, name) }), cobra.ShellCompDirectiveNoFileComp
}

// completePath completes the path of a value, one step at a time.
func (o *options) completePath(cmd *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	before := begun[:max(strings.LastIndexByte(begun, '.'), 0)]
	found, directive := o.complete(cmd, func(ctx context.Context, client *api.Client) (paths []string, err error) {
		snapshot, err := client.Config(ctx)
		if err != nil {
			return nil, err
		}
		for _, step := range snapshot.Config.Next(before) {
			if path := strings.TrimPrefix(before+"."+step, "."); strings.HasPrefix(path, begun) {
				paths = append(paths, path)
			}
		}
		return paths, nil
	}, nil)
	return found, directive | cobra.ShellCompDirectiveNoSpace
}

// completePathAndValue completes a path, and then the value for it.
func (o *options) completePathAndValue(cmd *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
	if len(args) != 1 {
		return o.completePath(cmd, args, begun)
	}
	return o.complete(cmd, func(ctx context.Context, client *api.Client) ([]string, error) {
		snapshot, err := client.Config(ctx)
		return snapshot.Config.Choices(args[0]), err
	}, nil)
}

func nodesOf(ctx context.Context, client *api.Client) (all []string, err error) {
	answer, err := client.Members(ctx, &pharosv1.MembersRequest{})
	for _, m := range answer.GetMembers() {
		all = append(all, m.GetName())
	}
	return all, err
}

func serversOf(ctx context.Context, client *api.Client) (all []string, err error) {
	answer, err := client.ListServers(ctx, &pharosv1.ListServersRequest{})
	for _, s := range answer.GetServers() {
		all = append(all, s.GetPool()+"/"+s.GetName())
	}
	return all, err
}

func operatorsOf(ctx context.Context, client *api.Client) (all []string, err error) {
	answer, err := client.ListOperators(ctx, &pharosv1.ListOperatorsRequest{})
	for _, c := range answer.GetCertificates() {
		if !slices.Contains(all, c.GetName()) {
			all = append(all, c.GetName())
		}
	}
	return all, err
}

func poolsOf(ctx context.Context, client *api.Client) (all []string, err error) {
	snapshot, err := client.ConfigWith(ctx, nil, "pool", "")
	if err != nil {
		return nil, err
	}
	for _, p := range snapshot.Config.Pools {
		all = append(all, p.Name)
	}
	return all, nil
}

// httpRoutesOf returns the listeners that have routes, and these.
func httpRoutesOf(ctx context.Context, client *api.Client) (all []string, err error) {
	snapshot, err := client.ConfigWith(ctx, nil, "listener", "")
	if err != nil {
		return nil, err
	}
	for _, l := range snapshot.Config.Listeners {
		if len(l.Routes) > 0 {
			all = append(all, l.Name)
		}
		for _, r := range l.Routes {
			all = append(all, l.Name+"/"+r.Name)
		}
	}
	return all, nil
}

func vipsOf(ctx context.Context, client *api.Client) (all []string, err error) {
	snapshot, err := client.ConfigWith(ctx, nil, "vip", "")
	if err != nil {
		return nil, err
	}
	for _, v := range snapshot.Config.VIPs {
		all = append(all, v.Name)
	}
	return all, nil
}

func neighborsOf(ctx context.Context, client *api.Client) (all []string, err error) {
	snapshot, err := client.ConfigWith(ctx, nil, "neighbor", "")
	if err != nil {
		return nil, err
	}
	for _, n := range snapshot.Config.Neighbors {
		all = append(all, n.Name)
	}
	return all, nil
}
