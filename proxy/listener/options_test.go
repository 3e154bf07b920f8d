package listener

import (
	"testing"

	"golang.org/x/sys/unix"
)

// Accepted connections inherit the options of the listening socket, so that no
// call is needed for each.
func TestAcceptedConnectionsAreKeptAlive(t *testing.T) {
	fd := accepted(t)
	for name, row := range map[string]struct{ level, option, want int }{
		"SO_KEEPALIVE":     {unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1},
		"TCP_KEEPIDLE":     {unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, 60},
		"TCP_KEEPINTVL":    {unix.IPPROTO_TCP, unix.TCP_KEEPINTVL, 3},
		"TCP_NODELAY":      {unix.IPPROTO_TCP, unix.TCP_NODELAY, 1},
		"TCP_USER_TIMEOUT": {unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, 300000},
	} {
		if got, err := unix.GetsockoptInt(fd, row.level, row.option); err != nil || got != row.want {
			t.Errorf("%s = %d, %v; want %d", name, got, err, row.want)
		}
	}
}
