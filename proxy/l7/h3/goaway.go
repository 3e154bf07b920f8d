package h3

import (
	"time"

	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/wire/http3"
)

// stage is what the client was told of a graceful shutdown (RFC 9114 section 5.2).
type stage uint8

const (
	staying  stage = iota
	warned         // It must send no more requests. Those on their way are served.
	refusing       // It knows the last stream that is served.
)

const (
	// lookEvery is the time between two stages, and between two looks at a leaving connection, apart from some round trips.
	lookEvery = time.Second
	// maxSilence is how long a leaving connection waits for an acknowledgement.
	maxSilence = 10 * time.Second
	// slowestReader is the rate, in bytes a second, at which a client is trusted to read a response that has arrived.
	slowestReader = 16 << 10
)

// departure decides when a leaving connection may be closed. Most clients close it first, once they have their responses.
//
// A close discards the data that the client has not acknowledged and, in many clients, what the application has not
// read. quic-go tells neither. But it sends unacknowledged data again, so its packet counters show that.
type departure struct {
	timer loop.Timer // runs from the first GoAway on
	stage stage

	readBy time.Duration // when the slowest reader has read all responses
	limit  time.Duration // when the client has had enough time, even if it keeps the connection busy

	sent, received uint64        // the packet counters at the last look
	unheard        time.Duration // since when packets have been sent without an answer; 0: they were answered
}

// responded notes that quic-go has taken the last byte of a response. patience is the listener's exchange timeout.
func (d *departure) responded(now time.Duration, size int64, patience time.Duration) {
	d.readBy = max(d.readBy, now+lookEvery+min(time.Duration(size/slowestReader)*time.Second, patience))
	d.limit = now + lookEvery + patience
}

// delivered takes the packet counters, and reports whether nothing is gained by waiting for the responses that have ended.
func (d *departure) delivered(now time.Duration, sent, received uint64) bool {
	quiet := sent == d.sent
	if received != d.received {
		d.unheard = 0
	} else if !quiet && d.unheard == 0 {
		d.unheard = now
	}
	d.sent, d.received = sent, received
	if d.unheard != 0 { // The pauses between retransmissions double, so a quiet connection proves nothing.
		quiet = now-d.unheard >= maxSilence
	}
	return now >= d.limit || quiet && now >= d.readBy
}

// GoAway begins a graceful shutdown. The connection closes itself after its last response.
func (c *Conn) GoAway() {
	if c.ended || c.leaving.timer.Fire != nil {
		return
	}
	c.leaving.timer.Fire = c.look
	c.lookLater()
	if c.next > 0 { // A new client would give up the connection, although its first request is about to come.
		c.announce(warned)
	}
}

func (c *Conn) lookLater() {
	c.loop.Arm(&c.leaving.timer, lookEvery+min(4*c.quic.ConnectionStats().SmoothedRTT, maxSilence))
}

// look takes the next step of a shutdown.
func (c *Conn) look() {
	d, stats := &c.leaving, c.quic.ConnectionStats()
	switch delivered := d.delivered(c.loop.Now(), stats.PacketsSent, stats.PacketsReceived); {
	case d.stage < refusing:
		c.announce(d.stage + 1)
	case delivered && len(c.streams) == 0:
		c.end(http3.NoError)
		return
	}
	c.lookLater()
}

// announce sends the GOAWAY of a stage, unless the client is past it.
func (c *Conn) announce(to stage) {
	if c.ended || c.leaving.stage >= to {
		return
	}
	id := uint64(http3.MaxStreamID)
	if c.leaving.stage = to; to == refusing {
		id = uint64(c.next)
	}
	c.tell(http3.AppendGoAway(nil, id))
}
