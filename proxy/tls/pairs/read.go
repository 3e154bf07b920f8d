// Package pairs reads certificates with their private keys from files of the node, and follows them as other
// programs replace them. A certificate whose key does not fit yet is never served.
package pairs

import (
	"bytes"
	"cmp"
	cryptotls "crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/proxy/localfile"
	"github.com/pharos-lb/pharos/proxy/tls"
	"github.com/pharos-lb/pharos/proxy/tls/pemfile"
)

// Source says where certificates are on the node. It has either Chain or Directory.
type Source struct {
	Chain string // file with the chain in PEM, the leaf first
	Key   string // file with the key; empty: Chain has it too
	// Directory has several certificates: in files that have the key too, in files with the key next to them
	// (a.crt and a.key), or in directories as those of certbot (fullchain.pem and privkey.pem).
	Directory string
}

// Pair is a certificate with its key, both in PEM.
type Pair struct {
	Name  string // This names the file or directory in the directory. It is empty if the source is a single certificate.
	Chain []byte
	Key   []byte
}

func (p Pair) equal(o Pair) bool {
	return p.Name == o.Name && bytes.Equal(p.Chain, o.Chain) && bytes.Equal(p.Key, o.Key)
}

// places lists where the pairs of a source are.
func (s Source) places() ([]place, error) {
	if s.Directory == "" {
		return []place{{chain: s.Chain, key: cmp.Or(s.Key, s.Chain)}}, nil
	}
	if _, err := os.Stat(filepath.Join(s.Directory, certbotChain)); err == nil { // one of certbot's directories
		return []place{{"", filepath.Join(s.Directory, certbotChain), filepath.Join(s.Directory, certbotKey)}}, nil
	}
	entries, err := os.ReadDir(s.Directory)
	if err != nil {
		return nil, err // names the directory
	}
	var all []place
	for _, e := range entries {
		path := filepath.Join(s.Directory, e.Name())
		if info, err := os.Stat(path); err == nil && info.IsDir() { // it may be a symbolic link
			// If the link is there but cannot be followed, or the directory cannot be entered, the pair is broken, and not removed.
			if _, err := os.Lstat(filepath.Join(path, certbotChain)); !errors.Is(err, fs.ErrNotExist) {
				all = append(all, place{e.Name(), filepath.Join(path, certbotChain), filepath.Join(path, certbotKey)})
			}
			continue
		}
		kind := filepath.Ext(e.Name())
		if strings.HasPrefix(e.Name(), ".") || !slices.Contains([]string{".pem", ".crt", ".cer"}, kind) {
			continue
		}
		key := strings.TrimSuffix(path, kind) + ".key"
		if _, err := os.Stat(key); errors.Is(err, fs.ErrNotExist) {
			key = path
		}
		all = append(all, place{e.Name(), path, key})
	}
	return all, nil
}

// The names of certbot's files.
const (
	certbotChain = "fullchain.pem"
	certbotKey   = "privkey.pem"
)

// place is where one pair is.
type place struct{ name, chain, key string }

// maxFile limits how many bytes of a file are read.
const maxFile = 1 << 20

func readFile(path string) ([]byte, error) {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return nil, err // names the file
	case !info.Mode().IsRegular():
		return nil, fmt.Errorf("%s is not a regular file", path)
	case info.Size() > maxFile:
		return nil, fmt.Errorf("%s has more than %d bytes", path, maxFile)
	}
	// With the node's own certificate, a listener or a pool could pose as a member of the cluster.
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	if err := localfile.Keys.Check(f); err != nil {
		return nil, err
	}
	return pemfile.ReadFrom(f)
}

// read reads the files of a pair.
func (p place) read() (_ Pair, err error) {
	defer func() {
		if errors.Is(err, fs.ErrPermission) {
			err = fmt.Errorf("%w (let the node's group read the file and enter its directories)", err)
		}
	}()
	chain, err := readFile(p.chain)
	if err != nil {
		return Pair{}, err
	}
	key := chain
	if p.key != p.chain {
		if key, err = readFile(p.key); err != nil {
			return Pair{}, err
		}
	}
	return Pair{p.name, chain, key}, nil
}

// check returns an error unless the key belongs to the certificate, and the proxy can use both.
func (p place) check(pair Pair) error {
	if !bytes.Contains(pair.Key, []byte("PRIVATE KEY-----")) {
		return fmt.Errorf("%s has no private key", p.key)
	}
	if _, err := cryptotls.X509KeyPair(pair.Chain, pair.Key); err != nil {
		return fmt.Errorf("%s and %s do not belong together: %s", p.chain, p.key, strings.TrimPrefix(err.Error(), "tls: "))
	}
	// Package crypto/tls looks only at the first certificate. The proxy checks the whole chain, and a
	// chain that it refused later would block every change of the configuration.
	if err := (tls.Certificate{Chain: pair.Chain, Key: pair.Key}).Check(); err != nil {
		return fmt.Errorf("%s and %s cannot be used: %s", p.chain, p.key, strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	return nil
}
