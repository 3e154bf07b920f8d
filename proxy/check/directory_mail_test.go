package check

import (
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/pharos-lb/pharos/proxy/proxytest"
)

func TestARealDirectory(t *testing.T) {
	t.Parallel()
	slapd := proxytest.Program(t, "slapd", "slapd")
	tests := map[string]string{
		"open to all":                "",
		"for people with a name":     "disallow bind_anon\n",
		"for encrypted clients only": "security ssf=128\n",
	}
	for name, config := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newService(t)
			text := "pidfile " + s.Dir + "/pid\nloglevel stats\n" + config
			if err := os.WriteFile(filepath.Join(s.Dir, "slapd.conf"), []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
			s.Start(slapd, "-d", "256", "-h", "ldap://"+s.Address.String(), "-f", "slapd.conf")
			check := compile(t, Spec{Kind: KindLDAP})
			becomes(t, s, check, "", refused)
			s.End(syscall.SIGTERM)
			if got := ask(t, check, s.Address); got != refused {
				t.Errorf("a server that has ended: %q", got)
			}
			// Each check says that it goes, so none looks like a broken connection.
			if log := s.Log(); !strings.Contains(log, " UNBIND") || strings.Contains(log, "connection lost") {
				t.Errorf("the server says\n%s", log)
			}
		})
	}
}

const postfixMain = `compatibility_level = 3.6
queue_directory = DIR/queue
data_directory = DIR/data
maillog_file = /dev/stdout
inet_interfaces = 127.0.0.1
myhostname = mail.example
mydestination =
smtpd_helo_required = yes
smtpd_peername_lookup = no
max_idle = 1s
smtpd_relay_restrictions = reject
`

const postfixMaster = `127.0.0.1:PORT inet n - n - - smtpd
rewrite unix - - n - - trivial-rewrite
proxymap unix - - n - - proxymap
anvil unix - - n - 1 anvil
postlog unix-dgram n - n - 1 postlogd
`

func TestARealMailServer(t *testing.T) {
	t.Parallel()
	proxytest.Program(t, "postfix", "postfix")
	if os.Getuid() != 0 {
		if os.Getenv("PHAROS_REQUIRE_ROOT") == "1" {
			t.Fatal("PHAROS_REQUIRE_ROOT=1, and this is not root")
		}
		t.Skip("postfix needs root")
	}
	s := newService(t)
	for name, text := range map[string]string{"main.cf": postfixMain, "master.cf": postfixMaster} {
		text = strings.NewReplacer("DIR", s.Dir, "PORT", s.Port()).Replace(text)
		if err := os.WriteFile(filepath.Join(s.Dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Chmod(s.Dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Chown(s.Dir, 0, 0); err != nil {
		t.Fatal(err)
	}
	mail, err := user.Lookup("postfix")
	if err != nil {
		t.Fatal(err)
	}
	uid, _ := strconv.Atoi(mail.Uid)
	for _, folder := range []string{"data", "queue", "queue/pid", "queue/private", "queue/public"} {
		if err := os.Mkdir(filepath.Join(s.Dir, folder), 0o755); err != nil {
			t.Fatal(err)
		}
		if folder != "queue" && folder != "queue/pid" {
			if err := os.Chown(filepath.Join(s.Dir, folder), uid, -1); err != nil {
				t.Fatal(err)
			}
		}
	}
	s.Root = true
	s.Start("/usr/lib/postfix/sbin/master", "-c", s.Dir, "-s")
	check := compile(t, Spec{Kind: KindSMTP, Hello: "pharos.example"})
	becomes(t, s, check, "", refused, "smtp: connection reset by peer") // its parts start one after the other
	s.End(syscall.SIGTERM)
	if got := ask(t, check, s.Address); got != refused {
		t.Errorf("a server that has ended: %q", got)
	}
	if log := s.Log(); strings.Contains(log, "lost connection") {
		t.Errorf("the server says\n%s", log)
	}
}
