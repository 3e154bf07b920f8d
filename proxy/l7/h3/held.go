package h3

import "github.com/quic-go/quic-go"

// QUIC returns the underlying connection, for the memory budget.
func (c *Conn) QUIC() *quic.Conn { return c.quic }
