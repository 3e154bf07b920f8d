package loop

// leastRead is how much is read for a connection that has no space. The data must become pending there, since only that
// makes the handler pause. With the framing of HTTP and TLS, it fits into one buffer of [Spares].
const leastRead = 12 << 10

// Forwarder is an optional interface of a Handler that sends the data that it gets to another connection. The engine then
// reads only as much of a bulk transfer as that connection takes. So the rest waits in the kernel, and a client that
// stops reading holds little memory of the process.
type Forwarder interface {
	// Outlet returns that connection, or nil.
	Outlet() Conn
}

// OutletOf calls Outlet of h, if it has that method.
func OutletOf(h Handler) Conn {
	if f, ok := h.(Forwarder); ok {
		return f.Outlet()
	}
	return nil
}

// Spacer is an optional interface of an accepted Conn.
type Spacer interface {
	// Space estimates how many bytes Send takes before any become pending, up to ReadSize. It needs system calls.
	Space() int
}

// Space calls that method of c. Without it, the result is ReadSize.
func Space(c Conn) int {
	if s, ok := c.(Spacer); ok {
		return s.Space()
	}
	return ReadSize
}

// Fit returns how many of room bytes to read for h: see [Forwarder]. Small messages cost no system call.
func (f *Flow) Fit(h Handler, room int) int {
	if !f.bulk || room <= leastRead {
		return room
	}
	return min(room, max(Space(OutletOf(h)), leastRead))
}
