package store

import (
	"io"
	"log/slog"
	"net"
	"strings"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
)

func TestAnOrderlyRestartLogsNoErrors(t *testing.T) {
	for _, c := range []struct {
		message string
		cause   error
		want    string
	}{
		{"failed to decode incoming command", &net.OpError{Op: "read", Err: net.ErrClosed}, "INFO"},
		{"failed to decode incoming command", raft.ErrTransportShutdown, "INFO"},
		{"failed to decode incoming command", io.ErrUnexpectedEOF, "ERROR"},
		{"failed to persist vote", errDoubt, "INFO"},
		{"failed to persist vote", syscall.ENOSPC, "ERROR"},
		{"failed to take snapshot", raft.ErrNothingNewToSnapshot, "INFO"},
		{"peer has newer term, stopping replication", nil, "INFO"},
	} {
		var log strings.Builder
		newRaftLogger(slog.New(slog.NewTextHandler(&log, nil))).Error(c.message, "error", c.cause)
		if !strings.Contains(log.String(), "level="+c.want) {
			t.Errorf("the log has %q, want the level %s", log.String(), c.want)
		}
	}
}
