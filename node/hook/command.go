package hook

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/pharos-lb/pharos/proxy/programs"
)

// Whoever may change the cluster's configuration must not be able to run anything as root. So the
// program stands in the node file, which only the node's own administrator writes, and gets nothing
// from the cluster's configuration but the names and the addresses of VIPs and servers.

// keepalived's words for the states, which its notify scripts know.
var keepalived = map[State]string{Active: "MASTER", Standby: "BACKUP", Fault: "FAULT", Stopped: "STOP"}

// run runs the program for an event. Its arguments are those of keepalived's notify scripts, so that
// these can be used as they are.
func (c Config) run(ctx context.Context, e Event) error {
	if e.isOfServer() {
		return c.runForServer(ctx, e)
	}
	addresses := make([]string, 0, len(e.Addresses))
	for _, a := range e.Addresses {
		addresses = append(addresses, a.String())
	}
	environment := []string{
		"PHAROS_NODE=" + c.Node, "PHAROS_VIP=" + e.VIP, "PHAROS_VIP_ADDRESSES=" + strings.Join(addresses, " "), "PHAROS_VIP_MODE=" + e.Mode,
		"PHAROS_VIP_STATE=" + string(e.State), "PHAROS_VIP_BEFORE=" + string(e.Before), "PHAROS_VIP_REASON=" + strings.ReplaceAll(e.Reason, "\x00", " "),
	}
	return c.Call(ctx, environment, "INSTANCE", e.VIP, keepalived[e.State], strconv.Itoa(e.Priority))
}

// Call runs the program with other arguments, and with these variables added to its environment. Only
// Command and User count.
func (c Config) Call(ctx context.Context, environment []string, arguments ...string) error {
	p := programs.Program{
		Path: c.Command, Args: append([]string{c.Command}, arguments...), Env: environment, User: c.User, Rest: programs.LeaveRest,
	}
	if err := programs.Run(ctx, p); err != nil {
		return fmt.Errorf("%s: %w", c.Command, err)
	}
	return nil
}

// Trouble returns why the program could not be run now. It is nil if it could, or if there is none.
func (c Config) Trouble() error {
	if c.Command == "" {
		return nil
	}
	return programs.Program{Path: c.Command, User: c.User}.Trouble()
}
