package l4

import "github.com/pharos-lb/pharos/proxy/listener"

// This file ends UDP flows after a number of datagrams: see site.Datagrams.

// counted applies the listener's numbers to f, after f has forwarded datagrams. It returns false if f has ended.
func (p *packets) counted(f *flow) bool {
	want := f.site.Stream.Datagrams
	if f.requests < want.Requests {
		return true
	}
	if want.Requests > 0 {
		p.detach(f)
	}
	if want.Responses == nil || f.responses < *want.Responses*f.requests {
		return true
	}
	p.end(f, noReason)
	return false
}

// detach makes the client's next datagram begin a new flow. The server's answers to f still reach the client.
func (p *packets) detach(f *flow) {
	if p.table[f.key] == f {
		delete(p.table, f.key)
	}
}

// linger lets a draining listener with counted flows begin new ones until the socket has none. While the socket is open,
// steering brings the datagrams of known clients here, since it does not know that their flows have ended.
func (p *packets) linger(l *listener.Listener) {
	p.lingering = nil
	if want := l.Site().Stream.Datagrams; l.Closing() && p.flows.Load() > 0 && (want.Requests > 0 || want.Responses != nil) {
		p.lingering = l
	}
}
