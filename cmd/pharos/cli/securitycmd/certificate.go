package securitycmd

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/views"
)

func newCertificateCommand(o *cli.Options) *cobra.Command {
	return cli.Group(&cobra.Command{
		Use:   "certificate",
		Short: "List and renew the listeners' TLS certificates",
		Long: `"list" shows when the listeners' TLS certificates expire, and "renew" orders a new one
from its ACME CA. Certificates are added in the configuration: see "pharos docs certificates".`,
	}, newCertificateListCommand(o), newCertificateRenewCommand(o))
}

func newCertificateListCommand(o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "Show when each certificate expires, and when the cluster renews it",
		Long: `Show when each configured certificate expires. For ACME certificates, also show the
time of the next renewal and, if the last order failed, the reason.`,
		Example: "  pharos certificate list\n  pharos certificate list -o json",
		Args:    cli.Args(0, 0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cli.Call(o, cmd, (*client.Client).ListCertificates, &pharosv1.ListCertificatesRequest{}, func(answer *pharosv1.ListCertificatesResponse) error {
				view := certificateListView{views.CertificatesOf(answer.GetCertificates())}
				return o.Show(cmd, view, func(w io.Writer) { views.CertificateTable(w, view.Certificates) })
			})
		},
	}
}

func newCertificateRenewCommand(o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "renew NAME",
		Short: "Order a new certificate from its ACME CA now",
		Long: `Order a new certificate from its ACME CA now, even if an order has just failed.
The command does not wait: "pharos certificate list" shows the result. The cluster
renews certificates automatically, and CAs limit how many they issue per
domain, so use this only when needed.`,
		Example:           "  pharos certificate renew api",
		Args:              cli.Args(1, 1, "the NAME of a certificate"),
		ValidArgsFunction: o.CompleteArgs(acmeCertificateNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			return cli.Call(o, cmd, (*client.Client).RenewCertificate, &pharosv1.RenewCertificateRequest{Name: args[0]}, func(_ *pharosv1.RenewCertificateResponse) error {
				view := struct {
					Name    string `json:"name"`
					Ordered bool   `json:"ordered"`
				}{args[0], true}
				return o.Show(cmd, view, func(w io.Writer) {
					_, _ = fmt.Fprintf(w, "certificate %s is being ordered: \"pharos certificate list\" shows when it has been issued\n", args[0])
				})
			})
		},
	}
}

type certificateListView struct {
	Certificates []views.Certificate `json:"certificates"`
}

// acmeCertificateNames returns the certificates that the cluster orders.
func acmeCertificateNames(ctx context.Context, client *client.Client) (all []string, err error) {
	answer, err := client.ListCertificates(ctx, &pharosv1.ListCertificatesRequest{})
	for _, c := range answer.GetCertificates() {
		if c.GetSource() == "acme" {
			all = append(all, c.GetName())
		}
	}
	return all, err
}
