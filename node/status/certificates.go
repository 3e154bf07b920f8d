package status

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/cluster/member"
	"github.com/pharos-lb/pharos/node/acme"
	"github.com/pharos-lb/pharos/node/reconcile"
	"github.com/pharos-lb/pharos/proxy"
)

// Unserved says why clients cannot reach any of these VIPs, or returns "".
func (r *Reporter) Unserved(vips []string) string {
	if len(vips) == 0 {
		return "no listener uses the certificate"
	}
	view := r.Reconciler.View()
	others := LivingOthers(r.Members, r.Self.Name)()
	for _, vip := range vips {
		if view.Gates[vip].Open || slices.ContainsFunc(others, func(m member.Meta) bool { return m.Well(vip) }) {
			return ""
		}
	}
	return fmt.Sprintf("no node announces VIP %s: \"pharos explain vip %s\" says why", vips[0], vips[0])
}

// The words for where a certificate comes from.
const (
	sourceDocument = "document"
	sourceACME     = "acme"
	sourceFiles    = "files"
)

// describeCertificates returns the state of each certificate of a configuration.
func describeCertificates(c config.Config, have map[string]fsm.ACMECertificate, known []proxy.CertificateStatus, unserved func([]string) string) (all []*pharosv1.CertificateStatus) {
	places := make(map[string]int, len(known))
	for i := range known {
		places[known[i].Name] = i
	}
	rsaOnly := rsaOnlyNames(c, known, time.Now())
	for _, cert := range c.Certificates {
		one := &pharosv1.CertificateStatus{Name: cert.Name, Source: sourceDocument, RsaOnlyNames: rsaOnly[cert.Name]}
		if at, is := places[cert.Name]; is {
			one.Ends, one.Names = timestamppb.New(known[at].NotAfter), known[at].Names
		}
		if cert.Files != nil {
			one.Source = sourceFiles
			if cert.Files.Directory != "" {
				all = append(all, fromDirectory(cert.Name, known, rsaOnly)...)
				continue
			}
		}
		if cert.ACME != nil {
			describeOrder(one, c, *cert.ACME, have[cert.Name], unserved)
		}
		all = append(all, one)
	}
	return all
}

// fromDirectory returns the state of all certificates of a directory. The first has the name that the directory has
// in the configuration, and the others that of their file, too.
func fromDirectory(name string, known []proxy.CertificateStatus, rsaOnly map[string][]string) (all []*pharosv1.CertificateStatus) {
	for _, k := range known {
		if k.Name == name || strings.HasPrefix(k.Name, name+"/") {
			text := strings.ToValidUTF8(k.Name, "\uFFFD") // files may have any name, and no message can
			all = append(all, &pharosv1.CertificateStatus{Name: text, Source: sourceFiles, Names: k.Names, Ends: timestamppb.New(k.NotAfter), RsaOnlyNames: rsaOnly[k.Name]})
		}
	}
	return all
}

// rsaOnlyNames returns, by certificate, the names for which a listener has RSA certificates, but no other one that is still valid.
func rsaOnlyNames(c config.Config, known []proxy.CertificateStatus, now time.Time) map[string][]string {
	if !slices.ContainsFunc(known, func(k proxy.CertificateStatus) bool { return k.RSA }) {
		return nil
	}
	configured := map[string][]proxy.CertificateStatus{} // A directory has several.
	for _, k := range known {
		name, _, _ := strings.Cut(k.Name, "/")
		configured[name] = append(configured[name], k)
	}
	out := map[string][]string{}
	for _, l := range c.Listeners {
		if l.TLS == nil {
			continue
		}
		var rsa []proxy.CertificateStatus
		covered := map[string]bool{}
		for _, certificate := range l.TLS.Certificates {
			for _, k := range configured[certificate] {
				if k.RSA {
					rsa = append(rsa, k)
				} else if k.NotAfter.After(now) {
					for _, name := range k.Names {
						covered[name] = true
					}
				}
			}
		}
		for _, k := range rsa {
			for _, name := range k.Names {
				if _, domain, _ := strings.Cut(name, "."); !covered[name] && !covered["*."+domain] && !slices.Contains(out[k.Name], name) {
					out[k.Name] = append(out[k.Name], name)
				}
			}
		}
	}
	return out
}

func describeOrder(one *pharosv1.CertificateStatus, c config.Config, a config.ACME, have fsm.ACMECertificate, unserved func([]string) string) {
	one.Source, one.Names = sourceACME, a.Domains
	next, _ := acme.Due(a, have)
	if !next.IsZero() {
		one.Renews = timestamppb.New(next)
	}
	waits := ""
	if acme.ChallengeFor(c, one.Name, a) != config.ChallengeDNS && !next.After(time.Now()) {
		waits = unserved(acme.Users(c, one.Name))
	}
	switch f := have.Failure; {
	case f != nil && acme.Counts(f, a):
		one.Trouble = fmt.Sprintf("%s; the next attempt is at %s; to retry now, run \"pharos certificate renew %s\"", f.Error, next.UTC().Format(time.RFC3339), one.Name)
	case waits != "":
		one.Trouble = "it will be ordered once clients can reach it: " + waits
	case have.Chain == "":
		one.Trouble = "the first certificate is being ordered; until it is issued, clients get a certificate that they do not trust"
	}
}

// Notices about certificates that end.
const (
	expiryNotice   = 14 * 24 * time.Hour
	expiryInterval = time.Hour
	expiryRepeat   = 24 * time.Hour
)

// WatchExpiry writes into the log, once a day, which certificates end soon.
func WatchExpiry(ctx context.Context, current func() *reconcile.View, p *proxy.Proxy, logger *slog.Logger) error {
	told := map[string]time.Time{}
	tick := time.Tick(expiryInterval)
	var looked uint64 // the revision at the last look; a View is replaced each second, mostly without a change
	for due := true; ; {
		view := current()
		if due || view.Revision != looked {
			logExpiring(logger, told, p.Certificates(), time.Now())
			due, looked = false, view.Revision
		}
		select {
		case <-view.Replaced():
		case <-tick:
			due = true
		case <-ctx.Done():
			return nil
		}
	}
}

// logExpiring writes into the log which certificates end soon. told has when it last did so for each.
func logExpiring(logger *slog.Logger, told map[string]time.Time, all []proxy.CertificateStatus, now time.Time) {
	for _, one := range expiring(all, now) {
		if now.Sub(told[one.Name]) >= expiryRepeat {
			told[one.Name] = now
			logger.Warn("a certificate expires soon", "certificate", one.Name, "names", one.Names, "ends", one.NotAfter)
		}
	}
}

// expiring returns the certificates that expire within expiryNotice. Those that are renewed automatically count only
// when they should have been long ago.
func expiring(all []proxy.CertificateStatus, now time.Time) (soon []proxy.CertificateStatus) {
	for _, one := range all {
		if one.NotAfter.Sub(now) <= min(expiryNotice, one.Notice) {
			soon = append(soon, one)
		}
	}
	return soon
}
