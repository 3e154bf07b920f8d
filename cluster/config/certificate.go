package config

import (
	"crypto"
	"slices"
	"strings"
	"sync"

	"github.com/pharos-lb/pharos/cluster/config/credential"
	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/pemtext"
	"github.com/pharos-lb/pharos/cluster/config/schema"
)

// Certificate is a TLS certificate that listeners present to clients, or pools to servers. Set `chain` and `key`, or
// `acme`, or `files`.
type Certificate struct {
	Name string `json:"name" required:"true" format:"name"` // the name by which listeners and pools refer to the certificate
	// Owner is the owner of the certificate, as `pharos get` shows it. Documents leave it out: `apply --owner` sets it.
	Owner string `json:"owner" ref:"owners"`
	Chain string `json:"chain" format:"chain" max:"65536"` // the certificate chain in PEM: the leaf first, then its intermediates in order
	// Key is the leaf's private key, in PEM or sealed ("sealed:v1:...").
	Key  Secret `json:"key" max:"65536"`
	OCSP []byte `json:"ocsp" max:"16384"` // the response for OCSP stapling (RFC 6960), as base64 of its DER; default: none
	// ACME obtains and renews the certificate automatically from a CA such as Let's Encrypt. Until the first one is issued,
	// listeners present a certificate that no client trusts.
	ACME *ACME `json:"acme"`
	// Files reads the certificate from files on each node, where another program, such as certbot, renews it.
	Files *CertificateFiles `json:"files"`
}

// CertificateFiles names PEM files, at the same paths on all nodes. A changed file is reloaded within seconds, as soon
// as the key matches the certificate. While a file is invalid or missing, its last good version stays in use.
type CertificateFiles struct {
	Chain string `json:"chain" format:"file" max:"4096"` // the path of the certificate chain: the leaf first, then its intermediates in order
	Key   string `json:"key" format:"file" max:"4096"`   // the path of the private key; default: the file in `chain` has the key too
	// Directory is a directory with several certificates, which are selected by SNI. Each is a file that includes its key, a
	// pair of files (a.crt and a.key), or a subdirectory with fullchain.pem and privkey.pem, as in /etc/letsencrypt/live.
	Directory string `json:"directory" format:"file" max:"4096"`
}

// Sealed reports whether the key is encrypted.
func (c Certificate) Sealed() bool { return strings.HasPrefix(string(c.Key), credential.SealedPrefix) }

// mapSecrets replaces each secret of a certificate by the result of change. It first copies the structs that
// the certificate points to.
func (c *Certificate) mapSecrets(change func(purpose, secret string) (string, error)) error {
	replace := func(purpose string, s *Secret) error {
		if *s == "" {
			return nil
		}
		changed, err := change(purpose, string(*s))
		*s = Secret(changed)
		return err
	}
	if err := replace(KeyPurpose(c.Name), &c.Key); err != nil || c.ACME == nil {
		return err
	}
	a := new(schema.DeepCopy(*c.ACME))
	c.ACME = a
	if a.Account != nil {
		if err := replace(AccountPurpose(c.Name), &a.Account.HMAC); err != nil {
			return err
		}
	}
	if a.DNS != nil {
		return replace(TSIGPurpose(c.Name), &a.DNS.Secret)
	}
	return nil
}

func checkCertificates(c *Checker, certificates []Certificate) {
	for i, cert := range certificates {
		p := diag.Element("certificates", i)
		cert.checkSource(c, p)
		if cert.Key != "" {
			cert.checkKey(c, p)
		}
		if len(cert.OCSP) > 0 {
			if reason := pemtext.CheckOCSP(cert.OCSP); reason != "" {
				c.Add(p+".ocsp", "%s", reason)
			}
		}
	}
}

// checkSource checks that a certificate comes from one place.
func (cert Certificate) checkSource(c *Checker, path string) {
	chain, key := c.Has(path, "chain", cert), c.Has(path, "key", cert)
	if cert.Files != nil {
		cert.checkFiles(c, path, chain || key)
		return
	}
	switch {
	case cert.ACME != nil:
		if chain || key {
			c.Add(path+".acme", "cannot be used with chain and key: the cluster makes the key, and gets the certificate from the CA")
		}
		cert.checkACME(c, path+".acme")
		c.Useless(path, cert, "chain only", "ocsp")
	case !c.Sure(path+".acme") || !c.Sure(path+".files"):
	case !chain && !key:
		c.Add(path, "has no certificate: give it chain and key, acme, or files")
	case !chain:
		c.Add(path+".chain", "is required with key")
	case !key:
		c.Add(path+".key", "is required with chain")
	case cert.Key == "" && c.Sure(path+".key"):
		c.Add(path+".key", "is empty")
	}
}

func (cert Certificate) checkFiles(c *Checker, path string, inDocument bool) {
	if inDocument || cert.ACME != nil {
		c.Add(path+".files", "cannot be used with chain, key and acme: write one of them")
	}
	f := *cert.Files
	if !c.Alone(path+".files", f, "directory", "chain") && c.Sure(path+".files.chain") && c.Sure(path+".files.directory") {
		c.Add(path+".files", "needs chain or directory")
	}
	if f.Chain == "" && c.Sure(path+".files.chain") {
		c.Useless(path+".files", f, "chain only", "key")
	}
	c.Useless(path, cert, "chain only", "ocsp")
}

func (cert Certificate) checkKey(c *Checker, path string) {
	text, known := c.opened(path+".key", "key", KeyPurpose(cert.Name), cert.Key)
	if !known || c.trusted[cert.Chain] == cert.Key {
		return
	}
	key, reason := pemtext.PrivateKey(string(text))
	if reason != "" {
		c.Add(path+".key", "%s", reason)
		return
	}
	if err := pemtext.Damage(string(text)); err != nil && !cert.Sealed() { // A stored key is sealed.
		c.Add(path+".key", "%v", err)
		return
	}
	chain := c.chain(cert.Chain)
	if chain.reason != "" || pemtext.KeyMatches(key, chain.keys[0]) {
		return // the error of the chain was reported before
	}
	if err := pemtext.Damage(cert.Chain); err != nil { // The damaged block may be the key's certificate.
		c.Add(path+".chain", "%v", err)
		return
	}
	if i := slices.IndexFunc(chain.keys, func(link crypto.PublicKey) bool { return pemtext.KeyMatches(key, link) }); i >= 0 {
		c.Add(path+".key", "is the key of the chain's certificate %d, must be that of the first", i+1)
		return
	}
	c.Add(path+".key", "is not the key of the chain's first certificate")
}

// pemFields has the fields with PEM, except private keys.
var pemFields = sync.OnceValue(func() *schema.TextFields[Config, bool] {
	return schema.TextFieldsOf[Config](map[string]bool{
		"certificates.chain": true, "certificates.acme.ca": true, "tracing.ca": true,
		"listeners.tls.client_ca": true, "listeners.tls.client_crl": true,
		"listeners.auth.jwt.public_keys": true, "listeners.routes.auth.jwt.public_keys": true,
		"pools.tls.ca": true, "pools.servers.connection.tls.ca": true, "pools.servers_by_dns.connection.tls.ca": true,
	})
})

// DamagedPEM returns an error for each text with a damaged PEM block, unless the present configuration has the same text
// in the same place. It is not a part of Validate, since earlier releases stored such texts.
func (c Config) DamagedPEM(present Config) (errs diag.FieldErrors) {
	stored := map[string]string{}
	pemFields().MapTexts(present, func(_ bool, at schema.Trail, text string) string {
		stored[at.Named()] = text
		return text
	})
	pemFields().MapTexts(c, func(_ bool, at schema.Trail, text string) string {
		if stored[at.Named()] != text {
			if err := pemtext.Damage(text); err != nil {
				errs.Add(diag.FieldError{Path: at.Path(), Message: err.Error()})
			}
		}
		return text
	})
	return errs
}

// parsedChain holds the parts of a chain that the checks need. Whole certificates would take too much memory.
type parsedChain struct {
	keys   []crypto.PublicKey
	reason string // It says why the chain is refused, or is empty.
}

// chain parses a chain, but only once for each text. A chain is needed for its own check and for
// that of its key, and it takes long to verify its signatures.
func (c *Checker) chain(text string) parsedChain {
	parsed, ok := c.chains[text]
	if ok {
		return parsed
	}
	links, reason := pemtext.Chain(text)
	parsed.reason = reason
	for _, link := range links {
		parsed.keys = append(parsed.keys, link.PublicKey)
	}
	c.chains[text] = parsed
	return parsed
}

// chainError says why clients would refuse a chain, or "".
func (c *Checker) chainError(text string) string {
	if _, trusted := c.trusted[text]; trusted {
		return ""
	}
	return c.chain(text).reason
}

// Trust spares the checker the cryptography for certificates that were valid in an earlier configuration.
func (c *Checker) Trust(valid []Certificate) {
	c.trusted = make(map[string]Secret, len(valid))
	for _, cert := range valid {
		if cert.Chain != "" {
			c.trusted[cert.Chain] = cert.Key
		}
	}
}
