package privileges

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os/user"
	"strconv"
	"syscall"

	"github.com/pharos-lb/pharos/proxy/programs"
)

// ServePrograms runs the hooks and health check commands that the packaged service asks for, until ctx ends.
func ServePrograms(ctx context.Context, l net.Listener) error {
	return programs.Service{AllowFile: programs.AllowFile}.Serve(ctx, l)
}

// BecomeService permanently gives this process the user of the packaged service, its groups, and more groups by name or number.
func BecomeService(more []string) error {
	is, err := programs.Credential(User)
	if err != nil {
		return err
	}
	var groups []int
	for _, id := range is.Groups {
		groups = append(groups, int(id))
	}
	for _, name := range more {
		if g, err := user.LookupGroup(name); err == nil {
			name = g.Gid
		}
		id, err := strconv.Atoi(name)
		if err != nil {
			return fmt.Errorf("there is no group %q on this node", name)
		}
		groups = append(groups, id)
	}
	if err := errors.Join(syscall.Setgroups(groups), syscall.Setgid(int(is.Gid)), syscall.Setuid(int(is.Uid))); err != nil {
		return fmt.Errorf("become the user %s: %w: run the command as root", User, err)
	}
	return nil
}
