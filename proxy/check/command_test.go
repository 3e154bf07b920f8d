package check

import (
	"bufio"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/endpoint"
	"github.com/pharos-lb/pharos/proxy/programs"
)

// folderWith makes a directory with shell scripts.
func folderWith(t *testing.T, scripts map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.Chmod(filepath.Dir(dir), 0o755); err != nil { // programs do not run as root
		t.Fatal(err)
	}
	for name, script := range scripts {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script+"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestCommands(t *testing.T) {
	dir := folderWith(t, map[string]string{
		"up": "exit 0", "down": "echo first; echo 'CRITICAL: lag 90s' >&2; echo; exit 2", "mute": "exit 3",
		"server":   `echo "$PHAROS_SERVER_ADDRESS $PHAROS_SERVER_PORT $1"; exit 1`,
		"user":     `echo "$(id -u) $(env | cut -d= -f1 | sort | tr '\n' ' ')"; exit 1`,
		"terrible": `printf '\033[31mred\0 %0500d' 1; exit 1`, "open": "exit 0", "daemon": "sleep 600 & exit 0",
	})
	_ = os.Chmod(filepath.Join(dir, "open"), 0o777)
	_ = os.WriteFile(filepath.Join(dir, "text"), []byte("x"), 0o644)
	_ = os.Symlink("up", filepath.Join(dir, "link"))
	user := os.Getuid()
	if user == 0 {
		user = 65534
	}
	for _, tt := range []struct {
		command []string
		want    string
	}{
		{[]string{"up"}, ""},
		{[]string{"link"}, ""},
		{[]string{"daemon"}, ""},
		{[]string{"down"}, "command: exit status 2: CRITICAL: lag 90s"},
		{[]string{"mute"}, "command: exit status 3"},
		{[]string{"server", "a b; $(c)"}, "command: exit status 1: 192.0.2.1 5432 a b; $(c)"},
		{[]string{"user"}, "command: exit status 1: " + strconv.Itoa(user) + " LC_ALL PATH PHAROS_SERVER_ADDRESS PHAROS_SERVER_PORT PWD"},
		{[]string{"terrible"}, "command: exit status 1: [31mred  " + strings.Repeat("0", programs.MaxLine-len("\x1b[31mred\x00 "))},
		{[]string{"gone"}, "command: there is no " + dir + "/gone on this node"},
		{[]string{"text"}, "command: the program cannot be run: permission denied"},
		{[]string{"open"}, "command: " + dir + "/open can be changed by users other than root: run chown root and chmod go-w on it"},
		{[]string{"../up"}, `command: "../up" is not the name of a program in ` + dir},
		{[]string{".."}, `command: ".." is not the name of a program in ` + dir},
	} {
		t.Run(strings.Join(tt.command, " "), func(t *testing.T) {
			if got := ask(t, compile(t, Spec{Kind: KindCommand, Command: tt.command, Programs: dir}), addrOf(t, "192.0.2.1:5432")); got != tt.want {
				t.Errorf("probe = %q, want %q", got, tt.want)
			}
		})
	}
	if got, want := ask(t, compile(t, Spec{Kind: KindCommand, Command: []string{"up"}}), addrOf(t, "192.0.2.1:1")), "command: this node runs no programs for checks, since its node file has no check_commands"; got != want {
		t.Errorf("a node that allows none: %q, want %q", got, want)
	}
	server := compile(t, Spec{Kind: KindCommand, Command: []string{"server", "-v"}, Programs: dir})
	if got, want := ask(t, server, endpoint.OfSocket("/run/app.sock")), "command: exit status 1: /run/app.sock  -v"; got != want {
		t.Errorf("of a server with a unix socket: %q, want %q", got, want)
	}
	if _, err := Compile(Spec{Kind: KindCommand}); err == nil {
		t.Error("a command without a program compiled")
	}
}

// A program that hangs ends at the timeout, with all that it has started.
func TestACommandThatHangsIsEndedWithItsChildren(t *testing.T) {
	dir := folderWith(t, map[string]string{"hang": `sleep 600 & echo "$! $$" > "$1"; echo waiting; wait`})
	pids := filepath.Join(folderWith(t, nil), "pids")
	if err := errors.Join(syscall.Mkfifo(pids, 0o666), os.Chmod(pids, 0o666)); err != nil {
		t.Fatal(err)
	}
	told, err := os.OpenFile(pids, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = told.Close() }()
	_ = told.SetReadDeadline(time.Now().Add(patience))
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	ended := make(chan error, 1)
	go func() {
		ended <- compile(t, Spec{Kind: KindCommand, Command: []string{"hang", pids}, Programs: dir})(ctx, addrOf(t, "192.0.2.1:1"))
	}()
	line, err := bufio.NewReader(told).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	cancel()
	if err := <-ended; err == nil || !strings.HasPrefix(err.Error(), "command: timeout") {
		t.Errorf("probe = %v, want a timeout", err)
	}
	for text := range strings.FieldsSeq(line) {
		pid, err := strconv.Atoi(text)
		if err != nil {
			t.Fatal(err)
		}
		awaitEnd(t, pid)
	}
}

// awaitEnd waits until a process has ended, whoever its parent is.
func awaitEnd(t *testing.T, pid int) {
	t.Helper()
	fd, err := unix.PidfdOpen(pid, 0)
	if errors.Is(err, unix.ESRCH) {
		return
	} else if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unix.Close(fd) }()
	ended := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
	n, err := unix.Poll(ended, int(patience/time.Millisecond))
	for errors.Is(err, unix.EINTR) {
		n, err = unix.Poll(ended, int(patience/time.Millisecond))
	}
	if n != 1 || err != nil {
		t.Fatalf("process %d still runs: %v", pid, err)
	}
}
