package l4

import (
	"time"

	"github.com/pharos-lb/pharos/proxy/observe/accesslog"
)

// flushLogEvery is the maximum time before a line is passed to the access log.
const flushLogEvery = 500 * time.Millisecond

// record writes the connection to the access log. The byte counts are what each
// side has sent, without PROXY headers. The last bytes may not have reached the
// other side.
func (r *relay) record(why reason) {
	w := r.crew
	if w.accessed == nil || !r.frontend.Stream.Log {
		return
	}
	line := accesslog.Record{
		At: time.Now(), Listener: r.l.Name, Client: r.source, Proxied: r.proxied, Protocol: "tcp",
		Server: r.serverName, Tries: r.pick.tried, BytesIn: r.client.bytes, BytesOut: r.server.bytes,
		Wait: r.waited, Connect: r.connected, Total: w.loop.Now() - r.start, Why: why.String(),
		Format: r.frontend.Stream.LogFormat, Owner: r.frontend.Owner, Failed: why.isError(),
	}
	if r.frontend.Stream.Names != nil {
		line.Protocol = "tls"
	}
	line.Secure, line.Host = r.front != nil, []byte(r.name)
	if r.pool != nil {
		line.Pool = r.pool.Name()
	}
	w.accessed.Add(&line)
	if !w.logTimer.Armed() {
		w.loop.Arm(&w.logTimer, flushLogEvery)
	}
}

// flush passes the remaining lines to the access log.
func (w *crew) flush() {
	if w.accessed != nil {
		w.loop.Disarm(&w.logTimer)
		w.accessed.Flush()
	}
}
