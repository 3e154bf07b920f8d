package check

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"path/filepath"
	"strconv"

	"github.com/pharos-lb/pharos/proxy/endpoint"
	"github.com/pharos-lb/pharos/proxy/programs"
)

// A check can be a program on the node, as with HAProxy's external-check and keepalived's
// MISC_CHECK. Whoever may change the cluster's configuration chooses the program and its arguments.
// So it must be in a directory that the node's own administrator has named, nobody else may be able to
// change it, and it does not run as root.

// MaxCommands is how many programs should run at a time on a node. Commands need a [Runner] of their
// own with this limit, so that they cannot delay other checks.
const MaxCommands = 64

// commandProbe returns a probe that runs a program. It passes if the program ends with status 0 in
// time. Otherwise, the last line of its output is part of the reason.
func commandProbe(s Spec) (Probe, error) {
	if len(s.Command) == 0 {
		return nil, errors.New("check: command: is empty")
	}
	return func(ctx context.Context, server netip.AddrPort) error {
		program, err := findProgram(s.Programs, s.Command[0])
		if err != nil {
			return &failure{"command", err.Error()}
		}
		address, port := server.Addr().String(), strconv.Itoa(int(server.Port()))
		if path := endpoint.Socket(server); path != "" {
			address, port = path, ""
		}
		environment := []string{"PHAROS_SERVER_ADDRESS=" + address, "PHAROS_SERVER_PORT=" + port}
		if err := programs.Run(ctx, programs.Program{Path: program, Args: s.Command, Env: environment}); err != nil {
			if _, exited := errors.AsType[programs.ExitError](err); exited {
				return &refusal{"command", err.Error()}
			}
			return failed("command", err.Error(), err)
		}
		return nil
	}, nil
}

// findProgram returns the path of a program in a directory. It may be a link to one elsewhere.
func findProgram(folder, name string) (string, error) {
	if folder == "" {
		return "", errors.New("this node runs no programs for checks, since its node file has no check_commands")
	}
	if name != filepath.Base(name) || name == "." || name == ".." {
		return "", fmt.Errorf("%q is not the name of a program in %s", name, folder)
	}
	path := filepath.Join(folder, name)
	found, err := filepath.EvalSymlinks(path)
	if errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("there is no %s on this node", path)
	} else if err != nil {
		return "", fmt.Errorf("%s cannot be read", path)
	}
	real, err := filepath.EvalSymlinks(folder)
	if err != nil {
		return "", fmt.Errorf("%s cannot be read", folder)
	}
	for _, p := range []string{folder, real, found} {
		if open := programs.OpenTo(p); open != "" {
			return "", fmt.Errorf("%s can be changed by users other than root: run chown root and chmod go-w on it", open)
		}
	}
	return found, nil
}
