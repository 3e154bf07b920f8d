package admit

import (
	"crypto/tls"
	"runtime"
	"slices"
)

var protocols = []string{"h3"}

// adaptedTLS is a listener's TLS configuration, with its copy for HTTP/3.
type adaptedTLS struct{ from, to *tls.Config }

// tlsFor returns the listener's TLS configuration for a client, or nil if that is refused.
func (d *door) tlsFor(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	d.awaitTurn()
	l := clientOf(hello.Context()).listener
	at := l.Frontend()
	foreign := at.Takers != nil && !at.Gives(hello.ServerName, l.Name)
	// An ACME challenge has another protocol, and its configuration asks for no client certificate.
	if !slices.Contains(hello.SupportedProtos, protocols[0]) || foreign {
		return nil, nil
	}
	from, err := at.TLS.GetConfigForClient(hello)
	if err != nil || from.GetCertificate == nil { // Strict SNI refuses the name.
		return nil, err
	}
	a := d.adapted.Load()
	if a == nil || a.from != from { // It changes only with the certificates, the ticket keys or the listener.
		a = &adaptedTLS{from, from.Clone()}
		a.to.NextProtos = protocols
		d.adapted.Store(a)
	}
	return a.to, nil
}

// awaitTurn is called before a handshake's cryptography, which takes up to a few milliseconds on a goroutine of its own.
// Thousands of those in the runtime's queues would delay event loops, heartbeats and BFD by seconds. So they wait here,
// and only a few at a time stand in line behind the other goroutines.
func (a *Admission) awaitTurn() {
	a.turns <- struct{}{}
	runtime.Gosched()
	<-a.turns
}
