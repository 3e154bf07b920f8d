// Package discovery finds the servers that a configuration does not list by address: by DNS, in files, in the
// PostgreSQL registry, and in Kubernetes. Each of these is a Source.
package discovery

import (
	"net/netip"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/node/discovery/resolve"
)

// Source is a place where servers come from. To add one, give it a resolve.Type, let QuestionsFor ask it for the pools that
// use it, and add it to SourcesOf. Health checks, operators, the kernel and the status then treat its servers like all others.
type Source interface {
	// Result returns what is known now. It must not block.
	Result(resolve.Question) resolve.Result
}

// SourcesOf returns a Source for all types of questions. Each node asks DNS and reads files itself, through local. The
// registry's rows and the endpoints of Services come from d. newest, which may be nil, says how old they are.
func SourcesOf(local Source, d fsm.Desired, newest *fsm.State) Source {
	if newest == nil {
		newest = &fsm.State{}
	}
	return byType{
		resolve.Host: local, resolve.SRV: local, resolve.File: local,
		resolve.Rows: rowSource{d.Rows, newest.Follow}, resolve.Service: newServiceSource(d, newest.Kubernetes),
	}
}

// byType passes each question to the source of its type.
type byType map[resolve.Type]Source

func (s byType) Result(q resolve.Question) resolve.Result { return s[q.Type].Result(q) }

// replicated reports whether the cluster's state has the answer, so that the node's resolver is not asked.
func replicated(q resolve.Question) bool { return q.Type == resolve.Rows || q.Type == resolve.Service }

// QuestionsOf returns what must be asked for the servers of a configuration.
func QuestionsOf(c config.Config) []resolve.Question {
	var all []resolve.Question
	for _, p := range c.Pools {
		for _, s := range p.AllServers() {
			all = append(append(all, QuestionsFor(p, s)...), CheckQuestions(p, s)...)
		}
	}
	return all
}

// QuestionsFor returns what must be asked for a server of a pool. It is nothing if the server has
// an address or a unix socket.
func QuestionsFor(p config.Pool, s config.Server) []resolve.Question {
	if s.Address.Host() == "" {
		return nil
	}
	if service := ServiceOf(p, s.Name); service != nil {
		return []resolve.Question{{Name: service.Source(), Type: resolve.Service}}
	}
	r := p.EffectiveResolvers()
	if source := p.Source(); source != "" && s.Name == config.Discovered {
		return []resolve.Question{{Name: source, Type: resolve.Rows}}
	}
	q := resolve.Question{
		Options: resolve.Options{MinTTL: r.MinTTL, MaxTTL: r.MaxTTL, HoldMissing: r.HoldMissing, HoldFailed: r.HoldFailed},
	}
	if f := p.ServersFrom; f != nil && s.Name == config.Discovered && f.File != "" {
		q.Name, q.Type = f.File, resolve.File
		return []resolve.Question{q}
	}
	if len(r.Addresses)+len(r.Names) > 0 {
		q.Servers, q.Timeout = nameServers(r.Addresses, r.Names), r.Timeout
	}
	var port uint16
	q.Name, port = s.Address.Split()
	q.Type, q.Family = resolve.Host, resolve.Family(r.Family)
	if port == 0 { // only the name of SRV records has none
		q.Type = resolve.SRV
	}
	return []resolve.Question{q}
}

// CheckQuestions returns what must be asked for the host that checks of a server go to.
func CheckQuestions(p config.Pool, s config.Server) []resolve.Question {
	if s.CheckHost == "" || s.Unchecked {
		return nil
	}
	return QuestionsFor(p, config.Server{Address: config.Endpoint(s.CheckHost + ":1")}) // Any port will do.
}

// nameServers returns name servers with their ports, as package resolve takes them.
func nameServers(addresses, names []config.Endpoint) string {
	const port = 53
	var all []string
	for _, e := range addresses {
		a := e.AddrPort()
		if !a.IsValid() {
			alone, _ := netip.ParseAddr(string(e)) // the configuration is valid
			a = netip.AddrPortFrom(alone, port)
		}
		all = append(all, a.String())
	}
	for _, name := range names {
		all = append(all, string(name))
	}
	return strings.Join(all, " ")
}
