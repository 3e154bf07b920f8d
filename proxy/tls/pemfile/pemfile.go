// Package pemfile reads files in PEM (RFC 7468) as people and programs save them, and refuses one with a damaged block.
// Otherwise a file that is cut off would look like a shorter chain.
package pemfile

import (
	"crypto/x509"
	"errors"
	"fmt"
	"os"

	"github.com/pharos-lb/pharos/cluster/config/pemtext"
	"github.com/pharos-lb/pharos/proxy/reload"
)

// maxFile limits a file. The CAs of a whole system take a twentieth of it.
const maxFile = 4 << 20

// Read returns the contents of a file as [pemtext.Tidy] does. The error names the file.
func Read(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	return ReadFrom(f)
}

// ReadCAs returns the certificates of a file. Unlike [x509.CertPool.AppendCertsFromPEM], it skips none that is damaged.
func ReadCAs(path string) (*x509.CertPool, error) {
	text, err := Read(path)
	if err != nil {
		return nil, err
	}
	pool, found := x509.NewCertPool(), false
	for i, block := range pemtext.Read(text).Blocks {
		if block.Type != "CERTIFICATE" {
			continue
		}
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("%s: block %d is not an X.509 certificate (%w): copy it again, or remove it", path, i+1, err)
		}
		pool.AddCert(cert)
		found = true
	}
	if !found {
		return nil, fmt.Errorf("%s has none in PEM", path)
	}
	return pool, nil
}

// ReadFrom does the same as [Read] with an open file.
func ReadFrom(f *os.File) ([]byte, error) {
	text, err := reload.ReadAll(f, maxFile)
	if failed := (*os.PathError)(nil); errors.As(err, &failed) {
		return nil, err // It names the file.
	}
	if err == nil {
		text = pemtext.Tidy(text)
		err = pemtext.Read(text).Damage
	}
	if err != nil {
		return nil, fmt.Errorf("%s %w", f.Name(), err)
	}
	return text, nil
}
