package accesslog

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// This file tests the log with the programs that people read it with.

// program returns the path of a program. The test is skipped if it is not installed, unless all are to be there.
func program(t *testing.T, name, from string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil && os.Getenv("PHAROS_REQUIRE_ROOT") != "1" {
		t.Skipf("there is no %s: apt-get install %s", name, from)
	} else if err != nil {
		t.Fatal(err)
	}
	return path
}

// start runs a server until the test ends.
func start(t *testing.T, path string, args ...string) {
	t.Helper()
	cmd := exec.Command(path, args...)
	var said bytes.Buffer
	cmd.Stdout, cmd.Stderr = &said, &said
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("%s says: %s", filepath.Base(path), said.String())
		}
	})
}

// rsyslogConfig takes TLS from OpenSSL. The driver for GnuTLS searches for a random prime number at each start, which takes
// up to seconds of CPU time.
const rsyslogConfig = `
global(workDirectory="DIR" defaultNetstreamDriverCAFile="DIR/ca.pem" defaultNetstreamDriverCertFile="DIR/ca.pem" defaultNetstreamDriverKeyFile="DIR/key.pem")
module(load="imuxsock" SysSock.Use="off")
input(type="imuxsock" Socket="DIR/local")
module(load="imptcp")
input(type="imptcp" address="127.0.0.1" port="0" listenPortFileName="DIR/tcp")
module(load="imtcp" StreamDriver.Name="ossl" StreamDriver.Mode="1" StreamDriver.AuthMode="anon")
input(type="imtcp" address="127.0.0.1" port="0" listenPortFileName="DIR/tls")
template(name="all" type="string" string="%inputname% %pri-text% %app-name% %procid% %msg%\n")
action(type="omfile" file="DIR/messages" template="all")
`

func TestRsyslogReadsTheLog(t *testing.T) {
	rsyslogd := program(t, "rsyslogd", "rsyslog rsyslog-openssl")
	modules, _ := filepath.Glob(filepath.Join(filepath.Dir(rsyslogd), "../lib/*/rsyslog"))
	_, ca := certificate(t)
	dir := filepath.Dir(ca)
	config := filepath.Join(dir, "rsyslog.conf")
	if err := os.WriteFile(config, []byte(strings.ReplaceAll(rsyslogConfig, "DIR", dir)), 0o600); err != nil {
		t.Fatal(err)
	}
	start(t, rsyslogd, "-n", "-iNONE", "-f", config, "-M", strings.Join(modules, ":"))
	port := func(of string) string {
		var address string
		await(t, "rsyslog listens for "+of, func() bool {
			number, _ := os.ReadFile(filepath.Join(dir, of))
			if len(number) == 0 {
				return false
			}
			// rsyslog writes the file before it listens.
			address = net.JoinHostPort("127.0.0.1", strings.TrimSpace(string(number)))
			c, err := net.Dial("tcp", address)
			return err == nil && c.Close() == nil
		})
		return address
	}
	for input, to := range map[string]Syslog{
		"imuxsock": {Network: "unixgram", Address: filepath.Join(dir, "local"), Local: true},
		"imptcp":   {Network: "tcp", Address: port("tcp")},
		"imtcp":    {Network: "tls", Address: port("tls"), CA: ca},
	} {
		to.Facility = 17
		l := only(t)
		l.AddSyslog(to)
		end := run(t, l)
		add(l, "/"+input, `/"b\`)
		for _, target := range []string{`/` + input, `/\"b\\`} {
			before, after := fmt.Sprintf("%s local1.info pharos %d ", input, os.Getpid()), `"target":"`+target+`"`
			await(t, input+" has "+target, func() bool {
				text, _ := os.ReadFile(filepath.Join(dir, "messages"))
				for line := range strings.Lines(string(text)) {
					if strings.HasPrefix(line, before) && strings.Contains(line, after) && strings.HasSuffix(line, "}\n") {
						return true
					}
				}
				return false
			})
		}
		end() // A log that ends gives its server only a second, so it must not end before the lines have arrived.
	}
}

// journal is set for the process that has a mount namespace of its own.
const journal = "PHAROS_TEST_JOURNAL"

func TestJournaldReadsTheLog(t *testing.T) {
	journald := "/lib/systemd/systemd-journald"
	if _, err := os.Stat(journald); err != nil && os.Getenv("PHAROS_REQUIRE_ROOT") != "1" {
		t.Skip("there is no systemd-journald: apt-get install systemd")
	}
	if os.Getenv(journal) == "" {
		inOwnMounts(t, journal)
		return
	}
	if err := syscall.Mount("none", "/run", "tmpfs", 0, ""); err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{"/run/systemd/journal", "/run/systemd/journald.conf.d", "/run/log/journal"} {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	config := "[Journal]\nStorage=volatile\nReadKMsg=no\nAudit=no\nForwardToSyslog=no\nForwardToWall=no\n"
	if err := os.WriteFile("/run/systemd/journald.conf.d/test.conf", []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	start(t, journald)
	await(t, "journald listens", func() bool { _, err := os.Stat(journaldSocket); return err == nil })
	l := only(t)
	l.AddJournald()
	defer run(t, l)()
	add(l, "/a", "/b\n")
	await(t, "the journal finds a line by its field", func() bool {
		out, _ := exec.Command("journalctl", "-D", "/run/log/journal", "-o", "json", "PHAROS_STATUS=200", "PHAROS_TARGET=/a").Output()
		var entry map[string]any
		return json.Unmarshal(out, &entry) == nil && entry["SYSLOG_IDENTIFIER"] == "pharos" && entry["PHAROS_SERVER"] == "s"
	})
}

// inOwnMounts runs the present test once more, in a process that has its own mounts and the variable env.
func inOwnMounts(t *testing.T, env string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v", "-test.timeout="+flag.Lookup("test.timeout").Value.String())
	cmd.Env = append(os.Environ(), env+"="+t.TempDir())
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS} // makes all mounts private as well
	out, err := cmd.CombinedOutput()
	if errors.Is(err, syscall.EPERM) && os.Getenv("PHAROS_REQUIRE_ROOT") != "1" {
		t.Skip("only root can mount a disk")
	}
	if err != nil || !bytes.Contains(out, []byte("--- PASS: "+t.Name())) {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestGoAccessReadsTheLog(t *testing.T) {
	goaccess := program(t, "goaccess", "goaccess")
	var text []byte
	r := logged()
	const many = 50
	for i := range many {
		r.Status, r.Target = 200+i%2*204, fmt.Appendf(nil, `/page%d?q="a b\%s`, i%5, "\x01")
		text = combined().Append(text, r)
	}
	file := filepath.Join(t.TempDir(), "access.log")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), goaccess, file, "--log-format=COMBINED", "--no-global-config", "--no-progress", "--output="+file+".json")
	cmd.Stdin = io.LimitReader(nil, 0)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	report, err := os.ReadFile(file + ".json")
	if err != nil {
		t.Fatal(err)
	}
	var got struct {
		General struct {
			Total    int `json:"total_requests"`
			Failed   int `json:"failed_requests"`
			NotFound int `json:"unique_not_found"`
		}
	}
	if err := json.Unmarshal(report, &got); err != nil || got.General.Total != many || got.General.Failed != 0 || got.General.NotFound != 5 {
		t.Errorf("GoAccess finds %+v, %v, want %d requests, and 5 pages that were not found", got.General, err, many)
	}
}
