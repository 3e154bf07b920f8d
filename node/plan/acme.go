package plan

import (
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/node/acme"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/step/pipeline"
	"github.com/pharos-lb/pharos/proxy/tls"
)

// httpPort is the port on which certificate authorities validate HTTP-01 challenges (RFC 8555 8.3).
const httpPort = 80

// withOrdered returns a configuration in which certificates with acme have the chain and the key that a
// CA has issued. The key is in clear text.
func withOrdered(c config.Config, have map[string]fsm.ACMECertificate, s Secrets) (config.Config, error) {
	if !slices.ContainsFunc(c.Certificates, func(cert config.Certificate) bool { return cert.ACME != nil }) {
		return c, nil
	}
	c.Certificates = slices.Clone(c.Certificates)
	for i := range c.Certificates {
		cert := &c.Certificates[i]
		issued := have[cert.Name]
		if cert.ACME == nil || issued.Chain == "" {
			continue
		}
		// The cluster keeps what was issued by name, also after a removal. So it may be another owner's, or predate the grant.
		if cert.Owner != config.Platform && !c.Grant(cert.Owner).Certifies(issued.Chain) {
			continue
		}
		key, err := s.OpenSecret(config.KeyPurpose(cert.Name), issued.Key)
		if err != nil {
			return c, fmt.Errorf("decrypt the key of certificate %s: %w", cert.Name, err)
		}
		cert.Chain, cert.Key = issued.Chain, config.Secret(key)
	}
	return c, nil
}

// sameIssued returns a function that reports whether withOrdered gives a certificate the same chain as before.
func sameIssued(was, is fsm.Desired) func(*config.Certificate) bool {
	sameGrants := reflect.DeepEqual(was.Snapshot.Config.Owners, is.Snapshot.Config.Owners)
	return func(c *config.Certificate) bool {
		a, b := was.ACME[c.Name], is.ACME[c.Name]
		return c.ACME == nil || a.Chain == b.Chain && a.Key == b.Key && (sameGrants || c.Owner == config.Platform)
	}
}

// AddChallenges adds the responses to ACME challenges. Certificate authorities request them on
// port 80 of a domain's VIP. If that port has no listener, a temporary one is open while an order
// needs it.
func AddChallenges(pc *proxy.Config, c config.Config, have map[string]fsm.ACMECertificate) {
	pc.Challenges = proxy.Challenges{}
	byHTTP, open := false, map[string]bool{}
	for _, cert := range c.Certificates {
		if cert.ACME == nil {
			continue
		}
		byHTTP = byHTTP || acme.ChallengeFor(c, cert.Name, *cert.ACME) == config.ChallengeHTTP
		order := have[cert.Name].Order
		if order == nil {
			continue
		}
		for _, a := range order.Challenges {
			if a.Type == string(config.ChallengeTLS) {
				pc.Challenges.TLS = append(pc.Challenges.TLS, tls.Challenge{Domain: a.Domain, Answer: a.Answer})
				continue
			}
			if pc.Challenges.HTTP == nil {
				pc.Challenges.HTTP = map[string]string{}
			}
			pc.Challenges.HTTP[a.Token] = a.Answer
			for _, vip := range acme.Users(c, cert.Name) {
				open[vip] = true
			}
		}
	}
	listens := map[string]bool{} // VIPs with a listener at port 80
	web := map[string]bool{}     // listeners that answer challenges
	for _, l := range c.Listeners {
		if l.Port == httpPort && l.Protocol != config.ProtocolUDP {
			listens[l.VIP] = true
		}
		web[l.Name] = byHTTP && l.Protocol == config.ProtocolHTTP && l.Port == httpPort
	}
	for i := range pc.Listeners {
		pc.Listeners[i].Challenged = web[pc.Listeners[i].Name]
	}
	for _, vip := range slices.Sorted(maps.Keys(open)) {
		at := slices.IndexFunc(c.VIPs, func(v config.VIP) bool { return v.Name == vip })
		if at < 0 || listens[vip] {
			continue
		}
		extra := config.Listener{Name: "acme!" + vip, VIP: vip, Port: httpPort, Protocol: config.ProtocolHTTP} // no name in a document has a !
		extra = config.Config{Listeners: []config.Listener{extra}}.Effective().Listeners[0]
		own := proxyListener(extra, nil, c.VIPs[at].Addresses, lineOf(c.AccessLog), pipeline.Cluster{})
		own.Challenged, own.Unrouted = true, []step.Step{&step.Respond{Status: 404}}
		pc.Listeners = append(slices.Clip(pc.Listeners), own)
	}
}
