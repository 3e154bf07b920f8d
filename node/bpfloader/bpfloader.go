// Package bpfloader is the privileged process that loads BPF programs for a node that is not root. Package proxy/xdp/loader
// has the protocol and the reasons.
package bpfloader

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"sync"

	"github.com/pharos-lb/pharos/proxy/xdp/deny"
	"github.com/pharos-lb/pharos/proxy/xdp/forward"
	"github.com/pharos-lb/pharos/proxy/xdp/loader"
	"github.com/pharos-lb/pharos/proxy/xdp/steer"
)

func objects() []loader.Object {
	return []loader.Object{deny.Object(), forward.Object(), steer.Object(), steer.BlindObject()}
}

// Check returns an error if this process depends on a loader that does not answer, or that has other programs.
func Check() error {
	if !loader.InUse() {
		return nil
	}
	return loader.Check(objects()...)
}

// Answer answers one request on a connection that a service manager has accepted.
func Answer(socket *os.File) error {
	conn, _ := net.FileConn(socket)
	accepted, ok := conn.(*net.UnixConn)
	if !ok {
		return errors.New("standard input is not a Unix socket: start pharos-bpf.socket, or use --listen")
	}
	return loader.Answer(accepted, objects()...)
}

// Serve creates a socket at path, and answers requests until ctx ends.
func Serve(ctx context.Context, path string, logger *slog.Logger) error {
	l, err := loader.Listen(path)
	if err != nil {
		return fmt.Errorf("create the socket: %w", err)
	}
	defer func() { _ = l.Close() }()
	defer context.AfterFunc(ctx, func() { _ = l.Close() })()
	var requests sync.WaitGroup
	defer requests.Wait()
	for {
		conn, err := l.AcceptUnix()
		if err != nil && ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}
		requests.Go(func() {
			if err := loader.Answer(conn, objects()...); err != nil {
				logger.Warn("a request for eBPF programs was not answered", "error", err)
			}
		})
	}
}
