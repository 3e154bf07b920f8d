package acme

import (
	"context"
	"crypto/rand"
	"net"
	"strings"
	"time"

	"github.com/miekg/dns"
)

// Many domains have _acme-challenge.example.com as an alias (CNAME) of a name in another zone, which programs may
// change. The CA follows the alias, so the record must stand there.
const (
	mostAliases  = 8 // in a row
	aliasTimeout = 3 * time.Second
)

// resolvers returns the addresses of the resolvers that say where records must stand.
func (i *Issuer) resolvers() []string {
	if len(i.Resolvers) > 0 {
		return i.Resolvers
	}
	config, err := dns.ClientConfigFromFile("/etc/resolv.conf")
	if err != nil {
		return nil
	}
	var all []string
	for _, s := range config.Servers {
		all = append(all, net.JoinHostPort(s, config.Port))
	}
	return all
}

// placesOf returns the names at which the CA would find a record for a name, the best one first. The last one is the end
// of the name's aliases. If no resolver answers, that is the name itself: most domains have no alias.
//
// The others are aliases only through a wildcard, which mostly points to a CDN or hosting provider, and no longer
// applies once the name has a record (RFC 4592 2.2.1). They may still not be writable: a wildcard can be a deliberate
// delegation, and an explicit alias with the wildcard's target looks the same to a resolver.
func placesOf(ctx context.Context, resolvers []string, name string) (places []string) {
	at := dns.Fqdn(name)
	for range mostAliases {
		next := aliasOf(ctx, resolvers, at)
		if next == "" {
			break
		}
		_, parent, _ := strings.Cut(at, ".")
		if aliasOf(ctx, resolvers, rand.Text()+"."+parent) == next {
			places = append(places, strings.TrimSuffix(at, "."))
		}
		at = next
	}
	return append(places, strings.TrimSuffix(at, "."))
}

// aliasOf returns what a name is an alias of, or "".
func aliasOf(ctx context.Context, resolvers []string, name string) string {
	client := &dns.Client{Timeout: aliasTimeout}
	for _, resolver := range resolvers {
		answer, _, err := client.ExchangeContext(ctx, new(dns.Msg).SetQuestion(name, dns.TypeCNAME), resolver)
		if err != nil || answer.Rcode != dns.RcodeSuccess && answer.Rcode != dns.RcodeNameError {
			continue
		}
		for _, record := range answer.Answer {
			if alias, ok := record.(*dns.CNAME); ok && strings.EqualFold(alias.Hdr.Name, name) {
				return strings.ToLower(alias.Target)
			}
		}
		return ""
	}
	return ""
}
