package agent

import (
	"io/fs"
	"net"
	"os"
	"slices"
	"testing"
	"testing/fstest"
)

func TestAStartRevertsWhatAPowerLossHasLeft(t *testing.T) {
	const (
		filler  = "pharos-drill-fills-this-disk"
		blocker = "security/node.crt.new/pharos-drill/x"
		way     = keptName + "/" + wayName
		kept    = keptName + "/" + nodeFile
	)
	for _, tt := range []struct {
		name, holder  string
		before, after []string
	}{
		{"a full disk", "killed", []string{filler, nodeFile}, []string{nodeFile}},
		{"an expired certificate", "killed", []string{blocker, "security/node.crt"}, []string{"security/node.crt"}},
		{"a node that was about to leave", "killed", []string{way, kept}, []string{nodeFile}},
		{"a node that was still stopping", "killed", []string{way, nodeFile}, []string{nodeFile}},
		{"a node that had a part of its files back", "killed", []string{way, keptName + "/raft/log.db", nodeFile}, []string{nodeFile, "raft/log.db"}},
		{"a node that an operator has made anew", "killed", []string{way, kept, nodeFile}, []string{kept, way, nodeFile}},
		{"a fault that goes on", "running", []string{filler}, []string{socketName, filler}},
		{"a fault that a lab has injected", "none", []string{filler}, []string{filler}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir, files := t.TempDir(), fstest.MapFS{}
			for _, name := range tt.before {
				files[name] = &fstest.MapFile{Data: []byte("{}")}
			}
			if err := os.CopyFS(dir, files); err != nil {
				t.Fatal(err)
			}
			if tt.holder != "none" {
				t.Chdir(dir) // The whole path is too long for a socket.
				l, err := net.ListenUnix("unix", &net.UnixAddr{Name: socketName})
				if err != nil {
					t.Fatal(err)
				}
				defer l.Close()
				if l.SetUnlinkOnClose(false); tt.holder == "killed" {
					_ = l.Close()
				}
			}
			if found, err := RevertLeftover(t.Context(), dir); err != nil || found != (tt.holder == "killed") {
				t.Fatalf("found: %v, error: %v", found, err)
			}
			var after []string
			err := fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
				if err == nil && !e.IsDir() {
					after = append(after, name)
				}
				return err
			})
			if err != nil || !slices.Equal(after, tt.after) {
				t.Errorf("the directory has %v, want %v: %v", after, tt.after, err)
			}
		})
	}
}
