package l7

import (
	"os"

	"golang.org/x/sys/unix"
)

// sendOutcome says why sendfile(2) has stopped.
type sendOutcome uint8

const (
	sendDone    sendOutcome = iota // it has sent the requested bytes, or reached the end of the file
	sendFull                       // the receiver takes no more now
	sendRefused                    // it does not support this file or this receiver
)

// sendFile sends up to most bytes of a file, from an offset, to the non-blocking socket to. It then closes that
// descriptor. It may wait for the disk.
func sendFile(to int, file *os.File, offset, most int64) (sent int64, why sendOutcome) {
	defer func() { _ = unix.Close(to) }()
	raw, err := file.SyscallConn()
	if err != nil {
		return 0, sendRefused
	}
	// Within Control, the file's descriptor stays its own, even if the file is closed.
	if err := raw.Control(func(from uintptr) {
		for sent < most {
			n, err := unix.Sendfile(to, int(from), &offset, int(most-sent))
			switch {
			case err == unix.EINTR:
				continue
			case err == unix.EAGAIN:
				why = sendFull
				return
			case err != nil || n == 0:
				why = sendRefused // the caller then copies the rest, which reports the real error
				return
			}
			sent += int64(n)
		}
	}); err != nil {
		return sent, sendRefused
	}
	return sent, why
}
