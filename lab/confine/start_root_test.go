//test:external
package confine

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// TestMain lets this binary stand in for a node: with "report DIR", it prints what it may do.
func TestMain(m *testing.M) {
	if len(os.Args) != 3 || os.Args[1] != "report" {
		os.Exit(m.Run())
	}
	status, _ := os.ReadFile("/proc/self/status")
	limits, _ := os.ReadFile("/proc/self/limits")
	fmt.Println(strings.Join(strings.Fields(string(status)+string(limits)), " "))
	state := filepath.Join(os.Args[2], "state")
	fmt.Println("write:", os.WriteFile(state, nil, 0o600))
	fmt.Println("chmod:", unix.Chmod(state, 0o640), unix.Chmod(state, 0o4600))
	_, err := os.Stat(filepath.Join(os.Args[2], "../secret"))
	fmt.Println("secret:", errors.Unwrap(err))
	_, err = unix.Openat2(unix.AT_FDCWD, "/", &unix.OpenHow{})
	fmt.Println("openat2:", err)
	_, err = unix.Socket(unix.AF_INET, unix.SOCK_RAW, unix.IPPROTO_ICMP)
	fmt.Println("raw:", err)
	_, err = unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW, 0)
	fmt.Println("netlink:", err)
	_, err = unix.Adjtimex(&unix.Timex{})
	fmt.Println("adjtimex:", err)
}

func TestACommandRunsUnderTheUnit(t *testing.T) {
	if os.Geteuid() != 0 && os.Getenv("PHAROS_REQUIRE_ROOT") != "1" {
		t.Skip("changes the user: needs root")
	}
	for _, tt := range []struct {
		name, unit string
		want       []string
	}{
		{
			"a user, and a list of allowed calls", `User=pharos
			AmbientCapabilities=CAP_NET_RAW CAP_BPF
			CapabilityBoundingSet=CAP_NET_RAW
			CapabilityBoundingSet=CAP_BPF CAP_KILL
			LimitNOFILE=500:900
			LimitMEMLOCK=64K
			RestrictAddressFamilies=AF_UNIX AF_INET
			SystemCallFilter=@system-service bpf
			SystemCallErrorNumber=EACCES`,
			[]string{
				"Uid: 65520 65520 65520 65520 Gid: 65520 65520 65520 65520", "CapEff: 0000008000002000 CapBnd: 0000008000002020",
				"CapAmb: 0000008000002000 NoNewPrivs: 1", " 900 files", "locked memory 65536 65536", "write: <nil>", "chmod: <nil> <nil>",
				"secret: no such file", "openat2: <nil>", "raw: <nil>", "netlink: address family not supported",
				"adjtimex: permission denied",
			},
		},
		{
			"root, and implied rules", "CapabilityBoundingSet=CAP_KILL\nRestrictSUIDSGID=yes\nProtectClock=yes",
			[]string{
				"Uid: 0 0 0 0", "CapEff: 0000000000000020 CapBnd: 0000000000000020", "chmod: <nil> operation not permitted",
				"secret: <nil>",
				"openat2: function not implemented", "raw: operation not permitted", "netlink: <nil>", "adjtimex: operation not permitted",
			},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			u, err := Parse("[Unit]\nDescription=test\n[Service]\n" + tt.unit)
			if err != nil {
				t.Fatal(err)
			}
			home := t.TempDir() // Like /root, only root may enter it.
			files := Files{Program: filepath.Join(home, "pharos"), State: filepath.Join(home, "node")}
			self, err := os.Executable()
			err = errors.Join(err, os.Chmod(home, 0o700), os.Symlink(self, files.Program), os.Mkdir(files.State, 0o700),
				os.WriteFile(filepath.Join(files.State, "state"), nil, 0o600), os.WriteFile(filepath.Join(home, "secret"), nil, 0o644))
			if err != nil {
				t.Fatal(err)
			}
			var out strings.Builder
			cmd := exec.Command(files.Program, "report", files.State)
			cmd.Stdout = &out
			cmd.Stderr = &out
			if err := u.Start(cmd, files); err != nil {
				t.Fatal(err)
			}
			if err := cmd.Wait(); err != nil {
				t.Fatalf("%v: %s", err, &out)
			}
			for _, want := range tt.want {
				if !strings.Contains(out.String(), want) {
					t.Errorf("the report lacks %q:\n%s", want, &out)
				}
			}
			if _, err := os.Stat(filepath.Join(home, "secret")); err != nil || os.Geteuid() != 0 {
				t.Errorf("the caller has changed: user %d, %v", os.Geteuid(), err)
			}
		})
	}
}
