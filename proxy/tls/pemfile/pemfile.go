// Package pemfile reads files in PEM (RFC 7468) as people and programs save them, and refuses one with a damaged block.
// Otherwise a file that is cut off would look like a shorter chain.
package pemfile

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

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
		err = unreadable(text)
	}
	if err != nil {
		return nil, fmt.Errorf("%s %w", f.Name(), err)
	}
	return text, nil
}

// usualBlocks are the endings of the labels that a file may have. Package crypto/tls would skip a certificate with any other.
var usualBlocks = []string{" KEY", " PARAMETERS", " CRL", " REQUEST"}

// unreadable returns an error if a part of a file that may be a certificate would be left out.
func unreadable(text []byte) error {
	read := pemtext.Read(text)
	if read.Damage != nil {
		return read.Damage
	}
	if len(read.Blocks) > 0 && bytes.IndexByte(text, 0) >= 0 {
		return errors.New("has binary data beside its PEM blocks, such as DER or UTF-16: convert that part with openssl x509, or remove it")
	}
	for i, block := range read.Blocks {
		usual := slices.ContainsFunc(usualBlocks, func(end string) bool { return strings.HasSuffix(block.Type, end) })
		if block.Type != "CERTIFICATE" && !usual {
			return fmt.Errorf("has block %d of type %q, which would be left out: convert it to a CERTIFICATE with openssl, or remove it",
				i+1, block.Type)
		}
	}
	return nil
}
