package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/security"
	"github.com/pharos-lb/pharos/cluster/store"
	"github.com/pharos-lb/pharos/node/credentials"
	"github.com/pharos-lb/pharos/node/datadir"
	"github.com/pharos-lb/pharos/node/formation"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/vip/netnstest"
)

// begin runs a node until the test ends.
func begin(t *testing.T, dir string) *Node {
	t.Helper()
	n, err := New(Options{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- n.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Errorf("the run ended with %v", err)
		}
	})
	return n
}

// obey runs a command that is quoted in a text, exactly as it is printed. word is the
// command's first word. It returns what the command has printed.
func obey(t *testing.T, text, word string) string {
	t.Helper()
	found := regexp.MustCompile(`"(` + word + ` [^"]*)"`).FindStringSubmatch(text)
	if found == nil {
		t.Fatalf("no %s in: %s", word, text)
	}
	out, err := exec.Command("sh", "-c", found[1]).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", found[1], err, out)
	}
	return string(out)
}

// small mounts a file system of its own.
func small(t *testing.T) string {
	dir := t.TempDir()
	if err := syscall.Mount("pharos-test", dir, "tmpfs", 0, "size=64m"); errors.Is(err, syscall.EPERM) && os.Getenv("PHAROS_REQUIRE_ROOT") == "" {
		t.Skip("only root can mount a file system")
	} else if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, syscall.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// awaitWord waits until a node's word on itself is as it should be, and gives its warnings.
func awaitWord(t *testing.T, dir, what string, ok func(leader, warnings string) bool) string {
	t.Helper()
	c, err := nodefile.Load(dir)
	if err != nil {
		t.Fatal(err)
	}
	client, err := client.DialDir(dir, c.Address, client.Quick)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	warnings := ""
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) { // polls, as a user would
		answer, err := client.Status(t.Context(), &pharosv1.StatusRequest{})
		if err != nil {
			continue // the control plane starts again
		}
		warnings = strings.Join(answer.GetNode().GetWarnings(), "\n")
		if ok(answer.GetLeader(), warnings) {
			return warnings
		}
	}
	t.Fatalf("timed out waiting for %s: %s", what, warnings)
	return ""
}

func outside(_, warnings string) bool { return strings.Contains(warnings, "takes no part") }

func within1(leader, warnings string) bool {
	return leader == "n1" && !strings.Contains(warnings, "takes no part")
}

func TestAReadOnlyDisk(t *testing.T) {
	dir := small(t)
	foundedIn(t, dir)
	if err := syscall.Mount("", dir, "", syscall.MS_REMOUNT|syscall.MS_RDONLY, ""); err != nil {
		t.Fatal(err)
	}
	begin(t, dir)
	obey(t, awaitWord(t, dir, "a word on the disk", outside), "mount")
	awaitWord(t, dir, "the node's part in its cluster", within1)
}

// fill takes all free space of a file system, and returns the file that has it.
func fill(t *testing.T, dir string) string {
	t.Helper()
	f, err := os.Create(filepath.Join(dir, "filler"))
	for err == nil { // the file system is small
		_, err = f.Write(make([]byte, 4096))
	}
	if !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
	_ = f.Close()
	return f.Name()
}

// noSpace looks for the warning about the replicated log. The audit log has a warning of its own.
func noSpace(_, warnings string) bool {
	return regexp.MustCompile(`raft/log\.db.*no space left`).MatchString(warnings)
}

func TestAFullDiskAtTheStart(t *testing.T) {
	dir := small(t)
	foundedIn(t, dir)
	if err := datadir.MakeReserve(dir); err != nil {
		t.Fatal(err)
	}
	fill(t, dir)
	begin(t, dir)
	said := awaitWord(t, dir, "a word on the disk", func(leader, warnings string) bool { return leader == "" && noSpace(leader, warnings) })
	obey(t, said, "rm")
	awaitWord(t, dir, "the node's part in its cluster", within1)
}

// The reserve has been used, and the disk is full once more.
func TestAFullDiskWithoutAReserve(t *testing.T) {
	dir := small(t)
	foundedIn(t, dir)
	folder := filepath.Join(dir, "other")
	if err := os.Mkdir(folder, 0o700); err != nil {
		t.Fatal(err)
	}
	filler := fill(t, folder)
	begin(t, dir)
	said := awaitWord(t, dir, "a word on the disk", func(leader, warnings string) bool { return leader == "" && noSpace(leader, warnings) })
	if shown := obey(t, said, "du"); !strings.Contains(shown, folder) || strings.Contains(said, `"rm `) {
		t.Errorf("it says %s, and that shows\n%s", said, shown)
	}
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	awaitWord(t, dir, "the node's part in its cluster", within1)
}

func TestADiskThatFillsWhileTheNodeRuns(t *testing.T) {
	dir := small(t)
	c := foundedIn(t, dir)
	begin(t, dir)
	awaitWord(t, dir, "a leader with a reserve", func(leader, warnings string) bool {
		_, err := os.Stat(filepath.Join(dir, "reserve"))
		return err == nil && within1(leader, warnings)
	})
	client, err := client.DialDir(dir, c.Address, client.Quick)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	apply := func(servers int) error {
		document := []byte("pools:\n- name: app\n  servers:\n")
		for i := range servers {
			document = fmt.Appendf(document, "  - {name: b%d, address: '192.0.2.1:%d'}\n", i, i+1)
		}
		_, err := client.Apply(t.Context(), &pharosv1.ApplyRequest{Document: document, Wait: true})
		return err
	}
	if err := apply(1); err != nil {
		t.Fatal(err)
	}
	fill(t, dir)
	const more = 500 // than the log has room for
	if err := apply(more); err == nil {
		t.Fatal("a change was stored on a full disk")
	}
	said := awaitWord(t, dir, "a word on the disk", noSpace)
	obey(t, said, "rm")
	awaitWord(t, dir, "the change to be stored", func(string, string) bool { return apply(more) == nil })
	awaitWord(t, dir, "the end of the warning", func(leader, warnings string) bool { return !noSpace(leader, warnings) })
}

// "pharos recover" asks the node to replace its log if the log is open. The node may close it just then, since it has
// failed, and must follow the request all the same.
func TestANodeWithAFailedLogFollowsARequest(t *testing.T) {
	dir, _ := founded(t)
	if err := os.Truncate(filepath.Join(dir, "raft", "log.db"), 9000); err != nil {
		t.Fatal(err)
	}
	begin(t, dir)
	awaitWord(t, dir, "a word on the log", outside)
	if _, err := datadir.RequestRecovery(t.Context(), dir, false); err != nil {
		t.Fatal(err)
	}
	awaitWord(t, dir, "a new log", func(leader, warnings string) bool { return !outside(leader, warnings) })
}

// asUser does something as a process of that user would.
func asUser(t *testing.T, id int, do func()) {
	t.Helper()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	become := func(id int) { // this thread alone, unlike syscall.Setresuid
		if _, _, errno := syscall.RawSyscall(syscall.SYS_SETRESUID, ^uintptr(0), uintptr(id), ^uintptr(0)); errno != 0 {
			t.Fatal(errno)
		}
	}
	become(id)
	defer become(0)
	do()
}

func TestFilesOfAnotherUser(t *testing.T) {
	netnstest.NeedRoot(t)
	dir, _ := founded(t)
	if err := os.Chmod(filepath.Dir(dir), 0o755); err != nil { // which testing made for itself alone
		t.Fatal(err)
	}
	open := func() (n *Node, err error) {
		asUser(t, 65534, func() { n, err = New(Options{Dir: dir}) })
		return n, err
	}
	_, err := open()
	if err == nil {
		t.Fatal("a node read the files of another user")
	}
	obey(t, err.Error(), "chown")
	n, err := open()
	if err != nil {
		t.Fatalf("after what it had advised: %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := n.Run(ctx); err != nil {
		t.Error(err)
	}
}

// Every node holds the cluster's CA, and makes its own certificate and key again.
func TestADamagedCertificateIsMadeAnew(t *testing.T) {
	for _, file := range []string{"node.crt", "node.key"} {
		for name, damage := range map[string]func(path string) error{
			"missing": os.Remove,
			"empty":   func(path string) error { return os.Truncate(path, 0) },
			"damaged": func(path string) error {
				return os.WriteFile(path, []byte("-----BEGIN CERTIFICATE-----\nAAAA\n"), 0o600)
			},
		} {
			t.Run(file+" "+name, func(t *testing.T) {
				dir, c := founded(t)
				before, err := security.Load(dir)
				if err != nil {
					t.Fatal(err)
				}
				if err := damage(filepath.Join(dir, "security", file)); err != nil {
					t.Fatal(err)
				}
				if _, err := security.Load(dir); err == nil || !strings.Contains(err.Error(), "restart pharos") {
					t.Errorf("the advice is: %v", err)
				}
				after, err := credentials.LoadIdentity(dir, c.Name, slog.New(slog.DiscardHandler))
				if err != nil || after.Name() != "n1" || after.ClusterID() != before.ClusterID() || after.Fingerprint() != before.Fingerprint() {
					t.Errorf("the new identity: %+v, %v", after, err)
				}
			})
		}
	}
}

func TestALostNodeFileIsWrittenAsAdvised(t *testing.T) {
	for name, damage := range map[string]func(path string) error{
		"missing": os.Remove,
		"empty":   func(path string) error { return os.Truncate(path, 0) },
		"zeros":   func(path string) error { return os.WriteFile(path, make([]byte, 100), 0o600) },
	} {
		t.Run(name, func(t *testing.T) {
			dir, c := founded(t)
			path := filepath.Join(dir, nodefile.FileName)
			if err := damage(path); err != nil {
				t.Fatal(err)
			}
			_, err := New(Options{Dir: dir})
			if err == nil {
				t.Fatal("a node started without its file")
			}
			var missing string
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			if waited := datadir.Await(ctx, dir, formation.Input{}, func(what string) { missing = what; cancel() }); missing == "" || !strings.HasSuffix(err.Error(), missing) {
				t.Errorf("a service waits for %q, %v", missing, waited)
			}
			lines := regexp.MustCompile(`"([a-z]+: \S+)"`).FindAllStringSubmatch(err.Error(), -1)
			if len(lines) != 2 || !strings.Contains(err.Error(), path) {
				t.Fatalf("the advice is: %v", err)
			}
			text := lines[0][1] + "\n" + strings.Replace(lines[1][1], "ADDRESS", c.Address, 1) + "\n"
			if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
			if again, err := nodefile.Load(dir); err != nil || again.Name != c.Name || again.Address != c.Address {
				t.Errorf("it reads %+v, %v", again, err)
			}
		})
	}
}

// A command that the node named while its log was still open came just as the control plane restarted, and failed.
func TestANodeThatWasLeftBehindNamesCommandsOnlyWhenTheyWork(t *testing.T) {
	left := &store.LeftBehindError{Member: "n2", Address: "192.0.2.2:7443"}
	open, closed := &Node{store: new(store.Store)}, &Node{store: store.Failed(store.Config{}, left)}
	if early := open.failureWarning(left); strings.Contains(early, "pharos ") {
		t.Errorf("before the restart, it says %q", early)
	}
	if late := closed.failureWarning(left); !strings.Contains(late, "pharos recover") {
		t.Errorf("after the restart, it says %q", late)
	}
}
