package http2

import "encoding/binary"

// assumedStreams is the assumed limit of streams until the server's SETTINGS
// have arrived. The protocol has no default limit, and hardly any server has a
// lower one.
const assumedStreams = 100

// start queues the first frames of the connection (RFC 9113 section 3.4).
func (c *conn) start() {
	b := c.buffer()
	if !c.server {
		b = append(b, Preface...)
	}
	start := len(b)
	b = append(b, make([]byte, headerLength)...)
	b = appendSetting(b, settingWindow, uint32(c.config.StreamWindow))
	b = appendSetting(b, settingMaxList, uint32(c.config.Limits.Head))
	if c.server {
		b = appendSetting(b, settingMaxStreams, uint32(c.config.MaxStreams))
		b = appendSetting(b, settingNoPriorities, 1)
	} else {
		b = appendSetting(b, settingPush, 0)
	}
	putFrame(b[start:], len(b)-start-headerLength, frameSettings, 0, 0)
	if more := c.config.ConnWindow - defaultWindow; more > 0 {
		b = appendWindowUpdate(b, 0, more)
	}
	c.queue(b)
}

// settingsFrame processes SETTINGS (RFC 9113 section 6.5). The settings of this
// side apply at once, before the peer has acknowledged them. This is possible
// because they only allow more than the defaults, except for MaxStreams, and a
// client may repeat requests that are refused because of it.
func (c *conn) settingsFrame(f *frame, p []byte) *Error {
	if f.has(flagAck) {
		c.growth.greeted(c.now)
		c.overhead()
		return nil
	}
	if c.settled {
		c.overhead()
	}
	c.settled = true
	window := c.initialWindow
	for ; len(p) > 0; p = p[6:] {
		value := binary.BigEndian.Uint32(p[2:])
		switch setting(binary.BigEndian.Uint16(p)) {
		case settingTableSize:
			c.encoder.resize(int(value))
		case settingPush:
			if value > 1 || value == 1 && !c.server {
				return ErrSetting
			}
		case settingMaxStreams:
			c.peerStreams = int(min(value, maxStreamID))
		case settingWindow:
			if value > maxWindow {
				return ErrSettingWindow
			}
			window = int(value)
		case settingMaxFrame:
			if value < maxFrame || value > 1<<24-1 {
				return ErrSetting
			}
		}
	}
	if err := c.moveWindows(window - c.initialWindow); err != nil {
		return err
	}
	c.initialWindow = window
	c.queue(appendFrame(c.buffer(), 0, frameSettings, flagAck, 0))
	c.unread(headerLength)
	return nil
}

// moveWindows applies a change of the initial window to the open streams (RFC
// 9113 section 6.9.2). It is called once for each SETTINGS frame, even if the
// frame has several values.
func (c *conn) moveWindows(delta int) *Error {
	if delta == 0 {
		return nil
	}
	for _, s := range c.streams.open {
		if s.sendWindow+delta > maxWindow {
			return ErrSettingWindow
		}
		s.sendWindow += delta
		c.waiting.enqueue(s)
	}
	return nil
}
