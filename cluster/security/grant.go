package security

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
)

// Applicant is the key of a node that is not a member yet. The key never leaves the node.
type Applicant struct {
	CSR []byte // DER
	key crypto.Signer
}

// NewApplicant creates a key, and a certificate request for it.
func NewApplicant() (*Applicant, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("make the node key: %w", err)
	}
	csr, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, key)
	if err != nil {
		return nil, fmt.Errorf("make the certificate request: %w", err)
	}
	return &Applicant{CSR: csr, key: key}, nil
}

// Grant returns the certificate for an Applicant and the keys of the cluster, without a token. The caller must
// have authenticated the applicant, and must send the result over an encrypted connection.
func (id *Identity) Grant(name string, csr []byte) (json.RawMessage, error) {
	if err := ValidateName(name); err != nil {
		return nil, err
	}
	public, err := csrKey(csr)
	if err != nil {
		return nil, err
	}
	answer, err := id.answer(name, public)
	if err != nil {
		return nil, err
	}
	return json.Marshal(answer)
}

// Accept checks the result of Grant, and writes the identity of the node to dir, completely or not at all.
func (a *Applicant) Accept(dir, name string, grant json.RawMessage) error {
	var answer joinAnswer
	if err := json.Unmarshal(grant, &answer); err != nil {
		return fmt.Errorf("decode the node's certificate and keys: %w", err)
	}
	files, err := joinedFiles(name, a.key, answer)
	if err != nil {
		return err
	}
	return install(dir, files)
}

// ClaimedCluster returns the ID of the cluster that a server's certificate names. It verifies nothing.
func ClaimedCluster(cs tls.ConnectionState) (string, error) {
	if len(cs.PeerCertificates) == 0 {
		return "", errors.New("the server presented no certificate")
	}
	clusterID, _, err := memberOf(cs.PeerCertificates[0])
	return clusterID, err
}
