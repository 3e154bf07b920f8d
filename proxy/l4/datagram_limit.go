package l4

import "github.com/pharos-lb/pharos/proxy/frontend"

// This file ends UDP flows after a number of datagrams: see frontend.Datagrams.

// counted detaches f once it has all its requests, and ends it once it has all responses. It returns false if f has ended.
func (p *packets) counted(f *flow) bool {
	want := f.frontend.Stream.Datagrams
	if f.requests < want.Requests {
		return true
	}
	if want.Requests > 0 {
		p.detach(f)
	}
	if want.Responses == nil || f.responses < *want.Responses*f.requests {
		return true
	}
	p.rest(f)
	p.end(f, noReason)
	return false
}

// detach makes the client's next datagram begin a new flow. The server's answers to f still reach the client.
func (p *packets) detach(f *flow) {
	if p.table[f.key] == f {
		delete(p.table, f.key)
	}
}

// sameCounts reports whether a and b end a flow after the same numbers of datagrams.
func sameCounts(a, b frontend.Datagrams) bool {
	if a.Responses == nil || b.Responses == nil {
		return a == b
	}
	return a.Requests == b.Requests && *a.Responses == *b.Responses
}
