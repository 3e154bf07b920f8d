package l4

import (
	"sync"

	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/observe/census"
)

// Connections lists the connections of clients. It must not be called on a loop.
func (f *Forwarder) Connections(q census.Query, mark census.Mark) census.Result {
	lists := map[loop.Loop]*[]*relay{}
	for l, w := range f.crews {
		lists[l] = &w.relays
	}
	return census.Walk(q, mark, lists, countRelay)
}

func countRelay(c *census.Census, r *relay) {
	if !c.First(&r.counted) {
		return
	}
	one := census.Connection{
		Client: r.source, Protocol: "tcp", TLS: r.front != nil, State: census.Open, Age: r.crew.loop.Now() - r.start,
		Owner: r.frontend.Owner, Listener: r.l.Name, BytesIn: r.client.bytes, BytesOut: r.server.bytes,
	}
	switch {
	case r.phase < waiting:
		one.State = census.Opening
	case r.phase == waiting:
		one.State = census.Queued
	case r.phase == connecting:
		one.State = census.Connecting
	case r.client.eof || r.server.eof:
		one.State = census.Closing
	}
	if r.frontend.Stream.Names != nil {
		one.Protocol = "tls"
	}
	if r.pool != nil {
		one.Pool = r.pool.Name()
	}
	if r.pick.server != nil {
		one.Server = r.pick.server.Name
	}
	c.Add(&one)
}

// flowsAtOnce is how many flows of a lane are visited before its loop continues with datagrams.
const flowsAtOnce = 1024

// Connections lists the flows.
func (d *Datagrams) Connections(q census.Query, mark census.Mark) (r census.Result) {
	var mu sync.Mutex // Several loops visit at the same time.
	c := census.New(q, mark)
	for from, left := 0, 1; left > 0; from += flowsAtOnce {
		left, _ = d.visit(func(p *packets) (left, _ int) {
			mu.Lock()
			defer mu.Unlock()
			rest := p.slots[min(from, len(p.slots)):]
			for _, f := range rest[:min(flowsAtOnce, len(rest))] {
				if f != nil && c.First(&f.counted) {
					c.Add(&census.Connection{
						Client: f.client, Protocol: "udp", State: census.Open, Age: p.now.Sub(f.began), BytesIn: f.bytesIn, BytesOut: f.bytesOut,
						Owner: f.frontend.Owner, Listener: f.l.Name, Pool: f.pool.Name(), Server: f.serverName,
					})
				}
			}
			return max(len(rest)-flowsAtOnce, 0), 0
		})
	}
	c.AddTo(&r)
	return r
}
