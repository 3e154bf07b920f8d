package security

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// operatorsDir is a subdirectory of DIR/security. It has the operators' certificates, without
// their keys, that were created on this node or used with it. Certificates are created without
// telling the cluster, so there is no other list of them.
const operatorsDir = "operators"

// keepOperator saves an operator's certificate, unless it was saved before.
func keepOperator(dir string, cert *x509.Certificate) error {
	folder := filepath.Join(Path(dir), operatorsDir)
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return fmt.Errorf("make the folder of the operators' certificates: %w", err)
	}
	path := filepath.Join(folder, cert.SerialNumber.Text(16)+".crt")
	if _, err := os.Lstat(path); err == nil {
		return nil
	}
	unlock, err := lock(dir)
	if err != nil {
		return err
	}
	defer unlock()
	return replace(path, encodeCertificate(cert.Raw))
}

// Serial returns the serial number of an operator's certificate, in hex.
func (c Caller) Serial() string { return c.cert.SerialNumber.Text(16) }

// Meet saves the certificate with which an operator has called this node, so that Operators can
// list it.
func (id *Identity) Meet(who Caller) error {
	if _, met := id.met.LoadOrStore(who.Serial(), true); met {
		return nil
	}
	return keepOperator(id.dir, who.cert)
}

// signedBy says whether a CA has signed an operator's certificate.
func (c Caller) signedBy(ca *x509.Certificate) bool { return c.cert.CheckSignatureFrom(ca) == nil }

// Lasts says whether an operator's certificate remains valid after the rotation of the CA that runs.
func (id *Identity) Lasts(who Caller) bool { return who.signedBy(id.present().newest()) }

// Operators lists the operators' certificates that were created on this node or used with it,
// if they are still valid. It deletes those that have expired, or whose CA was replaced.
func (id *Identity) Operators() ([]Caller, error) {
	folder := filepath.Join(Path(id.dir), operatorsDir)
	files, err := os.ReadDir(folder)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("list the operators' certificates: %w", err)
	}
	var all []Caller
	for _, file := range files {
		path := filepath.Join(folder, file.Name())
		data, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue // the file was renamed in the meantime: see replace
		}
		if err != nil {
			return nil, fmt.Errorf("read an operator's certificate: %w", err)
		}
		who, err := readOperator(data)
		if err != nil {
			continue // the file may be incomplete after a full disk; the certificate is saved again when it is used
		}
		if time.Now().After(who.Until) || !slices.ContainsFunc(id.present().authorities, who.signedBy) {
			_ = os.Remove(path) // if this fails, the next call tries again
			continue
		}
		all = append(all, who)
	}
	return all, nil
}

func readOperator(data []byte) (Caller, error) {
	block, _ := pem.Decode(data)
	if block == nil {
		return Caller{}, ErrCorrupt
	}
	cert, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return Caller{}, err
	}
	_, who, err := operatorOf(cert)
	return who, err
}
