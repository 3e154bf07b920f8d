package handover

import (
	"fmt"
	"net"
	"os"
	"strconv"
)

const envNotify = "NOTIFY_SOCKET"

// followed reports whether a service manager listens that can follow the node from one
// process to the next. That does not help in a container, which ends with its process 1.
func followed() bool { return os.Getenv(envNotify) != "" && os.Getpid() != 1 }

// Managed reports whether systemd has started this process, rather than a person or a script,
// whatever the unit's Type is.
func Managed() bool {
	// Since version 248, systemd sets SYSTEMD_EXEC_PID to the id of the process that it
	// starts. Its other variables may also come from the shell of a terminal that has
	// inherited them.
	return os.Getenv(envNotify) != "" || os.Getenv("SYSTEMD_EXEC_PID") == strconv.Itoa(os.Getpid()) ||
		os.Getenv("INVOCATION_ID") != "" && os.Getppid() == 1
}

// notify sends a state to the service manager by the protocol of sd_notify(3). It does
// nothing if there is no service manager that listens.
func notify(state string) error {
	path := os.Getenv(envNotify)
	if path == "" {
		return nil
	}
	// For Go, a leading @ means the abstract namespace, as it does in the protocol.
	conn, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: path, Net: "unixgram"})
	if err == nil {
		_, err = conn.Write([]byte(state))
		_ = conn.Close()
	}
	if err != nil {
		return fmt.Errorf("notify the service manager of %q (%s): %w", state, envNotify, err)
	}
	return nil
}
