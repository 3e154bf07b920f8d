package views

import (
	"io"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
)

// Certificate is a certificate that listeners show to clients.
type Certificate struct {
	Name    string     `json:"name"`
	Source  string     `json:"source"`
	Names   []string   `json:"names"`
	Ends    *time.Time `json:"ends,omitempty"`
	Renews  *time.Time `json:"renews,omitempty"`
	Trouble string     `json:"trouble,omitempty"`
	// RSAOnly has those of Names for which a listener has only RSA certificates.
	RSAOnly []string `json:"rsa_only_names,omitempty"`
}

// CertificatesOf converts the API's messages.
func CertificatesOf(list []*pharosv1.CertificateStatus) []Certificate {
	return cli.Map(list, func(c *pharosv1.CertificateStatus) Certificate {
		names := append([]string{}, c.GetNames()...) // never null in JSON
		return Certificate{
			Name: c.GetName(), Source: c.GetSource(), Names: names, Ends: cli.Timestamp(c.GetEnds()), Renews: cli.Timestamp(c.GetRenews()), Trouble: c.GetTrouble(),
			RSAOnly: c.GetRsaOnlyNames(),
		}
	})
}

// CertificateTable writes a row for each certificate.
func CertificateTable(w io.Writer, all []Certificate) {
	cli.Row(w, "CERTIFICATE", "NAMES", "ENDS", "RENEWED", "TROUBLE")
	for _, c := range all {
		cli.Row(w, c.Name, cli.List(c.Names), cli.Time(c.Ends), cli.Time(c.Renews), c.trouble())
	}
}

func (c Certificate) trouble() string {
	if len(c.RSAOnly) == 0 {
		return c.Trouble
	}
	hint := "only RSA for " + strings.Join(c.RSAOnly, ", ") + ": an ECDSA certificate would make handshakes several times cheaper"
	return strings.TrimPrefix(c.Trouble+"; "+hint, "; ")
}
