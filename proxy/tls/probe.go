package tls

import "crypto/tls"

// probeHello stands for the hello of a probe. It is recognized by its address, so no
// client can imitate it.
var probeHello = &tls.ClientHelloInfo{}

// ForProbes returns a configuration from [Store.Server], changed for the node's probes
// of its own listeners: they need neither a server name nor a client certificate.
// c may be nil.
func ForProbes(c *tls.Config) *tls.Config {
	if c == nil {
		return nil
	}
	out := c.Clone()
	out.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		config, err := c.GetConfigForClient(probeHello)
		if err != nil || config.ClientAuth == tls.NoClientCert {
			return config, err
		}
		config = config.Clone()
		config.ClientAuth, config.ClientCAs = tls.NoClientCert, nil
		return config, nil
	}
	return out
}
