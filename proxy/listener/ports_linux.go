package listener

import (
	"fmt"
	"os"
)

// LocalPorts returns the range from which the kernel picks a port for sockets that do not ask
// for a certain one.
func LocalPorts() (low, high uint16, err error) {
	const file = "/proc/sys/net/ipv4/ip_local_port_range"
	b, err := os.ReadFile(file)
	if err != nil {
		return 0, 0, err
	}
	if _, err := fmt.Sscan(string(b), &low, &high); err != nil {
		return 0, 0, fmt.Errorf("%s has %q: %w", file, b, err)
	}
	return low, high, nil
}
