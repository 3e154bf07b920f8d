package netns

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/pharos-lb/pharos/lab/topo"
)

// prepareRoot creates the root directory for a router whose programs are not this machine's. It
// has the programs from the directory RouterFrom, and other files that they expect. They do not
// find any libraries of this machine, and cannot write into RouterFrom.
func (s *state) prepareRoot(n topo.Node, suite suite, dir string) ([]mount, error) {
	root := filepath.Join(dir, "root")
	for _, sub := range []string{"usr", "dev", "proc", "tmp", "var/tmp/frr", "var/lib/frr", "var/log", "etc/pam.d", suite.config, suite.run} {
		if err := os.MkdirAll(filepath.Join(root, sub), 0o755); err != nil {
			return nil, err
		}
	}
	for name, text := range map[string]string{
		"group":  string(withRootInFRR([]byte("root:x:0:\n"))),
		"passwd": "root:x:0:0::/:/bin/sh\n",
		// vtysh asks PAM whether the user may use it.
		"pam.d/frr":   "auth sufficient pam_permit.so\naccount sufficient pam_permit.so\n",
		"pam.d/other": "auth sufficient pam_permit.so\naccount sufficient pam_permit.so\n",
	} {
		if err := os.WriteFile(filepath.Join(root, "etc", name), []byte(text), 0o644); err != nil {
			return nil, err
		}
	}
	mounts := []mount{
		{Source: filepath.Join(s.RouterFrom, "usr"), Target: filepath.Join(root, "usr"), ReadOnly: true},
		{Source: "/dev", Target: filepath.Join(root, "dev"), Recursive: true},
		{Source: "/proc", Target: filepath.Join(root, "proc"), Recursive: true},
		{Source: filepath.Join(dir, "run"), Target: filepath.Join(root, suite.run)},
	}
	// Older releases of Debian also have libraries outside usr.
	for _, name := range []string{"bin", "sbin", "lib", "lib64"} {
		own := filepath.Join(s.RouterFrom, name)
		info, err := os.Lstat(own)
		if err == nil && info.IsDir() {
			mounts = append(mounts, mount{Source: own, Target: filepath.Join(root, name), ReadOnly: true})
			err = os.MkdirAll(filepath.Join(root, name), 0o755)
		} else {
			err = os.Symlink("usr/"+name, filepath.Join(root, name))
		}
		if err != nil && !errors.Is(err, os.ErrExist) {
			return nil, err
		}
	}
	binds, err := bindsInside(n.Binds, s.topologyDir(), root)
	if err != nil {
		return nil, err
	}
	if err := fillIn(binds, filepath.Join(root, suite.config), n.Env, dir); err != nil {
		return nil, err
	}
	return append(mounts, binds...), s.writeShell(suite, dir, root)
}

// bindsInside returns the mounts for the topology's binds inside a root directory of the lab.
func bindsInside(binds []topo.Bind, sources, root string) ([]mount, error) {
	var mounts []mount
	for _, b := range binds {
		source, target := b.Source, filepath.Join(root, b.Target)
		if !filepath.IsAbs(source) {
			source = filepath.Join(sources, source)
		}
		info, err := os.Stat(source)
		if err != nil {
			return nil, fmt.Errorf("bind to %s: %w", b.Target, err)
		}
		if err := standIn(target, info.IsDir()); err != nil {
			return nil, fmt.Errorf("bind to %s: %w", b.Target, err)
		}
		mounts = append(mounts, mount{Source: source, Target: target, ReadOnly: b.ReadOnly})
	}
	return mounts, nil
}

// writeShell creates a script that runs the shell of the router's daemons, such as vtysh, in
// the router's root directory. It comes first in PATH on that machine.
func (s *state) writeShell(suite suite, dir, root string) error {
	chroot, err := lookTool("chroot")
	if err != nil {
		return err
	}
	bin := filepath.Join(dir, "bin")
	if err := os.MkdirAll(bin, 0o755); err != nil {
		return err
	}
	script := fmt.Sprintf("#!/bin/sh\nexec '%s' '%s' %s \"$@\"\n", chroot, root, suite.shell)
	return os.WriteFile(filepath.Join(bin, filepath.Base(suite.shell)), []byte(script), 0o755)
}

// inRoot returns a program of a router, with chroot before it if the router has a root directory
// of its own.
func (l *Lab) inRoot(node string, p program) (program, error) {
	n, ok := l.topology.Node(node)
	if _, routes := suiteOf(n); !ok || !routes || l.state.RouterFrom == "" {
		return p, nil
	}
	chroot, err := lookTool("chroot")
	if err != nil {
		return p, err
	}
	p.argv = append([]string{chroot, filepath.Join(l.NodeDir(node), "root")}, p.argv...)
	return p, nil
}
