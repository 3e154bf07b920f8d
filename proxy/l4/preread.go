package l4

import (
	"cmp"
	"time"

	"github.com/pharos-lb/pharos/proxy/observe/tally"
	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/wire/proxyproto"
	"github.com/pharos-lb/pharos/proxy/wire/sni"
)

// This file reads what a client sends before a server is chosen: a PROXY header
// with the client's address, if there is a proxy in between, and the server
// name if TLS is forwarded.

// await begins to wait for the PROXY header or the ClientHello.
func (r *relay) await(p phase) {
	r.phase = p
	r.crew.loop.Arm(&r.timer, openingTimeout)
}

// listen processes data that the client sends before its server is chosen.
func (r *relay) listen(b []byte) {
	r.said = append(r.said, b...)
	r.client.bytes += int64(len(b))
	switch r.phase {
	case awaitHeader:
		r.readHeader()
	case awaitFirst:
		r.readFirst(false)
	default:
		r.readHello()
	}
}

// readHeader parses the PROXY header.
func (r *relay) readHeader() {
	h, n, err := proxyproto.Parse(r.said)
	if err == nil && h.Datagram {
		err = proxyproto.ErrFamily // the header is for UDP, but this is TCP
	}
	switch {
	case err != nil:
		r.notIntroduced(err)
		return
	case n == 0:
		return
	}
	if h.Source.IsValid() { // otherwise, the proxy made the connection on its own behalf
		r.proxied = r.source.Addr()
		r.source, r.target = unmapped(h.Source), unmapped(h.Destination)
	}
	r.said = append([]byte(nil), r.said[n:]...)
	r.client.bytes = int64(len(r.said))
	r.introduced()
}

// warnEvery limits how often a loop logs warnings that any client can cause.
const warnEvery = time.Second

// notIntroduced refuses a connection that does not begin with the required
// PROXY header.
func (r *relay) notIntroduced(err error) {
	r.l.Unintroduced.Add(1)
	if w, now := r.crew, r.crew.loop.Now(); w.warned == 0 || now-w.warned >= warnEvery {
		w.warned = now
		w.log.Warn("a connection without a PROXY protocol header came from a source in accept_proxy", "listener", r.l.Name, "source", r.client.conn.Peer(), "reason", err.Error())
	}
	r.cut(badIntroduction)
}

// errNoHeader means that no header came in time, or that the client closed the
// connection before.
const errNoHeader proxyproto.Error = "no PROXY protocol header"

// introduced continues after the client's address is known.
func (r *relay) introduced() {
	r.l.Clients.Note(r.crew.number, r.l.Frontend().Owner, r.source.Addr(), r.crew.loop.Now(), tally.Load{Connections: 1})
	if f := r.frontend.Sources; r.l.Denied.Has(r.source.Addr()) || r.frontend.Bypasses(r.client.conn.Peer().Addr()) || f != nil && !f.Admits(r.source.Addr()) {
		r.l.Refused.Add(1)
		r.cut(notAllowed)
		return
	}
	if r.port != nil && !r.admitAtPort() {
		return
	}
	if c := r.frontend.Clients; c != nil {
		place, ok := c.Acquire(r.source.Addr())
		if !ok {
			r.cut(clientConnections)
			return
		}
		r.place, r.placed = place, true
		if ok, _ := c.Allow(c.AddressKey(r.source.Addr()), r.crew.loop.Now()); !ok {
			r.cut(clientRate)
			return
		}
	}
	r.takeTurn()
}

// accepted continues after all limits of the listener have let the client through.
func (r *relay) accepted() {
	if r.front != nil {
		r.shake()
		return
	}
	// A client that needs neither TLS nor a name may be waiting for its server to speak.
	if s := &r.frontend.Stream; s.Names == nil || s.WithoutTLS && s.RoutesByAddress(r.source.Addr()) {
		r.begun()
		return
	}
	r.await(awaitHello)
	if len(r.said) > 0 {
		r.readHello()
	}
}

// begun continues when what comes next from the client is for the server.
func (r *relay) begun() {
	if r.routed() {
		return
	}
	first := r.frontend.Stream.First
	if first == nil {
		r.found(r.frontend.Pool)
		return
	}
	r.phase = awaitFirst
	r.crew.loop.Arm(&r.timer, first.Wait)
	r.readFirst(false)
}

// readFirst chooses the pool by what the client has sent, if that is enough. last ends the wait for more.
func (r *relay) readFirst(last bool) {
	if p, sure := r.frontend.Stream.First.Find(r.protocol, r.said, last); sure {
		r.found(cmp.Or(p, r.frontend.Pool))
	}
}

// unrecognized is the TLS alert for a client that asks for a server name
// without a pool: fatal, unrecognized_name (RFC 6066 section 3; record and
// alert as in RFC 8446 sections 5.1 and 6).
var unrecognized = []byte{21, 3, 3, 0, 2, 2, 112}

// readHello reads the server name from the ClientHello.
func (r *relay) readHello() {
	name, state := sni.Parse(r.said)
	switch state {
	case sni.More:
		return
	case sni.NotTLS:
		r.withoutHello()
		return
	}
	if r.name = name; r.routed() {
		return
	}
	p := r.frontend.Stream.Names.Find(name)
	if p == nil {
		r.client.conn.Send(unrecognized)
		r.client.conn.Close()
		r.end(noRoute)
		return
	}
	r.found(p)
}

// withoutHello continues with a client that speaks no TLS, or has not finished its ClientHello in time.
func (r *relay) withoutHello() {
	if !r.frontend.Stream.WithoutTLS {
		r.cut(noHello)
	} else if !r.routed() {
		r.found(r.frontend.Pool)
	}
}

// routed continues with the first connection route that takes the client, and reports whether there is one.
func (r *relay) routed() bool {
	i := r.frontend.Stream.Route(r.source.Addr(), r.name)
	if i < 0 {
		return false
	}
	if p := r.frontend.Stream.Routes[i].Pool; p != nil {
		r.found(p)
	} else {
		r.l.Refused.Add(1)
		r.cut(notAllowed)
	}
	return true
}

// found continues after the pool is known. No more data is read from the client
// until a server has received what the client has already sent.
func (r *relay) found(p *pool.Pool) {
	r.client.held = true
	r.client.conn.Pause()
	if p == nil { // no rule matches, or the listener has just lost its pool
		r.cut(noRoute)
		return
	}
	r.enter(p)
}
