package security

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/cluster/atomicfile"
	"github.com/pharos-lb/pharos/cluster/config/pemtext"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// operatorsDir is a subdirectory of DIR/security. It has the operators' certificates, without
// their keys, that were created on this node, used with it, or reported by another member.
const operatorsDir = "operators"

// The suffixes of the files in operatorsDir. A node puts only its own certificates on the cluster's record: it
// may have met another one before it learned that the signer was removed.
const (
	issuedHere = ".crt" // The previous release saved all certificates so.
	onlyMet    = ".met"
)

func operatorPath(dir string, cert *x509.Certificate, suffix string) string {
	return filepath.Join(Path(dir), operatorsDir, cert.SerialNumber.Text(16)+suffix)
}

// keepOperator saves an operator's certificate, unless it was saved before.
func keepOperator(dir string, cert *x509.Certificate, suffix string) error {
	folder := filepath.Join(Path(dir), operatorsDir)
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return fmt.Errorf("make the directory of the operators' certificates: %w", err)
	}
	path := operatorPath(dir, cert, suffix)
	for _, saved := range []string{path, operatorPath(dir, cert, issuedHere)} {
		if _, err := os.Lstat(saved); err == nil {
			return nil
		}
	}
	unlock, err := lock(dir)
	if err != nil {
		return err
	}
	defer unlock()
	return atomicfile.Write(path, encodeCertificate(cert.Raw), 0o600)
}

// Serial returns the serial number of an operator's certificate, in hex.
func (c Caller) Serial() string { return c.cert.SerialNumber.Text(16) }

// Certificate returns an operator's certificate in the form in which the cluster records it.
func (c Caller) Certificate() fsm.OperatorCertificate {
	return fsm.OperatorCertificate{DER: c.cert.Raw, Expires: c.cert.NotAfter}
}

// OnRecord says whether a record has an operator's certificate. The serial number is not enough, since
// whoever has the CA key can use it again.
func (c Caller) OnRecord(t *fsm.Trust) bool {
	return t != nil && bytes.Equal(t.Operators[c.Serial()].DER, c.cert.Raw)
}

// Issued says whether an operator's certificate was created on this node.
func (id *Identity) Issued(who Caller) bool {
	data, err := os.ReadFile(operatorPath(id.dir, who.cert, issuedHere))
	return err == nil && bytes.Equal(data, encodeCertificate(who.cert.Raw))
}

// ValidOperator returns the operator of a certificate in DER, and whether the certificate is valid in
// this cluster now.
func (id *Identity) ValidOperator(der []byte) (Caller, bool) {
	who, err := parseCaller(der)
	return who, err == nil && id.valid(who)
}

func (id *Identity) valid(who Caller) bool {
	return !time.Now().After(who.Until) && slices.ContainsFunc(id.present().authorities, who.signedBy)
}

// Meet saves an operator's certificate, so that Operators can list it.
func (id *Identity) Meet(who Caller) error {
	if _, met := id.met.LoadOrStore(who.Serial(), true); met {
		return nil
	}
	return keepOperator(id.dir, who.cert, onlyMet)
}

// signedBy says whether a CA has signed an operator's certificate.
func (c Caller) signedBy(ca *x509.Certificate) bool { return c.cert.CheckSignatureFrom(ca) == nil }

// Lasts says whether an operator's certificate remains valid after the rotation of the CA that runs.
func (id *Identity) Lasts(who Caller) bool { return who.signedBy(id.present().newest()) }

// Operators lists the operators' certificates that this node has created or met,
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
			continue // the file was renamed in the meantime: see package atomicfile
		}
		if err != nil {
			return nil, fmt.Errorf("read an operator's certificate: %w", err)
		}
		who, err := readOperator(data)
		if err != nil {
			continue // the file may be incomplete after a full disk; the certificate is saved again when it is used
		}
		if !id.valid(who) {
			_ = os.Remove(path) // if this fails, the next call tries again
			continue
		}
		all = append(all, who)
	}
	return all, nil
}

func readOperator(data []byte) (Caller, error) {
	block := pemtext.First(data)
	if block == nil {
		return Caller{}, ErrCorrupt
	}
	return parseCaller(block.Bytes)
}

func parseCaller(der []byte) (Caller, error) {
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return Caller{}, err
	}
	_, who, err := operatorOf(cert)
	return who, err
}
