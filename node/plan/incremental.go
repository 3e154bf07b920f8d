package plan

import (
	"reflect"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/node/memo"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/step/auth"
)

// Translation remembers what a state was translated into for the proxy. The next state usually
// differs in some objects, and only these are translated. The others stay the same ones in memory,
// so the proxy sees at once that they have not changed.
type Translation struct {
	of   *fsm.Desired // nil: nothing was translated yet
	into proxy.Config

	sessions auth.Sessions // These concern the owners' routes in all listeners.
}

// Follow does the same as translate.
func (t *Translation) Follow(d fsm.Desired, s Secrets) (proxy.Config, error) {
	var old fsm.Desired
	if t.of != nil {
		old = *t.of
	}
	was, is := old.Snapshot.Config, d.Snapshot.Config
	certificates := memo.Places(was.Certificates, is.Certificates, func(c *config.Certificate) string { return c.Name }, sameIssued(old, d))
	operated := sameOperation(old.Servers, d.Servers)
	pools := memo.Places(was.Pools, is.Pools, func(p *config.Pool) string { return p.Name }, operated)
	sessions, err := sessionsOf(is, s)
	if err != nil {
		return proxy.Config{}, err
	}
	sameSettings := reflect.DeepEqual(was.AccessLog, is.AccessLog) && reflect.DeepEqual(was.Tracing, is.Tracing) &&
		(old.Inheritance == nil) == (d.Inheritance == nil) && reflect.DeepEqual(t.sessions, sessions)
	moved := map[string]bool{} // These VIPs may have other addresses.
	for _, v := range memo.Missing(is.VIPs, memo.Places(was.VIPs, is.VIPs, func(v *config.VIP) string { return v.Name }, nil)) {
		moved[v.Name] = true
	}
	listeners := memo.Places(was.Listeners, is.Listeners, func(l *config.Listener) string { return l.Name }, func(l *config.Listener) bool {
		return sameSettings && !moved[l.VIP]
	})
	part := d
	part.Snapshot.Config.Certificates = memo.Missing(is.Certificates, certificates)
	part.Snapshot.Config.Listeners = memo.Missing(is.Listeners, listeners)
	part.Snapshot.Config.Pools = memo.Missing(is.Pools, pools)
	pc, err := translatePart(part, sessions, s)
	if err != nil {
		return proxy.Config{}, err
	}
	pc.Certificates = memo.Merged(t.into.Certificates, pc.Certificates, certificates)
	pc.Listeners = memo.Merged(t.into.Listeners, pc.Listeners, listeners)
	pc.Pools = memo.Merged(t.into.Pools, pc.Pools, pools)
	pc.CertificateFiles = certificateFiles(is)
	t.of, t.into = &d, pc
	t.sessions = sessions
	return pc, nil
}

// sameOperation returns a function that reports whether an operator has changed nothing for the
// servers of a pool.
func sameOperation(was, is map[string]fsm.Server) func(*config.Pool) bool {
	if reflect.ValueOf(was).Pointer() == reflect.ValueOf(is).Pointer() {
		return nil
	}
	changed := map[string]bool{} // A server that has gone needs no entry, since its pool is a new object.
	for name, server := range is {
		if was[name] != server {
			pool, _, _ := strings.Cut(name, "/")
			changed[pool] = true
		}
	}
	return func(p *config.Pool) bool { return !changed[p.Name] }
}
