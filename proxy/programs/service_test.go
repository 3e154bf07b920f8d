package programs

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/user"
	"path/filepath"
	"strings"
	"testing"
)

// serve starts a Service that allows one script for the user of the test, and returns its socket and that Program.
func serve(t *testing.T, script string) (socket string, allowed Program) {
	t.Helper()
	self, err := user.Current()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	socket, list, path := filepath.Join(dir, "s"), filepath.Join(dir, "hooks"), filepath.Join(dir, "my hook")
	l, err := net.Listen("unix", socket)
	err = errors.Join(err, os.WriteFile(path, []byte("#!/bin/sh\n"+script), 0o755),
		os.WriteFile(list, []byte("# "+self.Username+" /bin/sh\n"+self.Username+"  "+path+"\n"), 0o644))
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error)
	go func() { ended <- Service{AllowFile: list}.Serve(t.Context(), l) }()
	t.Cleanup(func() {
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return socket, Program{Path: path, Args: []string{path, "3"}, Env: []string{"PHAROS_VIP=web"}, User: self.Username}
}

func TestServiceRunsOnlyWhatIsAllowed(t *testing.T) {
	socket, allowed := serve(t, `echo "$PHAROS_VIP"; exit "$1"`)
	for _, tt := range []struct {
		name   string
		change func(*Program)
		want   string
		exited bool
	}{
		{"success", func(p *Program) { p.Args = []string{"hook", "0"} }, "", false},
		{"failure", func(*Program) {}, "exit status 3: web", true},
		{"a program in a comment", func(p *Program) { p.Path = "/bin/sh" }, `add the line "` + allowed.User + ` /bin/sh"`, false},
		{"another user", func(p *Program) { p.User = "daemon" }, "may not run as daemon", false},
		{"a variable of the loader", func(p *Program) { p.Env = []string{"LD_PRELOAD=x"} }, `"LD_PRELOAD"`, false},
		{"a variable of the CLI", func(p *Program) { p.Env = []string{"PHAROS_DIR=/tmp"} }, `"PHAROS_DIR"`, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p := allowed
			tt.change(&p)
			err := request(t.Context(), socket, p)
			_, exited := errors.AsType[ExitError](err)
			if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) || exited != tt.exited {
				t.Errorf("got %#v, want %q", err, tt.want)
			}
		})
	}
	if err := os.Chmod(filepath.Join(filepath.Dir(socket), "hooks"), 0o666); err != nil {
		t.Fatal(err)
	}
	if err := request(t.Context(), socket, allowed); err == nil || !strings.Contains(err.Error(), "by users other than root") {
		t.Errorf("with a list that everybody can write: %v", err)
	}
}

func TestServiceKillsAProgramThatTheNodeGivesUp(t *testing.T) {
	socket, p := serve(t, `mkfifo "$0.never"; echo started >"$1"; read line <"$0.never"`)
	started, tell, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = started.Close(), tell.Close() }()
	p.Args[1] = fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), tell.Fd())
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		_, _ = started.Read(make([]byte, 1))
		cancel()
	}()
	if err := request(ctx, socket, p); err == nil || err.Error() != "timeout" {
		t.Errorf("got %v, want a timeout", err)
	}
}
