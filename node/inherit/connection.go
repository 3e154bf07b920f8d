package inherit

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diag"
)

// A server's connection replaces the pool's settings as a whole. Its keys cannot be inherited, since none has a value for
// "off". So a connection that sets one key and thereby drops the pool's TLS or CA is refused. `{}` drops them on purpose.

// lostTLS returns the servers of a pool whose connection is less secure than the pool's without saying so.
func lostTLS(path string, p *config.Pool) (all []Gap) {
	if p.TLS == nil {
		return nil
	}
	check := func(list string, i int, name string, own *config.Connection) {
		const elsewhere = "or if that is meant, move tls from the pool into the connection of the other servers"
		e := diag.FieldError{Path: fmt.Sprintf("%s.%s[%d].connection", path, list, i)}
		switch {
		case own == nil || *own == config.Connection{}:
			return
		case own.TLS == nil:
			e.Message = "replaces the pool's tls, so this server would get plain text: repeat tls here; " + elsewhere
		case p.TLS.CA != "" && own.TLS.CA == "" && !own.TLS.InsecureSkipVerify && !reflect.ValueOf(*own.TLS).IsZero():
			e.Path += ".tls"
			e.Message = "replaces the pool's tls.ca, so any public CA would be trusted for this server: repeat ca here; " + elsewhere
		default:
			return
		}
		all = append(all, Gap{e, "server " + p.Name + "/" + name})
	}
	for i := range p.Servers {
		check("servers", i, p.Servers[i].Name, p.Servers[i].Connection)
	}
	for i := range p.ServersByDNS {
		check("servers_by_dns", i, p.ServersByDNS[i].Name, p.ServersByDNS[i].Connection)
	}
	return all
}

// spreadTLS moves a pool's TLS to its servers if one of them would be refused. Discovered servers and the health check's own
// TLS need the pool's, so it then stays.
func spreadTLS(p *config.Pool) {
	if len(lostTLS("", p)) == 0 || p.ServersFrom != nil || p.HealthCheck != nil && p.HealthCheck.TLS != nil {
		return
	}
	usual := new(p.ConnectionTo(config.Server{}))
	p.Servers, p.ServersByDNS = slices.Clone(p.Servers), slices.Clone(p.ServersByDNS)
	for i := range p.Servers {
		if p.Servers[i].Connection == nil {
			p.Servers[i].Connection = usual
		}
	}
	for i := range p.ServersByDNS {
		if p.ServersByDNS[i].Connection == nil {
			p.ServersByDNS[i].Connection = usual
		}
	}
	p.TLS, p.HTTP2, p.SendProxy = nil, false, ""
}
