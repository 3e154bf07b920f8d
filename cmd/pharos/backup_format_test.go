package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	agefile "filippo.io/age"

	"github.com/pharos-lb/pharos/cluster/api/setup"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
)

// formatOne returns the files in a backup of format 1, and the cluster that they are of. Users keep such backups for
// years: do not change this function to make a test pass. The keys are new each time, since no secret is committed.
func formatOne(t *testing.T) (files map[string][]byte, cluster string) {
	t.Helper()
	dir := t.TempDir()
	made, err := setup.Found(dir, "n1", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	snapshot, err := os.ReadFile("../../cluster/fsm/testdata/snapshot-1")
	if err != nil {
		t.Fatal(err)
	}
	var state bytes.Buffer
	w := gzip.NewWriter(&state)
	_, err = w.Write(snapshot)
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	files = map[string][]byte{
		"backup.json": []byte(`{"format": 1, "cluster": "` + made.ClusterID + `", "version": 2, "made": "2026-12-01T12:00:00Z"}`),
		"state.gz":    state.Bytes(),
	}
	for _, name := range []string{"security/ca.crt", "security/ca.key", "security/cluster.key", "security/gossip.key"} {
		if files[name], err = os.ReadFile(filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	return files, made.ClusterID
}

// encryptedArchive returns files as a backup has them: in a tar archive, encrypted by age.
func encryptedArchive(t *testing.T, key *agefile.HybridIdentity, files map[string][]byte) []byte {
	t.Helper()
	var sealed bytes.Buffer
	plain, err := agefile.Encrypt(&sealed, key.Recipient())
	if err != nil {
		t.Fatal(err)
	}
	w := tar.NewWriter(plain)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if err := w.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(files[name]))}); err != nil {
			t.Fatal(err)
		}
		if _, err := w.Write(files[name]); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(w.Close(), plain.Close()); err != nil {
		t.Fatal(err)
	}
	return sealed.Bytes()
}

func newBackupKey(t *testing.T) *agefile.HybridIdentity {
	t.Helper()
	key, err := agefile.GenerateHybridIdentity()
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// verifyBytes runs "backup --verify" on a file cluster.age with these contents.
func verifyBytes(t *testing.T, key *agefile.HybridIdentity, backup []byte) (stdout, stderr string, code int) {
	t.Helper()
	dir := t.TempDir()
	file, keyFile := filepath.Join(dir, "cluster.age"), filepath.Join(dir, "key")
	if err := errors.Join(os.WriteFile(file, backup, 0o600), os.WriteFile(keyFile, []byte(key.String()+"\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	return pharos(t, "", "backup", file, "--verify", "--identity", keyFile, "-o", "json")
}

func TestABackupOfFormat1CanBeRestored(t *testing.T) {
	key := newBackupKey(t)
	files, cluster := formatOne(t)
	stdout, stderr, code := verifyBytes(t, key, encryptedArchive(t, key, files))
	var got struct {
		Cluster string
		Version uint64
		Made    time.Time
	}
	if err := json.Unmarshal([]byte(stdout), &got); err != nil || code != 0 {
		t.Fatalf("exit code %d, %v: %s%s", code, err, stdout, stderr)
	}
	if got.Cluster != cluster || got.Version != 2 || !got.Made.Equal(time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC)) {
		t.Errorf("the backup of cluster %s is read as %+v", cluster, got)
	}
}

func TestADamagedBackupIsNotVerified(t *testing.T) {
	key := newBackupKey(t)
	files, _ := formatOne(t)
	whole := encryptedArchive(t, key, files)
	flipped := func(data []byte, at int) []byte {
		data = bytes.Clone(data)
		data[at] ^= 1
		return data
	}
	// with returns a backup whose encryption is sound, with other contents of one file; nil: without the file.
	with := func(name string, data []byte) []byte {
		changed := maps.Clone(files)
		if changed[name] = data; data == nil {
			delete(changed, name)
		}
		return encryptedArchive(t, key, changed)
	}
	state := files["state.gz"]
	another, _ := formatOne(t)
	for _, tt := range []struct {
		name   string
		backup []byte
		says   string
	}{
		{"empty", nil, "that the file is a backup"},
		{"cut in the header", whole[:40], "that the file is a backup"},
		{"cut in the middle", whole[:len(whole)/2], "cannot be restored"},
		{"without its last byte", whole[:len(whole)-1], "cannot be restored"},
		{"with a byte more", append(bytes.Clone(whole), 0), "cannot be restored"},
		{"a bit changed in the header", flipped(whole, 0), "that the file is a backup"},
		{"a bit changed in the middle", flipped(whole, len(whole)/2), "cannot be restored"},
		{"a bit changed at the end", flipped(whole, len(whole)-1), "cannot be restored"},
		{"without the manifest", with("backup.json", nil), "not a backup of pharos"},
		{"of a later format", with("backup.json", []byte(`{"format": 1000}`)), "use a newer version"},
		{"without the state", with("state.gz", nil), "read the state"},
		{"with half of the state", with("state.gz", state[:len(state)/2]), "read the state"},
		{"without the CA's key", with("security/ca.key", nil), "ca.key"},
		{"with the key of another cluster", with("security/cluster.key", another["security/cluster.key"]), "cannot be restored"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			stdout, stderr, code := verifyBytes(t, key, tt.backup)
			if said := stdout + stderr; code != cli.ExitFailed || !strings.Contains(said, tt.says) || !strings.Contains(said, "cluster.age") {
				t.Errorf("exit code %d, want %d with the file's name and %q: %s", code, cli.ExitFailed, tt.says, said)
			}
		})
	}
}
