package live

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/lab/drill"
	"github.com/pharos-lb/pharos/lab/wait"
)

// http3Name is the name of the listener and the certificate that a drill adds to a lab.
const http3Name = "drill-http3"

// AddHTTP3 adds an HTTP/3 listener that serves the same pool and routes as the listener at like. RemoveStage removes it.
func AddHTTP3(ctx context.Context, dial Dial, nodes []string, like netip.AddrPort) error {
	certificate, err := selfSigned()
	if err != nil {
		return fmt.Errorf("create a certificate: %w", err)
	}
	s := clusterAt(dial, nodes)
	defer s.Close()
	return wait.Within(ctx, drill.ChangeLimit, func(ctx context.Context) error {
		if err := s.change(ctx, true, func(c config.Config) (config.Config, error) { return withHTTP3(withoutHTTP3(c), like, certificate) }); err != nil {
			return err
		}
		return s.awaitAllReady(ctx)
	})
}

// HTTP3Target returns the port to probe with HTTP/3 instead of the one at like: that of a listener at the same address, or
// else the one that AddHTTP3 uses.
func HTTP3Target(c config.Config, like netip.AddrPort) (port uint16, exists bool, err error) {
	c = withoutHTTP3(c)
	for _, l := range listenersAt(c, like.Addr()) {
		if l.HTTP3 && (port == 0 || l.Port == like.Port()) {
			port = l.Port
		}
	}
	if port != 0 {
		return port, true, nil
	}
	_, err = withHTTP3(c, like, config.Certificate{})
	return drill.HTTP3Port, false, err
}

func listenersAt(c config.Config, address netip.Addr) []config.Listener {
	return slices.DeleteFunc(slices.Clone(c.Listeners), func(l config.Listener) bool {
		return !slices.ContainsFunc(c.VIPs, func(v config.VIP) bool { return v.Name == l.VIP && slices.Contains(v.Addresses, address) })
	})
}

func withHTTP3(c config.Config, like netip.AddrPort, certificate config.Certificate) (config.Config, error) {
	at := listenersAt(c, like.Addr())
	i := slices.IndexFunc(at, func(l config.Listener) bool {
		return l.Port == like.Port() && (l.Protocol == "http" || l.Protocol == "https")
	})
	switch {
	case i < 0:
		return c, fmt.Errorf("%w: %s has no HTTP listener to serve with HTTP/3: select one with --port", drill.ErrNoFault, like)
	case slices.ContainsFunc(at, func(l config.Listener) bool { return l.Port == drill.HTTP3Port }):
		return c, fmt.Errorf("%w: port %d of %s is in use, and the drill needs it: set http3: true on an HTTPS listener", drill.ErrNoFault, drill.HTTP3Port, like.Addr())
	}
	c.Certificates = append(slices.Clip(c.Certificates), certificate)
	c.Listeners = append(slices.Clip(c.Listeners), config.Listener{
		Name: http3Name, VIP: at[i].VIP, Port: drill.HTTP3Port, Protocol: "https", HTTP3: true, Pool: at[i].Pool, Routes: at[i].Routes,
		TLS: &config.ListenerTLS{Certificates: []string{http3Name}},
	})
	return c, nil
}

// withoutHTTP3 removes what withHTTP3 has added.
func withoutHTTP3(c config.Config) config.Config {
	added := func(l config.Listener) bool { return l.Name == http3Name && l.Port == drill.HTTP3Port }
	if slices.ContainsFunc(c.Listeners, added) {
		c.Listeners = slices.DeleteFunc(slices.Clone(c.Listeners), added)
		c.Certificates = slices.DeleteFunc(slices.Clone(c.Certificates), func(c config.Certificate) bool { return c.Name == http3Name })
	}
	return c
}

func selfSigned() (config.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return config.Certificate{}, err
	}
	template := &x509.Certificate{DNSNames: []string{"drill.invalid"}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0)}
	chain, chainErr := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	private, keyErr := x509.MarshalPKCS8PrivateKey(key)
	return config.Certificate{
		Name:  http3Name,
		Chain: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: chain})),
		Key:   config.Secret(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})),
	}, errors.Join(chainErr, keyErr)
}
