package packaging

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// root is a directory in which the maintainer scripts find their files, and a systemctl that says what the test wants. The
// tests of lab/endtoend run the whole packages with dpkg, rpm and systemd.
type root struct {
	t   *testing.T
	dir string
}

var absolute = regexp.MustCompile(`([\s"=])/(usr|etc|run|var)/`)

func newRoot(t *testing.T) root {
	t.Helper()
	r := root{t, t.TempDir()}
	r.write("run/systemd/system/.keep", "")
	r.write("var/lib/dpkg/info/pharos.postinst", "")
	r.write("bin/systemctl", `#!/bin/sh
case "$*" in
*ActiveState*) cat "$ROOT/state" ;;
*StatusText*) cat "$ROOT/text" ;;
*) echo "$*" >>"$ROOT/did"; [ ! -e "$ROOT/fails" ] || { echo "it failed" >&2; exit 1; } ;;
esac
`)
	r.write("bin/deb-systemd-invoke", "#!/bin/sh\necho \"$*\" >>\"$ROOT/did\"\n")
	r.write("bin/deb-systemd-helper", "#!/bin/sh\n")
	r.write("bin/getent", "#!/bin/sh\n") // The user exists.
	r.is("active", "")
	script, err := os.ReadFile("take-over")
	if err != nil {
		t.Fatal(err)
	}
	r.write("usr/lib/pharos/take-over", r.moved(string(script)))
	return r
}

func (r root) moved(script string) string {
	return absolute.ReplaceAllString(script, "${1}"+r.dir+"/$2/")
}

func (r root) write(name, text string) {
	r.t.Helper()
	path := filepath.Join(r.dir, name)
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o755)); err != nil {
		r.t.Fatal(err)
	}
}

func (r root) is(state, text string) {
	r.t.Helper()
	r.write("state", state+"\n")
	r.write("text", text+"\n")
}

func (r root) read(name string) string {
	r.t.Helper()
	b, err := os.ReadFile(filepath.Join(r.dir, name))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		r.t.Fatal(err)
	}
	return string(b)
}

// installs puts a program there that answers "pharos upgrade".
func (r root) installs(version string, works bool) {
	r.t.Helper()
	path := filepath.Join(r.dir, "usr/bin/pharos")
	_ = os.Remove(path) // as dpkg and rpm do, this leaves the file to whoever has another link to it
	r.write("usr/bin/pharos", "#!/bin/sh\n# "+version+"\necho \"$*\" >>\"$ROOT/asked\"\n"+map[bool]string{true: "echo done", false: "echo no; exit 1"}[works]+"\n")
}

func (r root) run(script string, args ...string) (said string, err error) {
	r.t.Helper()
	text, err := os.ReadFile(script)
	if err != nil {
		r.t.Fatal(err)
	}
	cmd := exec.Command("sh", append([]string{"-c", r.moved(string(text)), script}, args...)...)
	cmd.Env = append(os.Environ(), "ROOT="+r.dir, "PATH="+filepath.Join(r.dir, "bin")+":"+os.Getenv("PATH"))
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (r root) must(script string, args ...string) (said string) {
	r.t.Helper()
	said, err := r.run(script, args...)
	if err != nil {
		r.t.Fatalf("%s %v: %v\n%s", script, args, err, said)
	}
	return said
}

func TestUpgradeAfterTheProgramWasRemovedByHand(t *testing.T) {
	r := newRoot(t)
	r.must("preinstall.sh", "upgrade", "1.0.0", "1.1.0")
	r.installs("1.1.0", true)
	r.must("postinstall.sh", "configure", "1.0.0")
	if asked := r.read("asked"); !strings.HasPrefix(asked, "upgrade --binary ") {
		t.Errorf("the node was asked %q", asked)
	}
}

// A version that does not start leaves the one before, whether the node runs or still waits for its address.
func TestTheVersionBeforeComesBack(t *testing.T) {
	for _, tt := range []struct{ name, text, want string }{
		{"a node that runs", "", "is still serving"},
		{"a node that waits", "Waiting for this machine to have the address 10.0.1.2", "is started again"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := newRoot(t)
			r.is("active", tt.text)
			r.installs("1.0.0", false) // it is the one that is asked, and says that the other does not start
			r.must("preinstall.sh", "upgrade", "1.0.0", "1.1.0")
			r.installs("1.1.0", true)
			if tt.text != "" {
				r.write("fails", "")
				r.write("bin/systemctl", strings.Replace(r.read("bin/systemctl"), "*) echo", "daemon-reload) ;;\n*) echo", 1))
			}
			said, err := r.run("postinstall.sh", "configure", "1.0.0")
			if err == nil || !strings.Contains(said, tt.want) || !strings.Contains(said, "dpkg --configure pharos") {
				t.Errorf("%v, want %q in\n%s", err, tt.want, said)
			}
			if program := r.read("usr/bin/pharos"); !strings.Contains(program, "# 1.0.0") {
				t.Errorf("the program is\n%s", program)
			}
		})
	}
}

func TestFilesThatHideThoseOfThePackage(t *testing.T) {
	r := newRoot(t)
	r.installs("1.0.0", true)
	if said := r.must("postinstall.sh", "configure", ""); strings.Contains(said, "Warning") {
		t.Errorf("it warns without a reason:\n%s", said)
	}
	r.write("usr/local/bin/pharos", "")
	r.write("etc/systemd/system/pharos.service", "")
	said := r.must("postinstall.sh", "configure", "")
	for _, want := range []string{"/usr/local/bin/pharos", "rm " + r.dir + "/etc/systemd/system/pharos.service"} {
		if !strings.Contains(said, want) {
			t.Errorf("it does not name %s:\n%s", want, said)
		}
	}
}

func TestRemoval(t *testing.T) {
	r := newRoot(t)
	r.must("preremove.sh", "remove")
	r.must("postinstall.sh", "abort-remove") // another package may have stopped dpkg
	const stops = "stop pharos.service\nstop pharos-decap.service\nstop pharos-programs.socket\nstop pharos-bpf.socket\n"
	if did := r.read("did"); did != stops+"start pharos.service pharos-decap.service\n" {
		t.Errorf("it did\n%s", did)
	}
	r.is("inactive", "")
	r.write("fails", "") // systemd does not know the service, since its file was removed by hand
	r.must("preremove.sh", "remove")
}
