package keepalived

import (
	"cmp"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/api/convert"
	"github.com/pharos-lb/pharos/cluster/api/convert/directive"
)

// As for VIPs, the document has the lines of one script that calls the old programs. Its arguments are SERVER, the
// names of the pool and of the server, and the state.
const (
	serverHookNote    = "add to the node file of each node: server_hooks: {command: /etc/pharos/server-hook}; the document has the lines of that script"
	serverHookHeading = "The node file needs server_hooks: {command: /etc/pharos/server-hook}. That script begins with #!/bin/sh, and has these lines:"
)

// serverHooks converts the notify_up and notify_down of the real servers.
func (v *virtual) serverHooks(d *directive.Directive) {
	var lines []string
	pool := cmp.Or(v.twin, v.pool.Name)
	for _, server := range d.All("real_server") {
		for _, s := range server.All("notify_up", "notify_down") {
			command := strings.TrimSpace(s.Arg(1))
			outcome, note := v.judgeHook(d, server, s, command)
			if outcome == convert.Converted {
				line := `  [ "$2 $3 $4" != "` + pool + " " + v.names[server] + " " + strings.ToUpper(strings.TrimPrefix(s.Name(), "notify_")) + `" ] || `
				// keepalived takes a server for up at first, or for down with alpha, and tells only of changes.
				if hasAlpha(d, server) == (s.Name() == "notify_down") {
					line += `[ -z "$PHAROS_SERVER_BEFORE" ] || `
				}
				line += oneCommand(command)
				lines = append(lines, line)
				if v.twin != "" && !slices.ContainsFunc(v.draft.Pools, func(p *convert.Pool) bool { return slices.Contains(p.Comments[""], line) }) {
					outcome, note = convert.Lost, "the nodes have different programs: put this one into the script of server_hooks on its own node"
				}
			}
			v.Say(s, outcome, note)
		}
	}
	if len(lines) == 0 {
		return
	}
	v.pool.Comments.Add("", append([]string{serverHookHeading}, lines...)...)
	for _, s := range d.All("omega") {
		v.Say(s, convert.Lost, "server_hooks are not told when a node stops, and vip_hooks are")
	}
}

// judgeHook says what becomes of one program of a server.
func (v *virtual) judgeHook(d, server, s *directive.Directive, command string) (convert.Outcome, string) {
	const instead = "vips.check has a node give the VIP up while a service of its own fails"
	switch {
	case command == "":
		return convert.NotNeeded, "it names no program"
	case server.All(s.Name())[0] != s:
		return convert.NotNeeded, "keepalived runs only the first of these"
	case len(server.All(kinds...)) == 0:
		return convert.NotNeeded, "the server has no check, so it never goes up or down"
	case v.names[server] == "" || v.pool.HealthCheck == nil:
		return convert.Lost, "the document has no check of this server"
	}
	text, read := v.textOf(command)
	switch {
	case steers().MatchString(text):
		return convert.Lost, "it acts on keepalived or IPVS, which means nothing to Pharos; " + instead
	case !read && s.Name() == "notify_down" && len(d.All("real_server", "sorry_server")) == 1:
		return convert.Lost, "that of a single server mostly stops keepalived: import where it can be read; " + instead
	case !read:
		return convert.Converted, serverHookNote + "; the program is not here to be read: if it acts on keepalived or IPVS, change that"
	case s.Arg(2) != "":
		return convert.Converted, serverHookNote + "; keepalived takes " + s.Arg(2) + " for the name of a user, as which server_hooks.user can run the script"
	}
	return convert.Converted, serverHookNote
}

// hasAlpha reports whether a server counts as down until it has passed its check. The innermost word counts.
func hasAlpha(d, server *directive.Directive) bool {
	on := false
	for _, block := range append([]*directive.Directive{d, server}, server.All(kinds...)...) {
		for _, s := range block.All("alpha") {
			on = !isOff(s)
		}
	}
	return on
}
