package endtoend

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/pharos-lb/pharos/lab/testkit/pebble"
)

// names answers each question for an address with that of the VIP. The first one has to wait until release is
// called.
type names struct {
	asked, release func()
	first          sync.Once
	wait           chan struct{}
}

// ServeDNS implements dns.Handler.
func (n *names) ServeDNS(w dns.ResponseWriter, question *dns.Msg) {
	n.first.Do(n.asked)
	<-n.wait
	answer := new(dns.Msg).SetReply(question)
	if q := question.Question[0]; q.Qtype == dns.TypeA {
		answer.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: q.Name, Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: 1}, A: net.IPv4(198, 51, 100, 1)}}
	}
	_ = w.WriteMsg(answer)
}

// TestCertificatesOutliveTheLeader: the node that has ordered a certificate dies while the CA checks the
// domain. The others answer the CA, fetch the certificate and serve it, and renew it when the CA says.
func TestCertificatesOutliveTheLeader(t *testing.T) {
	tight(t)
	s := bringUp(t, "acme", "--topology", withPatientBFD(t))
	s.awaitNextHops(hop1, hop2, hop3)
	n := &names{wait: make(chan struct{})}
	n.release = sync.OnceFunc(func() { close(n.wait) })
	t.Cleanup(n.release)
	asked := make(chan struct{})
	n.asked = func() { close(asked) }
	var socket net.Listener
	if err := s.inNetworkOf("client", func() { socket, _ = net.Listen("tcp", "10.0.31.2:53") }); err != nil || socket == nil {
		t.Fatal(err)
	}
	server := &dns.Server{Listener: socket, Handler: n}
	go func() { _ = server.ActivateAndServe() }()
	t.Cleanup(func() { _ = server.Shutdown() })
	authority := pebble.Start(t, pebble.Config{
		Address: "10.0.31.2", Port: 14000, Management: 15000, HTTPPort: 80, TLSPort: 443, DNS: "10.0.31.2:53", Dial: s.dialFromClient,
		Command: func(argv ...string) *exec.Cmd { return s.lab.Command(t.Context(), "client", argv...) },
	})

	settings := fmt.Sprintf("terms_agreed: true, email: admin@shop.test, directory: %q, ca: %q", authority.Directory, authority.CA)
	document := s.clusterYAML("listeners:\n", fmt.Sprintf(`certificates:
  - {name: shop, acme: {domains: [shop.test, www.shop.test], %[1]s}}
  - {name: pay, acme: {domains: [pay.test], challenge: http-01, %[1]s}}
listeners:
  - {name: shop, vip: web, port: 443, protocol: https, pool: web, tls: {certificates: [shop, pay]}}
`, settings))
	s.apply(document)

	select {
	case <-asked: // the CA checks a domain
	case <-time.After(patience):
		t.Fatalf("the CA checks no domain:\n%s", s.must("n1", "pharos", "status"))
	}
	leader := s.leader("n1")
	left := "n1"
	if leader == left {
		left = "n2"
	}
	s.end(leader, syscall.SIGKILL)
	// The authority gives the order up if the router still brings its question to the dead node.
	dead := slices.Index([]string{"n1", "n2", "n3"}, leader)
	s.awaitNextHops(slices.Delete([]string{hop1, hop2, hop3}, dead, dead+1)...)
	n.release()
	roots := authority.Roots(t)
	served := func(name string) (*x509.Certificate, error) {
		raw, err := s.dialFromClient(t.Context(), "tcp", "198.51.100.1:443")
		if err != nil {
			return nil, err
		}
		defer func() { _ = raw.Close() }()
		conn := tls.Client(raw, &tls.Config{ServerName: name, RootCAs: roots})
		if err := conn.Handshake(); err != nil {
			return nil, err
		}
		return conn.ConnectionState().PeerCertificates[0], nil
	}
	chains := map[string]*x509.Certificate{}
	for _, name := range []string{"shop.test", "www.shop.test", "pay.test"} {
		s.await("a trusted certificate for "+name, func() (err error) {
			chains[name], err = served(name)
			return err
		})
	}
	if strings.Contains(authority.Log(), "There are now 2 accounts in memory") {
		t.Error("the new leader has opened an account of its own")
	}
	// The node that leads now need not be the one that did it: a pause of the machine leads to another election.
	survivors := slices.Delete([]string{"n1", "n2", "n3"}, dead, dead+1)
	if !strings.Contains(s.log(survivors[0])+s.log(survivors[1]), "resuming a certificate order") {
		t.Error("the new leader did not go on with the order of the old one")
	}

	s.start(leader)
	s.await("the end of the certificate in the status of the node that was down", func() error {
		var status struct {
			Certificates []struct {
				Name, Trouble string
				Ends, Renews  time.Time
			}
		}
		r := s.on(leader, "pharos", "status", "-o", "json")
		if r.code != 0 {
			return errors.New(r.stderr)
		}
		if err := json.Unmarshal([]byte(r.stdout), &status); err != nil {
			return err
		}
		for _, c := range status.Certificates {
			if c.Trouble != "" || !c.Ends.After(c.Renews) || !c.Renews.After(time.Now()) {
				return fmt.Errorf("%+v", c)
			}
		}
		if len(status.Certificates) != 2 {
			return fmt.Errorf("%d certificates", len(status.Certificates))
		}
		return nil
	})

	s.must(left, "pharos", "certificate", "renew", "shop")
	s.await("a new certificate on all nodes", func() error {
		for range 12 { // the router spreads connections over the nodes
			now, err := served("shop.test")
			if err != nil || now.SerialNumber.Cmp(chains["shop.test"].SerialNumber) == 0 {
				return fmt.Errorf("the old one is served: %w", err)
			}
		}
		return nil
	})
}
