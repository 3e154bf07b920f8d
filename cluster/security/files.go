package security

import (
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/pharos-lb/pharos/cluster/atomicfile"
	"github.com/pharos-lb/pharos/cluster/config/pemtext"
)

// The files of DIR/security. RenewIfDue and Reissue replace those of the node, and a rotation those of the
// cluster; each file is replaced as a whole. There is also a subdirectory: see operatorsDir.
const (
	subdir         = "security"
	caCertFile     = "ca.crt"      // PEM certificate
	caKeyFile      = "ca.key"      // sealed PKCS #8
	nodeCertFile   = "node.crt"    // PEM certificate
	nodeKeyFile    = "node.key"    // sealed PKCS #8
	clusterKeyFile = "cluster.key" // 32 bytes in hex
	gossipKeyFile  = "gossip.key"  // 32 bytes in hex

	// These files exist only during a rotation. They have the old secret, and then the new one.
	gossipBothFile  = "gossip-rotation.key"  // two lines as in gossipKeyFile
	caBothFile      = "ca-rotation.pem"      // certificate and sealed key of each
	clusterBothFile = "cluster-rotation.key" // two lines as in clusterKeyFile

	// A rotation of the CA leaves this file: see readEnds.
	caEndedFile = "ca-ended.pem"

	// These files have no secrets.
	trustFile   = "trust.json"   // see Identity.Trust
	seenFile    = "members.json" // see Identity.SeenKeys
	removedFile = "removed"      // empty; see Identity.MarkRemoved
)

// Path returns the directory with the security files of a node that has the data directory dir.
func Path(dir string) string { return filepath.Join(dir, subdir) }

// Exists says whether dir holds a cluster identity, even an incomplete one.
func Exists(dir string) (bool, error) {
	_, err := os.Lstat(Path(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("check whether %s exists: %w", Path(dir), err)
	}
	return true, nil
}

// install writes all files to DIR/security, or none of them. It creates them in a temporary
// directory, and then renames that. If DIR/security exists already, it stays unchanged and the
// error is ErrExists.
func install(dir string, files map[string][]byte) (err error) {
	_, statErr := os.Stat(dir)
	fresh := errors.Is(statErr, fs.ErrNotExist)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("make the data directory %s: %w", dir, err)
	}
	temp, err := os.MkdirTemp(dir, ".security-*")
	if err != nil {
		return fmt.Errorf("make a directory in %s: %w", dir, err)
	}
	defer func() {
		if err != nil {
			_ = os.RemoveAll(temp)
			if fresh {
				_ = os.Remove(dir) // fails if the directory is not empty
			}
		}
	}()
	for name, data := range files {
		if err := atomicfile.Write(filepath.Join(temp, name), data, 0o600); err != nil {
			return err
		}
	}
	if err := atomicfile.SyncDir(temp); err != nil {
		return err
	}
	if err := os.Rename(temp, Path(dir)); err != nil {
		if errors.Is(err, fs.ErrExist) || errors.Is(err, syscall.ENOTEMPTY) || errors.Is(err, syscall.ENOTDIR) {
			return fmt.Errorf("%s: %w", Path(dir), ErrExists)
		}
		return fmt.Errorf("move the security files into place: %w", err)
	}
	return atomicfile.SyncDir(dir)
}

// readFile reads one of a node's security files.
func readFile(dir, name string) ([]byte, error) {
	path := filepath.Join(Path(dir), name)
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		if here, _ := Exists(dir); !here {
			return nil, noIdentity(dir)
		}
		return nil, fileError(dir, name, ErrMissing)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	return data, nil
}

// writeFile replaces one of a node's security files.
func writeFile(dir, name string, data []byte) error {
	return atomicfile.Write(filepath.Join(Path(dir), name), data, 0o600)
}

// readExisting returns the contents of those of the named files in a directory that exist.
func readExisting(directory string, names []string) (map[string][]byte, error) {
	files := map[string][]byte{}
	for _, name := range names {
		if data, err := os.ReadFile(filepath.Join(directory, name)); err == nil {
			files[name] = data
		} else if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	return files, nil
}

// noIdentity is the error for a data directory without security files.
func noIdentity(dir string) error {
	return fmt.Errorf("%s holds no cluster identity (%w): create a cluster with \"pharos init\" or join one with \"pharos join\"", dir, ErrMissing)
}

// fileError says which of a node's files is wrong, and what to do.
func fileError(dir, name string, err error) error {
	remedy := "restore it from a backup, or " + RejoinAdvice(dir)
	if name == nodeCertFile || name == nodeKeyFile {
		remedy = "restart pharos on this machine, which then creates a new one" // see Reissue
	}
	return fmt.Errorf("%s: %w: %s", filepath.Join(Path(dir), name), err, remedy)
}

// RejoinAdvice tells the operator how to give the node in dir a new identity, if the present one cannot
// be repaired.
func RejoinAdvice(dir string) string {
	return fmt.Sprintf("join the cluster again: run \"pharos member remove NAME\" with this node's name and \"pharos token create\" on another member, "+
		"empty %s, and run the join command that was printed; if there is no other member, empty it and start with \"pharos init\"", dir)
}

func encodeKey(key []byte) []byte { return []byte(hex.EncodeToString(key) + "\n") }

func decodeKey(data []byte) ([]byte, error) {
	key, err := hex.DecodeString(strings.TrimSpace(string(data)))
	if err != nil || len(key) != keyBytes {
		return nil, fmt.Errorf("not %d bytes in hex: %w", keyBytes, ErrCorrupt)
	}
	return key, nil
}

func encodeCertificate(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

func decodeCertificate(data []byte) (*x509.Certificate, error) {
	block := pemtext.Only(data, "CERTIFICATE")
	if block == nil {
		return nil, fmt.Errorf("not one PEM certificate: %w", ErrCorrupt)
	}
	cert, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("not a certificate (%w): %w", err, ErrCorrupt)
	}
	return cert, nil
}
