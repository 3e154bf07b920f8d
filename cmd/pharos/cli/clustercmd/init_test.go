//test:timed
package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/apitest"
	"github.com/pharos-lb/pharos/cluster/api/setup"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/clitest"
	"github.com/pharos-lb/pharos/node/nodefile"
)

// pharos runs a command line on a node home.
func pharos(t *testing.T, home nodeHome, stdin string, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	return clitest.Run(t, cli.NewRoot("dev", home.commands), stdin, args...)
}

// homeWith is the real node home, with a first state that is made by a test.
func homeWith(bootstrap func(context.Context, string, setup.Founded) error) nodeHome {
	home := nodeFiles()
	home.bootstrap = bootstrap
	return home
}

func TestInit(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	var made setup.Founded
	home := homeWith(func(_ context.Context, in string, f setup.Founded) error {
		if in != dir {
			t.Errorf("first state made in %s", in)
		}
		made = f
		return nil
	})
	stdout, stderr, code := pharos(t, home, "", "init", "--dir", dir, "--name", "N1", "--address", "127.0.0.1/32")
	if code != 0 {
		t.Fatal(stderr)
	}
	want := "\npharos join 127.0.0.1:7443 --token " + made.JoinToken + " --name NAME --address ADDRESS\n"
	if !strings.Contains(stdout, want) || !strings.Contains(stdout, "pharos serve --dir "+dir) {
		t.Errorf("init said:\n%s\nwant in it:%s", stdout, want)
	}
	config, err := nodefile.Load(dir)
	if err != nil || config.Name != "n1" || config.Address != "127.0.0.1:7443" || len(config.Addresses) != 1 {
		t.Errorf("node file: %+v, %v", config, err)
	}
	if len(made.Token.Hash) != 32 || time.Until(made.Token.Expires) > time.Hour {
		t.Errorf("the first token: %+v", made.Token)
	}

	// A second one is refused, and changes nothing.
	before := snapshot(t, dir)
	_, stderr, code = pharos(t, home, "", "init", "--dir", dir, "--name", "n9", "--address", "127.0.0.1")
	if code != cli.ExitFailed || !strings.Contains(stderr, "already has the files of a node") {
		t.Errorf("second init: exit code %d: %s", code, stderr)
	}
	if err := os.Remove(filepath.Join(dir, "pharos.yaml")); err != nil {
		t.Fatal(err)
	}
	_, stderr, code = pharos(t, home, "", "init", "--dir", dir, "--name", "n9", "--address", "127.0.0.1")
	if code != cli.ExitFailed || !strings.Contains(stderr, "already belongs to a cluster") {
		t.Errorf("second init without a node file: exit code %d: %s", code, stderr)
	}
	if err := home.write(dir, config); err != nil {
		t.Fatal(err)
	}
	if after := snapshot(t, dir); after != before {
		t.Errorf("the refused init changed\n%s\nto\n%s", before, after)
	}
}

// snapshot is every file under dir with its contents.
func snapshot(t *testing.T, dir string) string {
	t.Helper()
	var b strings.Builder
	err := filepath.Walk(dir, func(path string, info os.FileInfo, err error) error {
		if err != nil || info.IsDir() {
			return err
		}
		data, err := os.ReadFile(path)
		fmt.Fprintf(&b, "%s %x\n", path, data)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func TestInitThatFailsLeavesNothing(t *testing.T) {
	full := errors.New("no space left on device")
	failing := homeWith(func(context.Context, string, setup.Founded) error { return full })
	failing.machineName = func() (string, error) {
		return "", errors.New(`the host name "localhost" cannot be used as a node name`)
	}
	failing.machineAddress = func() (netip.Addr, error) { return netip.Addr{}, errors.New("this machine has several addresses") }
	unwritable := nodeFiles()
	unwritable.write = func(string, nodefile.Config) error { return full }
	for name, x := range map[string]struct {
		home nodeHome
		args []string
		code int
		text string
	}{
		"first state":       {failing, []string{"--name", "n1", "--address", "127.0.0.1"}, cli.ExitFailed, full.Error()},
		"node file":         {unwritable, []string{"--name", "n1", "--address", "127.0.0.1"}, cli.ExitFailed, full.Error()},
		"no name":           {failing, []string{"--address", "127.0.0.1"}, cli.ExitUsage, "--name is required: the host name \"localhost\" cannot be used"},
		"no address":        {failing, []string{"--name", "n1"}, cli.ExitUsage, "--address is required: this machine has several addresses"},
		"bad name":          {failing, []string{"--name", "n_1", "--address", "127.0.0.1"}, cli.ExitFailed, "name"},
		"bad address":       {failing, []string{"--name", "n1", "--address", "0.0.0.0"}, cli.ExitFailed, "address"},
		"bad node address":  {failing, []string{"--name", "n1", "--address", "127.0.0.1", "--node-address", "here"}, cli.ExitFailed, "--node-address"},
		"bad token's life":  {failing, []string{"--name", "n1", "--address", "127.0.0.1", "--token-ttl", "25h"}, cli.ExitFailed, "24h"},
		"too many words":    {failing, []string{"cluster", "--name", "n1", "--address", "127.0.0.1"}, cli.ExitUsage, "takes no arguments"},
		"address of a name": {failing, []string{"--name", "n1", "--address", "a name"}, cli.ExitFailed, "address"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "data")
			_, stderr, code := pharos(t, x.home, "", append([]string{"init", "--dir", dir}, x.args...)...)
			if code != x.code || !strings.Contains(stderr, x.text) || !strings.HasPrefix(stderr, "pharos: ") {
				t.Errorf("exit code %d: %s", code, stderr)
			}
			if exists(dir) {
				t.Errorf("the failed init left\n%s", snapshot(t, dir))
			}
		})
	}
}

// doorkeeper admits everyone, or nobody.
type doorkeeper struct{ refusal error }

func (d doorkeeper) Admit(context.Context, string, []byte, string, string, apitest.KeyHash) error {
	return d.refusal
}

func (d doorkeeper) Members() map[string]string {
	return map[string]string{"n1": "127.0.0.1:7441", "n2": "127.0.0.1:7442"}
}

func TestJoin(t *testing.T) {
	first := filepath.Join(t.TempDir(), "n1")
	made, err := setup.Found(first, "n1", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	address := apitest.Serve(t, apitest.Node{Dir: first, Admitter: doorkeeper{}})
	dir := filepath.Join(t.TempDir(), "n2")
	args := []string{"join", address, "--token", made.JoinToken, "--name", "n2", "--address", "127.0.0.1:7442", "--dir", dir}
	stdout, stderr, code := pharos(t, nodeFiles(), "", args...)
	if code != 0 || stderr != "" {
		t.Fatalf("exit code %d: %s", code, stderr)
	}
	if !strings.Contains(stdout, "pharos serve --dir "+dir) || !strings.Contains(stdout, made.ClusterID) {
		t.Errorf("join said:\n%s", stdout)
	}
	config, err := nodefile.Load(dir)
	if err != nil || config.Name != "n2" || len(config.Peers) != 1 || config.Peers[0] != "127.0.0.1:7441" {
		t.Errorf("node file: %+v, %v", config, err)
	}
	before := snapshot(t, dir)
	_, stderr, code = pharos(t, nodeFiles(), "", args...)
	if code != cli.ExitFailed || !strings.Contains(stderr, "already has the files of a node") || snapshot(t, dir) != before {
		t.Errorf("second join: exit code %d: %s", code, stderr)
	}
}

func TestJoinThatFailsLeavesNothing(t *testing.T) {
	first := filepath.Join(t.TempDir(), "n1")
	made, err := setup.Found(first, "n1", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	open := apitest.Serve(t, apitest.Node{Dir: first, Admitter: doorkeeper{}})
	shut := apitest.Serve(t, apitest.Node{Dir: first, Admitter: doorkeeper{errors.New("shut")}})
	unwritable := nodeFiles()
	unwritable.write = func(string, nodefile.Config) error { return errors.New("no space left on device") }
	good := []string{"--name", "n2", "--address", "127.0.0.1:7442"}
	for name, x := range map[string]struct {
		home nodeHome
		args []string
		code int
		text string
	}{
		"refused":       {nodeFiles(), append([]string{shut, "--token", made.JoinToken}, good...), cli.ExitFailed, "refused the join"},
		"dead address":  {nodeFiles(), append([]string{"127.0.0.1:1", "--token", made.JoinToken}, good...), cli.ExitFailed, "cannot connect"},
		"mistyped":      {nodeFiles(), append([]string{open, "--token", made.JoinToken + "x"}, good...), cli.ExitFailed, "not a join token"},
		"no token":      {nodeFiles(), append([]string{open}, good...), cli.ExitUsage, "pharos token create"},
		"no member":     {nodeFiles(), append([]string{"--token", made.JoinToken}, good...), cli.ExitUsage, "the address of a member"},
		"no space left": {unwritable, append([]string{open, "--token", made.JoinToken}, good...), cli.ExitFailed, "pharos member remove n2"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "data")
			_, stderr, code := pharos(t, x.home, "", append([]string{"join", "--dir", dir}, x.args...)...)
			if code != x.code || !strings.Contains(stderr, x.text) {
				t.Errorf("exit code %d: %s", code, stderr)
			}
			if strings.Contains(stderr, made.JoinToken) {
				t.Error("the error shows the token")
			}
			if exists(dir) {
				t.Errorf("the failed join left\n%s", snapshot(t, dir))
			}
		})
	}
}
