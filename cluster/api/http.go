package api

import (
	"context"
	"errors"
	"net"

	"github.com/pharos-lb/pharos/cluster/api/rest"
	"github.com/pharos-lb/pharos/cluster/security"
)

// RunHTTP serves the same calls as Run over HTTP, on the connections of security.Mux.HTTP, until
// ctx ends. Run must run at the same time.
func (s *Server) RunHTTP(ctx context.Context, listener net.Listener) error {
	return rest.New(rest.Config{Control: s, Intercept: s.admit, Identify: s.identify, MaxBody: maxDocument, Node: s.identity.Name(), Logger: s.logger}).Serve(ctx, listener)
}

// identify returns an error if the caller has not proven who it is.
func (s *Server) identify(ctx context.Context) error {
	_, _, err := s.authenticate(ctx)
	return err
}

// Authority returns the certificate of the cluster's CA, in PEM, from the operator's certificate in
// dir or, if there is none, from the node there.
func Authority(dir string) ([]byte, error) {
	operator, err := security.LoadOperator(dir)
	if err == nil {
		return operator.AuthorityPEM(), nil
	}
	if !errors.Is(err, security.ErrMissing) {
		return nil, err
	}
	identity, err := security.Load(dir)
	if err != nil {
		return nil, err
	}
	return identity.AuthorityPEM(), nil
}
