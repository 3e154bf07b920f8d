package million

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/unix"
)

// The servers are not at 127.0.0.1, since the node's probes of itself need that address's ports.
const serverHost, webServer, echoServer = "192.0.2.2", serverHost + ":8080", serverHost + ":8007"

const switching = "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n" +
	"Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n\r\n" // for the key in handshake

// poller is an epoll instance. With it, a connection needs no goroutine, which would cost gigabytes in all.
type poller struct {
	fd     int
	events [1024]unix.EpollEvent
}

func newPoller() (*poller, error) {
	fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	return &poller{fd: fd}, os.NewSyscallError("epoll_create1", err)
}

func (p *poller) add(fd int, events uint32) error {
	return os.NewSyscallError("epoll_ctl", unix.EpollCtl(p.fd, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: events, Fd: int32(fd)}))
}

// wait returns the next events, or none after a short while.
func (p *poller) wait() []unix.EpollEvent {
	n, _ := unix.EpollWait(p.fd, p.events[:], 200) // An interruption is like a timeout.
	return p.events[:max(n, 0)]
}

func (p *poller) close() { _ = unix.Close(p.fd) }

// serve starts the two servers.
func serve() (stop func(), err error) {
	if out, err := exec.Command("ip", "address", "add", serverHost+"/32", "dev", "lo").CombinedOutput(); err != nil {
		return nil, fmt.Errorf("add their address: %w: %s", err, out)
	}
	echoes, err := newPoller()
	if err != nil {
		return nil, err
	}
	config := net.ListenConfig{KeepAlive: -1}
	web, err := config.Listen(context.Background(), "tcp", webServer)
	if err != nil {
		echoes.close()
		return nil, err
	}
	plain, err := config.Listen(context.Background(), "tcp", echoServer)
	if err != nil {
		echoes.close()
		return nil, errors.Join(err, web.Close())
	}
	// If this fails, the connection closes, and its client counts that.
	adopt := func(conn net.Conn) {
		defer func() { _ = conn.Close() }()
		raw, err := conn.(syscall.Conn).SyscallConn()
		if err != nil {
			return
		}
		_ = raw.Control(func(own uintptr) {
			if fd, err := unix.FcntlInt(own, unix.F_DUPFD_CLOEXEC, 0); err == nil && echoes.add(fd, unix.EPOLLIN) != nil {
				_ = unix.Close(fd)
			}
		})
	}
	server := &http.Server{ReadHeaderTimeout: patience, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Upgrade") == "" {
			return
		}
		if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
			_, _ = io.WriteString(conn, switching)
			adopt(conn)
		}
	})}
	var stopping atomic.Bool
	var group sync.WaitGroup
	group.Go(func() { _ = server.Serve(web) })
	group.Go(func() {
		for conn, err := plain.Accept(); err == nil; conn, err = plain.Accept() {
			adopt(conn)
		}
	})
	group.Go(func() {
		for !stopping.Load() {
			for _, event := range echoes.wait() {
				echo(int(event.Fd))
			}
		}
	})
	return func() {
		stopping.Store(true)
		_, _ = server.Close(), plain.Close()
		group.Wait()
		echoes.close()
	}, nil
}

func echo(fd int) {
	var b [64]byte
	switch n, err := unix.Read(fd, b[:]); {
	case n > 0:
		_, _ = unix.Write(fd, b[:n])
	case !errors.Is(err, unix.EAGAIN):
		_ = unix.Close(fd)
	}
}
