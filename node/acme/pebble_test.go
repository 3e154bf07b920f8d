package acme

import (
	"bytes"
	"context"
	"crypto/rand"
	cryptotls "crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	rfc8555 "github.com/mholt/acmez/v3/acme"
	"github.com/miekg/dns"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/lab/freeport"
	"github.com/pharos-lb/pharos/lab/testkit/pebble"
	"github.com/pharos-lb/pharos/node/hook"
	"github.com/pharos-lb/pharos/proxy/proxytest"
	"github.com/pharos-lb/pharos/proxy/tls"
)

// patience bounds each wait for an event.
const patience = 2 * time.Minute

// testbed is what CAs see of a cluster: a name server, and port 80 and 443 of all domains.
type testbed struct {
	*memory
	authority *pebble.Authority
	dns       string
	secret    string      // of the key that may change the zone
	program   hook.Config // changes the zone, as that of acme_dns does
	// onRequest is called when the CA checks a domain by HTTP.
	onRequest func()
	mu        sync.Mutex
}

func newTestbed(t *testing.T) *testbed {
	t.Helper()
	s := &testbed{memory: newMemory(), secret: base64.StdEncoding.EncodeToString([]byte("thirty-two bytes for an HMAC key"))}
	var control string
	s.dns, control = knot(t, s.secret)
	s.program = dnsProgram(t, control)
	web, secure := listen(t), listen(t)
	group := &sync.WaitGroup{}
	server := &http.Server{Handler: http.HandlerFunc(s.answer), ReadHeaderTimeout: patience}
	group.Go(func() { _ = server.Serve(web) })
	group.Go(func() { s.shake(secure) })
	t.Cleanup(func() { _, _ = server.Close(), secure.Close(); group.Wait() })
	at := freeport.Local(t)
	s.authority = pebble.Start(t, pebble.Config{
		Address: "127.0.0.1", Port: int(at.Port()), Management: int(freeport.Local(t).Port()), DNS: s.dns, HTTPPort: portOf(web), TLSPort: portOf(secure),
		Accounts: map[string]string{"kid-1": base64.RawURLEncoding.EncodeToString([]byte("the key of an outside account 01"))},
	})
	return s
}

func listen(t *testing.T) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", freeport.Local(t).String())
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func portOf(l net.Listener) int { return int(l.Addr().(*net.TCPAddr).Port) }

// answer is what port 80 does with the state of the cluster.
func (s *testbed) answer(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	call := s.onRequest
	s.onRequest = nil
	s.mu.Unlock()
	if call != nil {
		call()
	}
	state, _ := s.Watch()
	for _, have := range state.ACME {
		if have.Order == nil {
			continue
		}
		for _, c := range have.Order.Challenges {
			if r.URL.Path == "/.well-known/acme-challenge/"+c.Token && r.Host != "" {
				_, _ = w.Write([]byte(c.Answer))
				return
			}
		}
	}
	http.NotFound(w, r)
}

// shake does TLS handshakes as the proxy does.
func (s *testbed) shake(l net.Listener) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		store := tls.NewStore(nil)
		var answers []tls.Challenge
		state, _ := s.Watch()
		for _, have := range state.ACME {
			if have.Order != nil {
				for _, c := range have.Order.Challenges {
					answers = append(answers, tls.Challenge{Domain: c.Domain, Answer: c.Answer})
				}
			}
		}
		_, err = store.Load([]tls.Certificate{{Name: "waits", Expected: []string{"other.example"}}})
		if err == nil {
			err = store.SetChallenges(answers)
		}
		config, faults := store.Server(tls.ServerConfig{Certificates: []string{"waits"}, ALPN: []string{"h2", "http/1.1"}})
		if err == nil && faults == nil {
			_ = cryptotls.Server(conn, config).Handshake()
		}
		_ = conn.Close()
	}
}

// knot runs a real name server, whose zone can be changed with a key, or by knotc at the socket control.
func knot(t *testing.T, secret string) (address, control string) {
	t.Helper()
	path := proxytest.Program(t, "knotd", "knot")
	dir, at := t.TempDir(), freeport.Local(t)
	zone := "$TTL 30\n@ SOA ns admin 1 3600 600 86400 5\n@ NS ns\nns A 127.0.0.1\n* A 127.0.0.1\n" +
		"_acme-challenge.alias CNAME _acme-challenge.second\n_acme-challenge.second CNAME here.changes\n_acme-challenge.round CNAME _acme-challenge.round\n" +
		"*.cdn CNAME lb.provider.test.\n_acme-challenge.own.cdn CNAME here.changes\n_acme-challenge.into CNAME there.cdn\n" +
		"*.same CNAME here.changes\n_acme-challenge.same CNAME here.changes\n"
	config := fmt.Sprintf(`server:
  listen: %s@%d
  rundir: %[3]s
database:
  storage: %[3]s
key:
  - id: pharos-key
    algorithm: hmac-sha256
    secret: %[4]s
acl:
  - id: changes
    key: pharos-key
    action: update
zone:
  - domain: shop.test
    file: %[3]s/zone
    acl: changes
`, at.Addr(), at.Port(), dir, secret)
	for name, text := range map[string]string{"zone": zone, "knot.conf": config} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var log bytes.Buffer
	cmd := exec.Command(path, "-c", filepath.Join(dir, "knot.conf"))
	cmd.Stdout, cmd.Stderr = &log, &log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() { defer close(ended); _ = cmd.Wait() }()
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		<-ended
		if t.Failed() {
			t.Logf("knotd:\n%s", log.String())
		}
	})
	late := time.After(patience)
	for { // it refuses questions until it has read the zone
		if zone, err := zoneOf(t.Context(), at.String(), "a.shop.test"); err == nil && zone == "shop.test." {
			return at.String(), filepath.Join(dir, "knot.sock")
		}
		select {
		case <-ended:
			t.Fatalf("knotd has ended: %s", log.String())
		case <-late:
			t.Fatal("knotd does not answer")
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// dnsProgram writes what an operator would: a script around the client of the name server.
func dnsProgram(t *testing.T, control string) hook.Config {
	t.Helper()
	self, err := user.Current()
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "acme-dns")
	script := fmt.Sprintf(`#!/bin/sh -e
zone() { %s --socket %s -- "$@"; }
zone zone-begin shop.test
case $1 in
present) zone zone-set shop.test "$2." 10 TXT "\"$3\"" ;;
cleanup) zone zone-unset shop.test "$2." TXT "\"$3\"" ;;
esac
zone zone-commit shop.test
`, proxytest.Program(t, "knotc", "knot"), control)
	if err := os.WriteFile(path, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	return hook.Config{Command: path, User: self.Username}
}

// certificate returns settings for the testbed's CA.
func (s *testbed) certificate(name string, challenge config.Challenge, domains ...string) config.Certificate {
	a := &config.ACME{
		Domains: domains, TermsAgreed: true, Email: "admin@shop.test", Directory: s.authority.Directory, CA: s.authority.CA, Challenge: challenge,
		Account: &config.ACMEAccount{ID: "kid-1", HMAC: config.Secret(clear{}.SealSecret(config.AccountPurpose(name), base64.RawURLEncoding.EncodeToString([]byte("the key of an outside account 01"))))},
	}
	if challenge == config.ChallengeDNS {
		a.DNS = &config.ACMEDNS{Server: config.Endpoint(s.dns), Key: "pharos-key", Secret: config.Secret(clear{}.SealSecret(config.TSIGPurpose(name), s.secret)), Wait: time.Millisecond}
	}
	return config.Certificate{Name: name, ACME: a}
}

// issuer returns that of a node.
func (s *testbed) issuer(t *testing.T, name string) *Issuer {
	return New(Config{
		Self: name, Agent: "pharos/test", Cluster: s, Secrets: clear{}, Logger: slog.New(slog.NewTextHandler(t.Output(), nil)).With("node", name),
		Spread: func(context.Context, uint64) []string { return nil }, Unserved: func([]string) string { return "" },
		Program: func(ctx context.Context, action, name, value string) error {
			return s.program.Call(ctx, nil, action, name, value)
		},
		Resolvers: []string{s.dns},
	})
}

// node runs the issuer of a node until the test ends.
func (s *testbed) node(t *testing.T, name string) {
	t.Helper()
	i := s.issuer(t, name)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- i.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}

func issued(have fsm.ACMECertificate) bool { return have.Chain != "" && have.Order == nil }

// verify checks that clients trust a certificate, and that the key belongs to it.
func (s *testbed) verify(t *testing.T, name string, have fsm.ACMECertificate, domains ...string) {
	t.Helper()
	key, _ := clear{}.OpenSecret(config.KeyPurpose(name), have.Key)
	pair, err := cryptotls.X509KeyPair([]byte(have.Chain), []byte(key))
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	between := x509.NewCertPool()
	for _, der := range pair.Certificate[1:] {
		link, err := x509.ParseCertificate(der)
		if err != nil {
			t.Fatal(err)
		}
		between.AddCert(link)
	}
	for _, domain := range domains {
		domain = strings.Replace(domain, "*", "any", 1)
		if _, err := pair.Leaf.Verify(x509.VerifyOptions{DNSName: domain, Roots: s.authority.Roots(t), Intermediates: between}); err != nil {
			t.Errorf("%s for %s: %v", name, domain, err)
		}
	}
}

// Pebble refuses a fifth of the requests at random. The nodes still get what they ask for, by each challenge,
// with one account, and a new leader continues with the order of the old one.
func TestARealAuthority(t *testing.T) {
	s := newTestbed(t)
	for _, name := range []string{"n1", "n2"} {
		s.node(t, name)
	}
	moved := make(chan string, 1)
	s.onRequest = func() { // the leader is gone before the CA has its answer
		state, _ := s.Watch()
		moved <- state.ACME["http"].Order.URL
		s.elect("n2")
	}
	all := map[string]config.Certificate{
		"http": s.certificate("http", config.ChallengeHTTP, "www.shop.test", "api.shop.test"),
	}
	s.configure(t, all["http"])
	s.elect("n1")
	begun := <-moved
	first := s.await(t, "http", "a certificate", issued)
	if log := s.authority.Log(); strings.Contains(log, "There are now 2 orders in the db") {
		t.Errorf("the new leader has not gone on with %s", begun)
	}
	all["tls"] = s.certificate("tls", config.ChallengeTLS, "pay.shop.test")
	all["dns"] = s.certificate("dns", config.ChallengeDNS, "shop.test", "*.shop.test", "alias.shop.test", "cdn.shop.test", "*.cdn.shop.test", "same.shop.test")
	all["dns"].ACME.KeyType = "rsa2048"
	s.configure(t, all["http"], all["tls"], all["dns"])
	for name, cert := range all {
		s.verify(t, name, s.await(t, name, "a certificate", issued), cert.ACME.Domains...)
	}
	if n := strings.Count(s.authority.Log(), "There are now 2 accounts in memory"); n > 0 {
		t.Error("the cluster has opened more than one account")
	}

	t.Run("a new e-mail address", func(t *testing.T) {
		j := &job{Issuer: New(Config{Secrets: clear{}, Logger: slog.New(slog.DiscardHandler)})}
		j.acme = config.ACME{Directory: s.authority.Directory, CA: s.authority.CA, Email: "new@shop.test"}
		state, _ := s.Watch()
		for range 2 { // The second answer shows what the CA has stored.
			if err := j.open(t.Context(), state); err != nil {
				t.Fatal(err)
			}
		}
		if got := j.auth.account.Contact; !slices.Equal(got, []string{"mailto:new@shop.test"}) {
			t.Errorf("the account has the contacts %q", got)
		}
	})
	t.Run("records that a program writes", func(t *testing.T) {
		cert := s.certificate("program", config.ChallengeDNS, "mail.shop.test", "*.mail.shop.test") // two records with one name
		cert.ACME.DNS = nil
		s.configure(t, all["http"], all["tls"], all["dns"], cert)
		have := s.await(t, "program", "a certificate", func(have fsm.ACMECertificate) bool { return issued(have) || have.Failure != nil })
		if have.Failure != nil {
			t.Fatal(have.Failure.Error)
		}
		s.verify(t, "program", have, cert.ACME.Domains...)
		client := &dns.Client{Net: "tcp", Timeout: patience}
		left, _, err := client.ExchangeContext(t.Context(), new(dns.Msg).SetQuestion("_acme-challenge.mail.shop.test.", dns.TypeTXT), s.dns)
		if err != nil || len(left.Answer) > 0 {
			t.Errorf("the records are not removed: %v, %v", left, err)
		}
	})
	t.Run("renewal when the CA says", func(t *testing.T) {
		s.authority.SuggestRenewal(t, first.Chain, time.Now().Add(-2*time.Hour), time.Now().Add(-time.Hour))
		s.elect("n1") // a new leader asks at once
		renewed := s.await(t, "http", "another certificate", func(have fsm.ACMECertificate) bool { return issued(have) && have.Chain != first.Chain })
		s.verify(t, "http", renewed, all["http"].ACME.Domains...)
	})
	t.Run("what the CA says about a failure", func(t *testing.T) {
		s.configure(t, s.certificate("tls", config.ChallengeTLS, "pay.elsewhere.test"))
		have := s.await(t, "tls", "a failure", func(have fsm.ACMECertificate) bool { return have.Failure != nil })
		if f := have.Failure; !strings.HasPrefix(f.Error, "the CA says: ") || !strings.Contains(f.Error, "pay.elsewhere.test") || !f.Next.After(f.At) || f.Count != 1 {
			t.Errorf("got %+v", f)
		}
		if !slices.Equal(Leaf(have.Chain).DNSNames, all["tls"].ACME.Domains) {
			t.Error("the old certificate is gone")
		}
		none := 0
		result, err := s.Submit(t.Context(), fsm.Command{ApplyConfig: &fsm.ApplyConfig{Config: config.Config{History: &config.History{Versions: &none}}}})
		if err != nil || result.Err() != nil {
			t.Fatal(err, result.Err())
		}
		s.await(t, "dns", "its end, since no rollback can need it", func(have fsm.ACMECertificate) bool { return have.Version == 0 })
		s.configure(t, all["tls"]) // there is a certificate for these settings
		if at, _ := Due(*all["tls"].ACME, have); !at.After(time.Now()) {
			t.Errorf("it is due at %s", at)
		}
	})
	t.Run("a CA in trouble gets one order", s.inTrouble)
}

// An alias is followed to where the record must stand.
func TestWhereARecordMustStand(t *testing.T) {
	server, _ := knot(t, base64.StdEncoding.EncodeToString([]byte("thirty-two bytes for an HMAC key")))
	silent, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	_ = silent.Close() // its port refuses
	for name, want := range map[string]string{
		"_acme-challenge.shop.test":       "_acme-challenge.shop.test",
		"_acme-challenge.alias.shop.test": "here.changes.shop.test",
		"_acme-challenge.round.shop.test": "_acme-challenge.round.shop.test",
		// The zone has a wildcard alias below cdn.
		"_acme-challenge.cdn.shop.test":     "_acme-challenge.cdn.shop.test lb.provider.test",
		"_acme-challenge.www.cdn.shop.test": "_acme-challenge.www.cdn.shop.test lb.provider.test",
		"_acme-challenge.own.cdn.shop.test": "here.changes.shop.test",
		"_acme-challenge.into.shop.test":    "there.cdn.shop.test lb.provider.test",
		"_acme-challenge.same.shop.test":    "_acme-challenge.same.shop.test here.changes.shop.test",
	} {
		if got := strings.Join(placesOf(t.Context(), []string{silent.LocalAddr().String(), server}, name), " "); got != want {
			t.Errorf("the record of %s must stand at %s, want %s", name, got, want)
		}
	}
	if got := placesOf(t.Context(), []string{silent.LocalAddr().String()}, "_acme-challenge.alias.shop.test"); !slices.Equal(got, []string{"_acme-challenge.alias.shop.test"}) {
		t.Errorf("without a resolver: %s", got)
	}
}

func TestAWildcardAliasIsFollowedOnlyIfItsZoneCannotBeChanged(t *testing.T) {
	server, _ := knot(t, base64.StdEncoding.EncodeToString([]byte(rand.Text())))
	challenge := rfc8555.Challenge{Identifier: rfc8555.Identifier{Value: "cdn.shop.test"}}
	for _, tt := range []struct{ writable, want, fails string }{
		{".test", "_acme-challenge.cdn.shop.test", ""},
		{".provider.test", "lb.provider.test", ""},
		{".other.test", "_acme-challenge.cdn.shop.test", "present of the TXT record _acme-challenge.cdn.shop.test: refused"},
	} {
		j := &job{Issuer: New(Config{Resolvers: []string{server}, Program: func(_ context.Context, _, name, _ string) error {
			if !strings.HasSuffix(name, tt.writable) {
				return errRefused
			}
			return nil
		}})}
		written, err := j.publish(t.Context(), []rfc8555.Challenge{challenge})
		if len(written) != 1 || written[0].name != tt.want || (err != nil || tt.fails != "") && fmt.Sprint(err) != tt.fails {
			t.Errorf("with access to %s: %v, %v; want %s, %q", tt.writable, written, err, tt.want, tt.fails)
		}
	}
}

// A key that the name server does not take gets an error with the remedy.
func TestAKeyThatTheNameServerRefuses(t *testing.T) {
	secret := base64.StdEncoding.EncodeToString([]byte("thirty-two bytes for an HMAC key"))
	server, _ := knot(t, secret)
	at := config.ACMEDNS{Server: config.Endpoint(server), Key: "pharos-key", Algorithm: "hmac-sha256", Secret: "c2VjcmV0"}
	err := update(t.Context(), at, actionPresent, record{"_acme-challenge.shop.test", "x"})
	if err == nil || !strings.Contains(err.Error(), "does not accept the key pharos-key") {
		t.Errorf("a wrong secret: %v", err)
	}
	at.Key, at.Secret = "", ""
	if err = update(t.Context(), at, actionPresent, record{"_acme-challenge.shop.test", "x"}); err == nil || !strings.Contains(err.Error(), "write key and secret") {
		t.Errorf("without a key: %v", err)
	}
	if _, err := netip.ParseAddrPort(string(at.Server)); err != nil {
		t.Fatal(err)
	}
	if err = update(t.Context(), at, actionPresent, record{"_acme-challenge.other.test", "x"}); err == nil || !strings.Contains(err.Error(), "has no zone") {
		t.Errorf("another zone: %v", err)
	}
}
