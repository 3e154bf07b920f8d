// Package redact keeps secrets, and what clients have sent in queries, from callers below the role admin. The node that
// is asked does it, so it also holds for the answers of members of the previous release.
package redact

import (
	"context"
	"regexp"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/host"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/credential"
	"github.com/pharos-lb/pharos/cluster/security"
)

// Redactor hides the secrets that only the cluster can recognize.
type Redactor struct {
	host.Host
}

// SeesSecrets reports whether the caller is an administrator or a node.
func SeesSecrets(ctx context.Context) bool {
	from, err := security.CallerOf(ctx)
	return err == nil && (!from.Operator || from.Role >= security.Admin)
}

// Config returns a configuration as the caller may see it. While credentials are stored in clear text, an administrator
// gets them so, since each member must be able to apply that document.
func (rd *Redactor) Config(ctx context.Context, cfg config.Config) config.Config {
	cfg = rd.Identity.SealConfig(cfg) // Every Secret should be sealed already.
	if SeesSecrets(ctx) {
		return cfg
	}
	return cfg.MapCredentials(func(c credential.Credential) string {
		if c.Sealed() || !c.Confidential() {
			return c.Text
		}
		return rd.Identity.SealSecret(credential.Purpose, c.Text)
	})
}

// Hidden stands for a part of a request.
const Hidden = "***"

var queryPart = regexp.MustCompile(`\?\S*[^\s,]`)

// Explanations removes the credentials of the configuration from explanations: the values that routes compare
// with, and the queries that they send.
func (rd *Redactor) Explanations(all []*pharosv1.PathExplanation) {
	var texts []string
	inQuery, state := false, rd.Cluster.State()
	state.History = state.History[max(len(state.History)-staleVersions, 0):]
	state.MapCredentials(func(c credential.Credential) string {
		if c.Confidential() {
			texts, inQuery = append(texts, rd.ClearText(c)), inQuery || c.InQuery()
		}
		return c.Text
	})
	hider := credential.Hider(texts)
	for _, one := range all {
		for _, r := range one.GetRoutes() {
			r.Reason = hider.Replace(r.GetReason())
		}
		if !inQuery {
			continue
		}
		one.Target = queryPart.ReplaceAllString(one.GetTarget(), "?"+Hidden)
		for _, step := range one.GetSteps() {
			step.Does, step.Note = queryPart.ReplaceAllString(step.GetDoes(), "?"+Hidden), queryPart.ReplaceAllString(step.GetNote(), "?"+Hidden)
		}
	}
}

// staleVersions is how many earlier versions Explanations looks at. A node runs one while it cannot apply a later one.
const staleVersions = 100

// Moves removes the queries of clients from moves between two configurations. Routes can copy parts of
// a query to a host or path, so their destinations are removed too.
func Moves(moves []*pharosv1.RequestMove, configs ...config.Config) {
	copies := map[[2]string]bool{}
	for _, c := range configs {
		for _, l := range c.Listeners {
			for i := range l.Routes {
				if r := &l.Routes[i]; r.CopiesQuery() {
					copies[[2]string{l.Name, r.Name}] = true
				}
			}
		}
	}
	for _, m := range moves {
		for _, d := range []*pharosv1.RequestDestination{m.GetBefore(), m.GetAfter()} {
			switch {
			case d == nil:
			case !copies[[2]string{d.GetListener(), d.GetRoute()}]:
				if path, _, has := strings.Cut(d.GetTarget(), "?"); has {
					d.Target = path + "?" + Hidden
				}
				d.Answer, _, _ = strings.Cut(d.GetAnswer(), "?")
			case d.GetPools() == "":
				d.Host, d.Target = "", ""
				d.Answer, _, _ = strings.Cut(d.GetAnswer(), " ") // The origin of a redirect follows its status.
			default:
				d.Host, d.Target = Hidden, "/"+Hidden
			}
		}
	}
}

// CheckQueryProbes returns an error if a configuration looks at queries in a way that the present one does not. The
// numbers of requests that such routes would take show what is in the queries, one character after the other.
func CheckQueryProbes(config, present config.Config) error {
	known := map[string]bool{}
	for _, l := range present.Listeners {
		for i := range l.Routes {
			for _, use := range l.Routes[i].QueryUses() {
				known[use] = true
			}
		}
	}
	for _, l := range config.Listeners {
		for i := range l.Routes {
			for _, use := range l.Routes[i].QueryUses() {
				if !known[use] {
					return status.Errorf(codes.PermissionDenied, "route %s/%s looks at the queries of clients in a new way, and comparing their requests with it "+
						"would show what they have sent: that needs the role admin", l.Name, l.Routes[i].Name)
				}
			}
		}
	}
	return nil
}

// ClearText returns the text of a credential. It stays sealed if this node cannot open it.
func (rd *Redactor) ClearText(c credential.Credential) string {
	if c.Sealed() {
		if text, err := rd.Identity.OpenSecret(credential.Purpose, c.Text); err == nil {
			return text
		}
	}
	return c.Text
}
