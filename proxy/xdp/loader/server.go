package loader

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// Answer answers the request on a connection, and closes it. The permissions of the socket decide who may ask.
// An error in loading goes to the client, and is not returned.
func Answer(conn *net.UnixConn, objects ...Object) error {
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(timeout))
	var r request
	if _, err := receive(conn, &r, 0); err != nil {
		return fmt.Errorf("read the request: %w", err)
	}
	var a answer
	var fds []int
	asked := slices.DeleteFunc(slices.Clone(objects), func(o Object) bool { return !slices.Contains(r.Objects, o.id()) })
	switch {
	case len(asked) != len(r.Objects):
		a.Unknown = true
	case r.Action == actionName:
		var err error
		if a.Name, err = nameOf(r.Program); err != nil {
			a.Error = err.Error()
		}
	case r.Action == actionLoad && len(asked) == 1:
		c, err := asked[0].create(r.Options)
		if err != nil {
			a.Error = err.Error()
			break
		}
		defer c.Close()
		for name, p := range c.Programs {
			a.Programs = append(a.Programs, name)
			fds = append(fds, p.FD())
		}
		for name, m := range c.Maps {
			a.Maps = append(a.Maps, name)
			fds = append(fds, m.FD())
		}
	default:
		a.Unknown = r.Action != actionCheck
	}
	if err := send(conn, a, fds); err != nil {
		return fmt.Errorf("send the answer: %w", err)
	}
	return nil
}

// Listen creates the loader's socket, in place of that of an earlier loader. Only the owner of its directory may connect.
func Listen(path string) (*net.UnixListener, error) {
	if info, err := os.Lstat(path); err == nil && info.Mode().Type() != os.ModeSocket {
		return nil, fmt.Errorf("%s exists and is not a socket", path)
	}
	var dir unix.Stat_t
	if err := unix.Stat(filepath.Dir(path), &dir); err != nil {
		return nil, fmt.Errorf("the directory of %s: %w", path, err)
	}
	// The socket gets its name last, so whoever sees it can connect. Its mode is set before it exists, because the owner of
	// the directory could replace it by a symbolic link, which chmod would follow.
	draft := path + "~"
	_ = os.Remove(draft)
	umask := unix.Umask(0o177)
	l, err := net.ListenUnix(network, &net.UnixAddr{Name: draft, Net: network})
	unix.Umask(umask)
	if err != nil {
		return nil, err
	}
	if err = os.Lchown(draft, int(dir.Uid), int(dir.Gid)); err == nil {
		err = os.Rename(draft, path)
	}
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}
