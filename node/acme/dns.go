package acme

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	rfc8555 "github.com/mholt/acmez/v3/acme"
	"github.com/miekg/dns"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/nodeaddr"
	"github.com/pharos-lb/pharos/node/tasks"
)

// record is a TXT record for a CA.
type record struct{ name, value string }

const (
	recordTTL    = 10 // seconds; resolvers of CAs do not keep records for long
	dnsTimeout   = 10 * time.Second
	cleanupLimit = time.Minute
	// cleanupHurry is how long a cleanup may continue once the node stops or hands over, since neither must wait long.
	cleanupHurry  = 2 * time.Second
	actionPresent = "present"
	actionCleanup = "cleanup"
)

// publish adds the records of challenges to the DNS, and waits until the CA can see them. It returns the records to
// withdraw, also with an error.
func (j *job) publish(ctx context.Context, challenges []rfc8555.Challenge) (written []record, err error) {
	places := map[string][]string{} // A domain and its wildcard have the same name.
	for _, c := range challenges {
		name := c.DNS01TXTRecordName()
		if places[name] == nil {
			places[name] = placesOf(ctx, j.resolvers(), name)
		}
		r, err := j.present(ctx, places[name], c.DNS01KeyAuthorization())
		if written = append(written, r); err != nil {
			return written, err
		}
		places[name] = []string{r.name} // A record in another place would hide this one, or be hidden by it.
	}
	if j.acme.DNS == nil {
		return written, nil // the program has waited
	}
	if !tasks.Sleep(ctx, j.acme.DNS.Wait) {
		return written, ctx.Err()
	}
	return written, nil
}

// present adds a record at the first place that accepts it. If none does, it returns the record and error of the first.
func (j *job) present(ctx context.Context, places []string, value string) (record, error) {
	var first error
	for _, name := range places {
		r := record{name, value}
		err := j.change(ctx, actionPresent, r)
		if err == nil {
			return r, nil
		}
		first = cmp.Or(first, err)
	}
	return record{places[0], value}, first
}

// withdraw removes the records again, also after an error. If ctx has ended, it tries for a moment: whoever continues with
// the order needs the same records, and removes them.
func (j *job) withdraw(ctx context.Context, all []record) {
	within, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupLimit)
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(cleanupHurry, cancel) })()
	for _, r := range all {
		if err := j.change(within, actionCleanup, r); err != nil {
			j.Logger.Warn("could not remove the DNS record of an ACME challenge", "record", r.name, "error", err)
		}
	}
}

func (j *job) change(ctx context.Context, action string, r record) error {
	var err error
	if j.acme.DNS != nil {
		if err = j.checkNameServer(); err == nil {
			err = update(ctx, *j.acme.DNS, action, r)
		}
	} else if err = j.programs.Acquire(ctx, 1); err == nil {
		err = j.Program(ctx, action, r.name, r.value)
		j.programs.Release(1)
	}
	if err != nil {
		return fmt.Errorf("%s of the TXT record %s: %w", action, r.name, err)
	}
	return nil
}

// checkNameServer refuses an owner's name server on a node.
func (j *job) checkNameServer() error {
	owner := j.config.Index().OwnerOf("certificate", j.name)
	if owner == config.Platform || j.Nodes == nil {
		return nil
	}
	return j.Nodes().For(j.config).Owner(owner, nodeaddr.Target(string(j.acme.DNS.Server), nodeaddr.DNSPort))
}

// update changes a zone on its primary name server (RFC 2136).
func update(ctx context.Context, at config.ACMEDNS, action string, r record) error {
	server := string(at.Server)
	if _, _, err := net.SplitHostPort(server); err != nil {
		server = net.JoinHostPort(server, "53")
	}
	zone := dns.Fqdn(at.Zone)
	if at.Zone == "" {
		var err error
		if zone, err = zoneOf(ctx, server, r.name); err != nil {
			return err
		}
	}
	m := new(dns.Msg).SetUpdate(zone)
	txt := &dns.TXT{Hdr: dns.RR_Header{Name: dns.Fqdn(r.name), Rrtype: dns.TypeTXT, Class: dns.ClassINET, Ttl: recordTTL}, Txt: []string{r.value}}
	if action == actionPresent {
		// Without this prerequisite, the server would ignore a record next to a CNAME, and report success (RFC 2136 3.4.2.2).
		m.RRsetNotUsed([]dns.RR{&dns.CNAME{Hdr: dns.RR_Header{Name: txt.Hdr.Name, Rrtype: dns.TypeCNAME}}})
		m.Insert([]dns.RR{txt})
	} else {
		m.Remove([]dns.RR{txt})
	}
	client := &dns.Client{Net: "tcp", Timeout: dnsTimeout}
	if at.Key != "" {
		name := strings.ToLower(dns.Fqdn(at.Key))
		m.SetTsig(name, dns.Fqdn(string(at.Algorithm)), 300, time.Now().Unix())
		client.TsigSecret = map[string]string{name: string(at.Secret)}
	}
	answer, _, err := client.ExchangeContext(ctx, m, server)
	switch {
	case err == nil && at.Key == "" && (answer.Rcode == dns.RcodeNotAuth || answer.Rcode == dns.RcodeRefused):
		return fmt.Errorf("name server %s takes no unsigned changes of zone %s, or is not its primary one: write key and secret", server, zone)
	case errors.Is(err, dns.ErrAuth), err == nil && answer.Rcode == dns.RcodeNotAuth:
		return fmt.Errorf("name server %s does not accept the key %s, or is not the primary one of zone %s: compare its name, algorithm and secret, and the clocks", server, at.Key, zone)
	case err != nil:
		return fmt.Errorf("ask name server %s: %w", server, err)
	case answer.Rcode == dns.RcodeRefused:
		return fmt.Errorf("name server %s refuses changes of zone %s: allow them for this key", server, zone)
	case answer.Rcode == dns.RcodeYXRrset:
		return fmt.Errorf("name server %s has a CNAME with this name: remove it, or make sure that its target can be updated and that this node's resolver sees it", server)
	case answer.Rcode != dns.RcodeSuccess:
		return fmt.Errorf("name server %s answers %s for zone %s", server, dns.RcodeToString[answer.Rcode], zone)
	}
	return nil
}

// zoneOf asks a name server which of its zones has a name.
func zoneOf(ctx context.Context, server, name string) (string, error) {
	client := &dns.Client{Net: "tcp", Timeout: dnsTimeout}
	for rest := dns.Fqdn(name); rest != "." && rest != ""; {
		answer, _, err := client.ExchangeContext(ctx, new(dns.Msg).SetQuestion(rest, dns.TypeSOA), server)
		if err != nil {
			return "", fmt.Errorf("ask name server %s for the zone of %s: %w", server, name, err)
		}
		for _, rr := range append(answer.Answer, answer.Ns...) {
			if soa, ok := rr.(*dns.SOA); ok && answer.Authoritative && dns.IsSubDomain(soa.Hdr.Name, dns.Fqdn(name)) {
				return soa.Hdr.Name, nil
			}
		}
		_, rest, _ = strings.Cut(rest, ".")
	}
	return "", fmt.Errorf("name server %s has no zone with %s: check its address, or write the zone", server, name)
}
