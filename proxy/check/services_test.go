package check

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/lab/freeport"
	"github.com/pharos-lb/pharos/proxy/proxytest"
)

// These tests ask the servers that Debian has. They run on loopback, with data of their own.

// service is a server program that a test has started.
type service struct {
	t       *testing.T
	dir     string // its data
	address netip.AddrPort
	process *exec.Cmd
	ended   chan struct{}
	log     bytes.Buffer // read it after end
	root    bool         // the server needs root
}

// newService makes the folder and chooses the port of a server. Databases refuse to run as root.
func newService(t *testing.T) *service {
	t.Helper()
	s := &service{t: t, dir: t.TempDir(), address: freeport.Local(t), ended: make(chan struct{})}
	if os.Getuid() == 0 {
		if err := os.Chown(s.dir, nobody, nobody); err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(filepath.Dir(s.dir), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

func (s *service) command(name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(s.t.Context(), name, args...)
	cmd.Dir, cmd.Env = s.dir, []string{"PATH=" + os.Getenv("PATH"), "LC_ALL=C", "HOME=" + s.dir}
	if os.Getuid() == 0 && !s.root {
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	}
	return cmd
}

// run runs a program to its end and returns its output.
func (s *service) run(name string, args ...string) string {
	s.t.Helper()
	out, err := s.command(name, args...).CombinedOutput()
	if err != nil {
		s.t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
	return string(out)
}

// start starts the server, which ends with the test.
func (s *service) start(name string, args ...string) {
	s.t.Helper()
	s.process = s.command(name, args...)
	s.process.Cancel = func() error { return s.process.Process.Signal(syscall.SIGTERM) }
	s.process.WaitDelay = patience
	s.process.Stdout, s.process.Stderr = &s.log, &s.log
	if err := s.process.Start(); err != nil {
		s.t.Fatal(err)
	}
	go func() {
		defer close(s.ended)
		_ = s.process.Wait()
	}()
	s.t.Cleanup(func() { s.end(syscall.SIGTERM) })
}

func (s *service) end(signal syscall.Signal) {
	_ = s.process.Process.Signal(signal)
	select {
	case <-s.ended:
	case <-time.After(patience):
		_ = s.process.Process.Kill()
		<-s.ended
	}
}

func (s *service) port() string { return strconv.Itoa(int(s.address.Port())) }

// becomes waits until the result of a check is want. Any other one must be among those that are
// expected on the way.
func (s *service) becomes(p Probe, want string, before ...string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), 3*patience)
	defer cancel()
	for {
		got := ask(s.t, p, s.address)
		if got == want {
			return
		}
		known := false
		for _, b := range before {
			known = known || got == b
		}
		if !known {
			s.t.Fatalf("the check says %q on the way to %q", got, want)
		}
		select {
		case <-ctx.Done():
			s.t.Fatalf("the check still says %q instead of %q", got, want)
		case <-s.ended:
			s.t.Fatalf("the server has ended:\n%s", s.log.String())
		case <-time.After(20 * time.Millisecond):
		}
	}
}

const refused = "connect: connection refused"

func TestARealPostgreSQL(t *testing.T) {
	postgres, initdb := proxytest.Program(t, "postgres", "postgresql"), proxytest.Program(t, "initdb", "postgresql")
	s := newService(t)
	s.run(initdb, "--pgdata=data", "--username=postgres", "--auth=trust", "--no-sync", "--encoding=UTF8", "--locale=C")
	rules := "host all postgres 127.0.0.1/32 trust\nhost all all 127.0.0.1/32 scram-sha-256\n"
	if err := os.WriteFile(filepath.Join(s.dir, "data/pg_hba.conf"), []byte(rules), 0o644); err != nil {
		t.Fatal(err)
	}
	s.start(postgres, "-D", "data", "-h", "127.0.0.1", "-p", s.port(), "-k", s.dir, "-F")
	const busy = "postgres: it accepts no connections now: it starts, stops or recovers"
	check := compile(t, Spec{Kind: KindPostgres})
	s.becomes(check, "", refused, busy)
	if got := ask(t, compile(t, Spec{Kind: KindPostgres, User: "somebody"}), s.address); got != "" {
		t.Errorf("a user with a password: %q", got)
	}

	// A session keeps the server from ending, which refuses new ones meanwhile.
	c, err := net.Dial("tcp", s.address.String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	_ = c.SetDeadline(time.Now().Add(patience))
	_, _ = io.WriteString(c, "\x00\x00\x00\x17\x00\x03\x00\x00user\x00postgres\x00\x00")
	for b := make([]byte, 4096); !bytes.HasSuffix(b, []byte("Z\x00\x00\x00\x05I")); { // ReadyForQuery
		n, err := c.Read(b[:cap(b)])
		if err != nil {
			t.Fatal(err)
		}
		b = b[:n]
	}
	_ = s.process.Process.Signal(syscall.SIGTERM)
	s.becomes(check, busy, "")
	_ = c.Close()
	<-s.ended
	if got := ask(t, check, s.address); got != refused {
		t.Errorf("a server that has ended: %q", got)
	}
	for _, complaint := range []string{"ERROR", "reset by peer", "unexpected EOF", "could not"} {
		if strings.Contains(s.log.String(), complaint) {
			t.Errorf("the checks are errors for the server:\n%s", s.log.String())
		}
	}
}

func TestARealMariaDB(t *testing.T) {
	mariadbd, install, client := proxytest.Program(t, "mariadbd", "mariadb-server"), proxytest.Program(t, "mariadb-install-db", "mariadb-server"), proxytest.Program(t, "mariadb", "mariadb-server")
	s := newService(t)
	s.run(install, "--no-defaults", "--datadir="+s.dir+"/data", "--auth-root-authentication-method=normal", "--skip-test-db")
	s.start(mariadbd, "--no-defaults", "--datadir="+s.dir+"/data", "--socket="+s.dir+"/s", "--pid-file="+s.dir+"/pid", "--bind-address=127.0.0.1", "--port="+s.port())
	anyone, known := compile(t, Spec{Kind: KindMySQL}), compile(t, Spec{Kind: KindMySQL, User: "pharos"})
	s.becomes(anyone, "", refused)
	sql := func(q string) string {
		return s.run(client, "--no-defaults", "--socket="+s.dir+"/s", "--user=root", "--skip-column-names", "--batch", "--execute="+q)
	}
	if got, want := ask(t, known, s.address), "mysql: it refuses the user of the check, which must log in without a password and without TLS"; got != want {
		t.Errorf("a user that is not there: %q, want %q", got, want)
	}
	sql("CREATE USER pharos@localhost")

	// Connections that end before the login count against the node, until the server blocks it.
	const unfinished = "SHOW GLOBAL STATUS LIKE 'Aborted_connects_preauth'"
	before := sql(unfinished)
	for range 10 {
		if got := ask(t, known, s.address) + ask(t, anyone, s.address); got != "" {
			t.Errorf("a server that is up: %q", got)
		}
	}
	if after := sql(unfinished); after != before {
		t.Errorf("the server counts checks as unfinished connections: %s, before %s", after, before)
	}
	if log := sql("SHOW GLOBAL STATUS LIKE 'Aborted_clients'"); !strings.HasSuffix(strings.TrimSpace(log), "\t0") {
		t.Errorf("the server counts checks as aborted clients: %s", log)
	}
}

func TestARealRedis(t *testing.T) {
	redis := proxytest.Program(t, "redis-server", "redis-server")
	for _, tt := range []struct {
		name, role, want string
		options          []string
	}{
		{name: "up"},
		{name: "with a password", options: []string{"--requirepass", "secret"}},
		{name: "a master", role: "master"},
		{name: "not a replica", role: "replica", want: "redis: it is a master"},
		{name: "a replica", role: "replica", options: []string{"--replicaof", "127.0.0.1 1"}},
		{name: "an unknown role", role: "master", want: "redis: its role is not known, since it wants a password", options: []string{"--requirepass", "secret"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := newService(t)
			s.start(redis, append([]string{"--bind", "127.0.0.1", "--port", s.port(), "--dir", s.dir, "--save", ""}, tt.options...)...)
			s.becomes(compile(t, Spec{Kind: KindRedis, Role: tt.role}), tt.want, refused)
		})
	}
}
