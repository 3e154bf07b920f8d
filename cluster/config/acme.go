package config

import (
	"encoding/base64"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/config/diag"
)

// ACME obtains and renews a certificate automatically from a CA such as Let's Encrypt (RFC 8555). One node orders it,
// any node answers the CA's challenge, and all nodes serve the new certificate at once.
type ACME struct {
	// Domains are the domain names in the certificate. A wildcard such as *.example.com needs the dns-01 challenge.
	Domains []string `json:"domains" required:"true" format:"acme_domain" least:"name at least one domain" max:"100"`
	// TermsAgreed confirms that you agree to the CA's terms of service.
	TermsAgreed bool   `json:"terms_agreed"`
	Email       string `json:"email" format:"email"` // the contact address for the CA; default: none is sent
	// Directory is the CA's ACME directory URL, such as that of a staging environment or a private CA.
	Directory string `json:"directory" default:"https://acme-v02.api.letsencrypt.org/directory" format:"https_url"`
	// CA has the CA certificates, in PEM, that verify the ACME server itself. Default: the system's trust store.
	CA      string       `json:"ca" format:"certificates" max:"1048576"`
	Account *ACMEAccount `json:"account"` // external account binding (EAB), for CAs that require it
	// Challenge is how the CA validates the domains. With http-01, it connects to port 80 of each domain. With tls-alpn-01,
	// it connects to port 443, where an HTTPS listener, or a TCP listener with tls, must have the certificate. With dns-01,
	// it looks up a TXT record. Default: tls-alpn-01 if such a listener has port 443, otherwise http-01.
	Challenge Challenge `json:"challenge" words:"http-01 tls-alpn-01 dns-01"`
	// DNS is the name server that receives the TXT records of dns-01. Default: the acme_dns program of the node file.
	DNS     *ACMEDNS    `json:"dns"`
	KeyType ACMEKeyType `json:"key_type" default:"p256" words:"p256 p384 rsa2048 rsa4096"` // the type of the certificate's private key: ECDSA (p256, p384) or RSA
	// RenewBefore is how long before it expires the certificate is renewed, unless the CA suggests a time (ARI, RFC 9773).
	// Default: a third of its lifetime.
	RenewBefore time.Duration `json:"renew_before" range:"1h..8760h"`
}

// ACMEAccount is an external account binding (EAB, RFC 8555 7.3.4): it links the cluster's ACME account to an account
// that you have with the CA. The cluster has one account for each CA, so the first binding stays.
type ACMEAccount struct {
	ID   string `json:"id" required:"true" format:"token" max:"1024"` // the EAB key ID (kid) from the CA
	HMAC Secret `json:"hmac" required:"true" max:"4096"`              // the EAB HMAC key in base64url, as the CA shows it
}

// ACMEDNS is a name server that accepts dynamic updates of a zone (RFC 2136).
type ACMEDNS struct {
	Server Endpoint `json:"server" required:"true" format:"name_server"` // the name server's IP address, with the port unless that is 53
	Zone   string   `json:"zone" format:"host"`                          // the DNS zone to update; default: the server is asked which zone has the domain
	// Key is the name of the TSIG key that signs the updates (RFC 8945). Default: updates are not signed.
	Key       string        `json:"key" format:"tsig_name"`
	Algorithm TSIGAlgorithm `json:"algorithm" default:"hmac-sha256" words:"hmac-sha1 hmac-sha224 hmac-sha256 hmac-sha384 hmac-sha512"` // the algorithm of the TSIG key
	Secret    Secret        `json:"secret" max:"1024"`                                                                                 // the TSIG key, in base64
	// Wait is the propagation delay: how long the zone's other name servers may need to get an update.
	Wait time.Duration `json:"wait" default:"5s" range:"100ms..1h"`
}

// Challenge is a way to prove control of a domain to a certificate authority.
type Challenge string

// The challenges.
const (
	ChallengeHTTP Challenge = "http-01"     // RFC 8555 8.3
	ChallengeTLS  Challenge = "tls-alpn-01" // RFC 8737
	ChallengeDNS  Challenge = "dns-01"      // RFC 8555 8.4
)

// ACMEKeyType is the type of a certificate's private key.
type ACMEKeyType string

// TSIGAlgorithm is the hash that signs a change of a zone.
type TSIGAlgorithm string

// AccountPurpose returns the purpose for which the HMAC key of a certificate's account is sealed.
func AccountPurpose(certificate string) string { return "acme account " + certificate }

// TSIGPurpose returns the purpose for which the key for a certificate's name server is sealed.
func TSIGPurpose(certificate string) string { return "acme dns " + certificate }

// Effective returns the settings with all defaults.
func (a ACME) Effective() ACME { return effective(&a) }

// checkACME checks the rules for several fields together.
func (cert Certificate) checkACME(c *Checker, path string) {
	a := *cert.ACME
	if !a.TermsAgreed && c.Sure(path+".terms_agreed") {
		c.Add(path+".terms_agreed", "must be true: with it, you agree to the CA's terms of service")
	}
	for i, domain := range a.Domains {
		at := diag.Element(path+".domains", i)
		if _, rest, _ := strings.Cut(domain, "."); !strings.HasPrefix(domain, "*.") && slices.Contains(a.Domains, "*."+rest) {
			c.Add(at, "%s is already covered by *.%s, and certificate authorities refuse an order with both", diag.Quote(domain), rest)
		}
		if strings.HasPrefix(domain, "*.") && a.Challenge != ChallengeDNS && c.Sure(path+".challenge") {
			c.Add(at, "%s is a wildcard, which CAs check by dns-01 only: write challenge: dns-01", diag.Quote(domain))
		}
	}
	if a.Challenge != ChallengeDNS && c.Sure(path+".challenge") {
		c.Useless(path, a, "challenge dns-01 only", "dns")
	}
	if a.Account != nil {
		checkEncodedSecret(c, path+".account.hmac", AccountPurpose(cert.Name), a.Account.HMAC, base64.RawURLEncoding, "base64url without = at its end, as the CA shows it")
	}
	if d := a.DNS; d != nil {
		if d.Key != "" && d.Secret == "" && c.Sure(path+".dns.secret") {
			c.Add(path+".dns.secret", "is required with key")
		}
		if d.Key == "" && c.Sure(path+".dns.key") {
			c.Useless(path+".dns", *d, "key only", "algorithm", "secret")
		} else if d.Secret != "" {
			checkEncodedSecret(c, path+".dns.secret", TSIGPurpose(cert.Name), d.Secret, base64.StdEncoding, "base64, as in the name server's configuration")
		}
	}
}

// checkEncodedSecret checks a key in base64 that may be sealed.
func checkEncodedSecret(c *Checker, path, purpose string, s Secret, encoding *base64.Encoding, form string) {
	s, known := c.opened(path, "value", purpose, s)
	if key, err := encoding.DecodeString(string(s)); known && (err != nil || len(key) == 0) {
		c.Add(path, "must be %s, or sealed", form)
	}
}
