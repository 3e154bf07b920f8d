package xdptest

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/xdp/loader"
)

// Loader runs a loader for these objects in a namespace until the test ends. It returns the path of its socket.
func (n *Net) Loader(name string, objects ...loader.Object) string {
	n.T.Helper()
	dir, err := os.MkdirTemp("", "loader") // The user nobody cannot enter the test's own directory.
	if err == nil {
		n.T.Cleanup(func() { _ = os.RemoveAll(dir) })
		err = os.Chown(dir, nobody, nobody)
	}
	path := filepath.Join(dir, "socket")
	var l *net.UnixListener
	if err == nil {
		l, err = loader.Listen(path)
	}
	if err != nil {
		n.T.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		if err := n.Enter(name); err != nil {
			n.T.Error(err)
			return
		}
		for conn, err := l.AcceptUnix(); err == nil; conn, err = l.AcceptUnix() {
			if err := loader.Answer(conn, objects...); err != nil {
				n.T.Logf("loader: %v", err)
			}
		}
	}()
	n.T.Cleanup(func() {
		_ = l.Close()
		<-ended
	})
	return path
}

const nobody = 65534

// Unprivileged returns a command that runs one test of this binary as the user nobody, with the capabilities that the
// packaged service has for BPF programs, and with the loader at socket. Start it with In.
func Unprivileged(test, socket string) *exec.Cmd {
	cmd := exec.Command("/proc/self/exe", "-test.run=^"+test+"$") // The user nobody cannot enter the binary's directory.
	cmd.Dir = "/"
	cmd.Env = append(os.Environ(), loader.EnvSocket+"="+socket)
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Credential:  &syscall.Credential{Uid: nobody, Gid: nobody},
		AmbientCaps: []uintptr{unix.CAP_NET_ADMIN, unix.CAP_NET_RAW, unix.CAP_BPF},
	}
	return cmd
}
