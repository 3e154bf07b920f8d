package proxy

import (
	"bytes"
	"slices"
	"unsafe"

	"github.com/pharos-lb/pharos/proxy/tls"
)

// changedParts returns a configuration without the listeners and pools that are, in memory, the
// same ones as in the served configuration. With thousands of routes and servers, rebuilding all of
// them would take most of the time of a change.
func (p *Proxy) changedParts(config Config) Config {
	old := p.state.config
	if !slices.Equal(old.TicketKeys, config.TicketKeys) || !slices.Equal(old.CookieKeys, config.CookieKeys) {
		return config // any part may use them
	}
	outdated := map[string]bool{} // These certificates have changed or gone.
	for _, c := range changedIn(config.Certificates, old.Certificates, func(c *tls.Certificate) string { return c.Name }, nil) {
		outdated[c.Name] = true
	}
	shows := func(c *tls.ClientConfig) bool { return c != nil && outdated[c.Certificate] }
	config.Listeners = changedIn(old.Listeners, config.Listeners, func(l *Listener) string { return l.Name }, func(l *Listener) bool {
		return l.TLS != nil && slices.ContainsFunc(l.TLS.Certificates, func(name string) bool { return outdated[name] })
	})
	config.Pools = changedIn(old.Pools, config.Pools, func(p *Pool) string { return p.Name }, func(p *Pool) bool {
		return len(outdated) > 0 && (shows(p.TLS) || shows(p.CheckTLS) ||
			slices.ContainsFunc(p.Servers, func(s Server) bool { return s.Connection != nil && shows(s.Connection.TLS) }))
	})
	return config
}

// changedIn returns the elements of a list that are not in the list before. Elements are
// identified by their names. It also returns those that are affected in another way; that function may be nil.
func changedIn[T any](before, now []T, name func(*T) string, affected func(*T) bool) []T {
	known := make(map[string]*T, len(before))
	for i := range before {
		known[name(&before[i])] = &before[i]
	}
	var changed []T
	for i := range now {
		if old := known[name(&now[i])]; old == nil || !same(old, &now[i]) || affected != nil && affected(&now[i]) {
			changed = append(changed, now[i])
		}
	}
	return changed
}

// same reports whether two values have the same bytes, and so share all that they refer to. It does
// not follow their pointers, since other goroutines may be using that memory.
func same[T any](a, b *T) bool {
	size := unsafe.Sizeof(*a)
	return bytes.Equal(unsafe.Slice((*byte)(unsafe.Pointer(a)), size), unsafe.Slice((*byte)(unsafe.Pointer(b)), size))
}
