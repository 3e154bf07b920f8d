package hook

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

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
	path, err := c.program()
	if err != nil {
		return err
	}
	cmd := exec.Command(path, arguments...)
	cmd.Env = append(programs.Environment(), environment...)
	if cmd.SysProcAttr, err = c.credential(); err != nil {
		return err
	}
	if err := programs.Run(ctx, cmd, programs.LeaveRest); err != nil {
		return fmt.Errorf("%s: %w", c.Command, err)
	}
	return nil
}

// program returns the path of the program, without links. Nobody else than root may be able to
// change it.
func (c Config) program() (string, error) {
	found, err := filepath.EvalSymlinks(c.Command)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "", fmt.Errorf("there is no %s on this node", c.Command)
	case err != nil:
		return "", fmt.Errorf("%s cannot be read: %w", c.Command, err)
	}
	for _, p := range []string{filepath.Dir(c.Command), found} {
		if open := programs.OpenTo(p); open != "" {
			return "", fmt.Errorf("%s was not run, since %s can be changed by users other than root: run chown root and chmod go-w on it", c.Command, open)
		}
	}
	return found, nil
}

// credential returns the attributes of a process that runs as the user of the hook.
func (c Config) credential() (*syscall.SysProcAttr, error) {
	u, err := user.Lookup(c.User)
	if err != nil {
		return nil, fmt.Errorf("%s was not run: there is no user %q on this node", c.Command, c.User)
	}
	uid, _ := strconv.ParseUint(u.Uid, 10, 32) // it is a number on Linux
	gid, _ := strconv.ParseUint(u.Gid, 10, 32)
	if own := os.Geteuid(); own != 0 {
		if own != int(uid) {
			return nil, fmt.Errorf("%s was not run as %s: for that, pharos itself must run as root", c.Command, c.User)
		}
		return &syscall.SysProcAttr{}, nil
	}
	is := &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
	groups, err := u.GroupIds()
	if err != nil {
		return nil, fmt.Errorf("%s was not run: the groups of %s cannot be read: %w", c.Command, c.User, err)
	}
	for _, g := range groups {
		if id, err := strconv.ParseUint(g, 10, 32); err == nil {
			is.Groups = append(is.Groups, uint32(id))
		}
	}
	return &syscall.SysProcAttr{Credential: is}, nil
}

// Trouble returns why the program could not be run now. It is nil if it could, or if there is none.
func (c Config) Trouble() error {
	if c.Command == "" {
		return nil
	}
	if _, err := c.program(); err != nil {
		return err
	}
	_, err := c.credential()
	return err
}
