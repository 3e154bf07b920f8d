package main

import (
	"context"
	"io"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/api"
)

func newAuthorityCommand(o *options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "ca",
		Short: "Print the cluster's CA certificate, for clients of the HTTP API",
		Long: `Print the cluster's CA certificate. It is read from the node or operator files on this
machine or, with a token, fetched from the node at --address. Clients of the HTTP API, such
as curl, need it to verify the nodes' certificates. It is not secret.`,
		Example: "  pharos ca > ca.pem\n  curl --cacert ca.pem https://10.0.0.1:7443/v1/openapi.json",
		Args:    arguments(0, 0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			certificate, err := o.authority(cmd.Context())
			if err != nil {
				return advise(err)
			}
			view := struct {
				Certificate string `json:"certificate"`
			}{string(certificate)}
			return o.show(cmd, view, func(w io.Writer) { _, _ = w.Write(certificate) })
		},
	}
	cmd.AddCommand(newAuthorityRotateCommand(o))
	return cmd
}

func (o *options) authority(ctx context.Context) ([]byte, error) {
	token, err := o.token()
	if err != nil {
		return nil, err
	}
	if token == "" {
		return api.Authority(o.dir)
	}
	address, err := o.controlAddress()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	return api.AuthorityAt(ctx, token, address)
}
