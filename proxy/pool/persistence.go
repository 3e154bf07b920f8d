package pool

import (
	"sync/atomic"

	"github.com/pharos-lb/pharos/proxy/policy/shed"
	"github.com/pharos-lb/pharos/proxy/policy/sticky"
)

// This file implements session persistence.

// Sessions has the state that keeps clients on their servers, and counts its events. A request of a
// session that stays on its server is not counted, so that it costs nothing.
type Sessions struct {
	Begun    atomic.Uint64 // clients that were assigned a server
	Moved    atomic.Uint64 // clients that were assigned another server because theirs was unavailable
	Unusable atomic.Uint64 // the part of Begun whose cookie was forged, expired or malformed

	codec atomic.Pointer[sticky.Codec]    // nil: no persistence
	tls   atomic.Pointer[sticky.Sessions] // nil: none are kept
}

// SetCookieCodec sets the cookie codec that keeps clients on their servers. nil turns
// persistence off.
func (s *Sessions) SetCookieCodec(j *sticky.Codec) { s.codec.Store(j) }

// CookieCodec returns the codec that SetCookieCodec set last. Call it once for a request, and use
// the same codec until the request ends.
func (s *Sessions) CookieCodec() *sticky.Codec { return s.codec.Load() }

// KeepTLS sets the number of TLS sessions whose server the pool remembers. 0 turns that off. The table
// rings bell when it has something to tell the other nodes. KeepTLS must not be called concurrently.
func (s *Sessions) KeepTLS(most int, bell *shed.Bell) {
	switch kept := s.tls.Load(); {
	case most == 0:
		s.tls.Store(nil)
	case kept == nil:
		s.tls.Store(sticky.NewSessions(most, bell))
	default:
		kept.Resize(most)
	}
}

// TLS returns the table of TLS sessions, or nil if the pool keeps none.
func (s *Sessions) TLS() *sticky.Sessions { return s.tls.Load() }

// BeginTLS records that a server has given out a TLS session ID. moved says that the client had
// a session at another server.
func (s *Sessions) BeginTLS(id []byte, server *Server, moved bool) {
	if kept := s.tls.Load(); kept != nil {
		kept.Learn(id, server.sessions)
	}
	if moved {
		s.Moved.Add(1)
	} else {
		s.Begun.Add(1)
	}
}

// Persisted returns the server of this name if it may serve the sessions that
// are bound to it, and nil otherwise. The server must be healthy, or the pool
// must be trying all servers because none is healthy. It may be draining or
// have a weight of 0, but not be under maintenance. Persisted neither locks nor
// allocates.
func (p *Pool) Persisted(name []byte) *Server {
	v := p.view.Load()
	i, ok := v.names[string(name)]
	if !ok || !v.members[i].persisted {
		return nil
	}
	return v.members[i].Server
}

// Keeps reports whether a client that has logged in its connection to s may stay there. Unlike a session, a login can be
// repeated elsewhere, so it ends when s gets no new requests. midway says that the handshake has yet to finish. It may do
// that at a draining server, but never at a passive one.
func (p *Pool) Keeps(s *Server, midway bool) bool {
	v := p.view.Load()
	i, ok := v.names[s.Name]
	if !ok || v.members[i].Server != s {
		return false
	}
	m := &v.members[i]
	return m.Effective > 0 || m.ZoneUse == Reserve || midway && m.persisted && v.active == nil
}

// Full reports whether the server is at its limit at this moment. A request of
// a session then goes to another server, but the session stays bound to this
// one.
func (s *Server) Full() bool {
	limit := s.limit.Load()
	return limit != 0 && s.InFlight.Load()+s.elsewhere.Load() >= limit
}

// Resuming reports whether a server of the pool has given out a TLS session ID. It returns that server if
// it may serve its sessions, as with [Pool.Persisted], and nil otherwise.
func (p *Pool) Resuming(id []byte) (server *Server, known bool) {
	kept := p.Sessions.tls.Load()
	if kept == nil || len(id) == 0 {
		return nil, false
	}
	mark, known := kept.Find(id)
	if !known {
		return nil, false
	}
	v := p.view.Load()
	for i := range v.members {
		if m := &v.members[i]; m.sessions == mark && m.persisted {
			return m.Server, true
		}
	}
	return nil, true
}
