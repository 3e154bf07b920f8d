// Package dbtest runs a PostgreSQL server of its own for a test.
package dbtest

import (
	"bytes"
	"context"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/pharos-lb/pharos/proxy/proxytest"
)

// patience is how long a test waits for the server.
const patience = 30 * time.Second

// nobody is the user that the server runs as, since it refuses to be root.
const nobody = 65534

// Server is a PostgreSQL server on loopback. Its user postgres needs no password.
type Server struct {
	DSN string

	t       testing.TB
	program string
	dir     string
	port    uint16
	process *exec.Cmd
	log     bytes.Buffer // read it when the process has ended
}

// New makes the data of a server and starts it at an address, whose port must stay free when the server is
// stopped (see lab/freeport). It ends with the test.
func New(t testing.TB, at netip.AddrPort) *Server {
	t.Helper()
	s := &Server{t: t, program: proxytest.Program(t, "postgres", "postgresql"), dir: t.TempDir(), port: at.Port()}
	if os.Getuid() == 0 {
		if err := os.Chown(s.dir, nobody, nobody); err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(filepath.Dir(s.dir), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	s.DSN = "postgres://postgres@127.0.0.1:" + strconv.Itoa(int(s.port)) + "/postgres?sslmode=disable"
	s.makeData()
	t.Cleanup(func() { s.Stop(syscall.SIGQUIT) })
	s.Start()
	return s
}

// template has the data of a new server as an archive. Unpacking it is much faster than initdb.
var template struct {
	sync.Mutex
	file *os.File
}

// makeData makes the directory "data". Only the first server of a process runs initdb.
func (s *Server) makeData() {
	s.t.Helper()
	template.Lock()
	defer template.Unlock()
	if template.file != nil {
		if _, err := template.file.Seek(0, io.SeekStart); err != nil {
			s.t.Fatal(err)
		}
		unpack := s.command("tar", "-xf", "-")
		unpack.Stdin = template.file
		s.run(unpack)
		return
	}
	s.run(s.command(proxytest.Program(s.t, "initdb", "postgresql"), "--pgdata=data", "--username=postgres", "--auth=trust", "--no-sync", "--encoding=UTF8", "--locale=C"))
	s.run(s.command("tar", "-cf", "data.tar", "data"))
	var err error
	if template.file, err = os.Open(filepath.Join(s.dir, "data.tar")); err != nil { // It stays open when the test removes its directory.
		s.t.Fatal(err)
	}
}

func (s *Server) run(cmd *exec.Cmd) {
	s.t.Helper()
	if out, err := cmd.CombinedOutput(); err != nil {
		s.t.Fatalf("%v: %v\n%s", cmd.Args, err, out)
	}
}

// Dir returns a new directory that the server may write to.
func (s *Server) Dir(name string) string {
	s.t.Helper()
	dir := filepath.Join(s.dir, name)
	if err := os.Mkdir(dir, 0o700); err != nil {
		s.t.Fatal(err)
	}
	if os.Getuid() == 0 {
		if err := os.Chown(dir, nobody, nobody); err != nil {
			s.t.Fatal(err)
		}
	}
	return dir
}

func (s *Server) command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Env = s.dir, []string{"PATH=" + os.Getenv("PATH"), "LC_ALL=C", "HOME=" + s.dir}
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGQUIT}
	if os.Getuid() == 0 {
		cmd.SysProcAttr.Credential = &syscall.Credential{Uid: nobody, Gid: nobody}
	}
	return cmd
}

// Start starts a server that was stopped, and waits until it takes connections.
func (s *Server) Start() {
	s.t.Helper()
	s.process = s.command(s.program, "-D", "data", "-h", "127.0.0.1", "-p", strconv.Itoa(int(s.port)), "-k", "", "-F")
	s.process.Stdout, s.process.Stderr = &s.log, &s.log
	if err := s.process.Start(); err != nil {
		s.t.Fatal(err)
	}
	until := time.Now().Add(patience)
	for {
		conn, err := pgx.Connect(context.Background(), s.DSN)
		if err == nil {
			_ = conn.Close(context.Background())
			return
		}
		if time.Now().After(until) {
			s.Stop(syscall.SIGQUIT)
			s.t.Fatalf("PostgreSQL takes no connections: %v\n%s", err, s.log.String())
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// Stop ends the server, by SIGTERM, SIGINT or SIGQUIT (which is a crash for it). It does nothing with a
// server that has ended.
func (s *Server) Stop(how syscall.Signal) {
	if s.process == nil {
		return
	}
	_ = s.process.Process.Signal(syscall.SIGCONT)
	_ = s.process.Process.Signal(how)
	_ = s.process.Wait()
	s.process = nil
}

// RestartWith restarts the server with these files, by their names, in its data directory.
func (s *Server) RestartWith(files map[string]string) {
	s.t.Helper()
	s.Stop(syscall.SIGINT)
	for name, text := range files {
		write := s.command("sh", "-c", `umask 77; cat > "data/$0"`, name)
		write.Stdin = strings.NewReader(text)
		s.run(write)
	}
	s.Start()
}

// Backup copies the files of the server, and returns a function that restores them. Both restart it.
func (s *Server) Backup() (restore func()) {
	s.t.Helper()
	stopped := func(script string) {
		s.t.Helper()
		s.Stop(syscall.SIGINT)
		if out, err := s.command("sh", "-c", script).CombinedOutput(); err != nil {
			s.t.Fatalf("%s: %v\n%s", script, err, out)
		}
		s.Start()
	}
	stopped("cp -a data backup")
	return func() { s.t.Helper(); stopped("mv data lost && mv backup data") }
}

// Dump returns a function that takes a table back to what it has now, by pg_dump and pg_restore.
func (s *Server) Dump(table string) (restore func()) {
	s.t.Helper()
	run := func(program string, arguments ...string) {
		s.t.Helper()
		if out, err := s.command(filepath.Join(filepath.Dir(s.program), program), append(arguments, "--dbname="+s.DSN)...).CombinedOutput(); err != nil {
			s.t.Fatalf("%s: %v\n%s", program, err, out)
		}
	}
	run("pg_dump", "--format=custom", "--file=dump", "--table="+table)
	return func() { s.t.Helper(); run("pg_restore", "--clean", "--single-transaction", "dump") }
}

// Signal sends a signal to the server and to those of its processes that serve connections.
func (s *Server) Signal(signal syscall.Signal) {
	s.t.Helper()
	pid := s.process.Process.Pid
	children, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/task/" + strconv.Itoa(pid) + "/children")
	if err != nil {
		s.t.Fatal(err)
	}
	for _, p := range append(bytes.Fields(children), []byte(strconv.Itoa(pid))) {
		if n, err := strconv.Atoi(string(p)); err == nil {
			_ = syscall.Kill(n, signal)
		}
	}
}

// Do carries out statements.
func (s *Server) Do(sql string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	conn, err := pgx.Connect(ctx, s.DSN)
	if err != nil {
		s.t.Fatal(err)
	}
	defer func() { _ = conn.Close(ctx) }()
	if _, err := conn.PgConn().Exec(ctx, sql).ReadAll(); err != nil {
		s.t.Fatalf("%v\n%s", err, sql)
	}
}

// Ask returns the first column of a query's rows, as text.
func (s *Server) Ask(sql string) []string {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	conn, err := pgx.Connect(ctx, s.DSN)
	if err != nil {
		s.t.Fatal(err)
	}
	defer func() { _ = conn.Close(ctx) }()
	results, err := conn.PgConn().Exec(ctx, sql).ReadAll()
	if err != nil {
		s.t.Fatalf("%v\n%s", err, sql)
	}
	var out []string
	for _, row := range results[len(results)-1].Rows {
		out = append(out, string(row[0]))
	}
	return out
}
