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
		Short: "Print the certificate by which clients of the HTTP API know the cluster",
		Long: `Print the certificate of the cluster's authority, from the files of this machine's node or
operator, or with a token from the node that --address names. Clients of the HTTP API, such
as curl, need it to know that a node of the cluster answers. It is not secret.`,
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
