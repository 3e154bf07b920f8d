package l4

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// inFlight is the number of connections that are open at the same time.
	inFlight = 32
	// size is the size of a request and of an answer in bytes.
	size = 100
	// patience is the time limit for one step of a connection.
	patience = 3 * time.Second
)

// load makes short connections. Each has a request and an answer, and the client closes it
// first. The same thread handles both ends. So the load needs little time itself, and no
// other process has to wake up except the load balancer.
type load struct {
	source   [4]byte
	target   unix.SockaddrInet4
	listener int
	clients  [inFlight]int
	servers  [inFlight]int
	buffer   [size + 1]byte
}

// listen returns the socket of a machine's servers.
func listen() (int, error) {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err == nil {
		err = errors.Join(limitWaits(fd), unix.Bind(fd, &unix.SockaddrInet4{Port: port}), unix.Listen(fd, 4096))
	}
	if err != nil {
		return 0, fmt.Errorf("listen on port %d: %w", port, err)
	}
	return fd, nil
}

func limitWaits(fd int) error {
	t := unix.NsecToTimeval(int64(patience))
	return errors.Join(unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &t), unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_SNDTIMEO, &t))
}

// run makes n connections, and returns the time per connection. It returns an error if one of
// them fails.
func (l *load) run(ctx context.Context, n int) (time.Duration, error) {
	// Block all signals. A signal would end a wait with a time limit, and Go's scheduler
	// sends some.
	var signals unix.Sigset_t
	for i := range signals.Val {
		signals.Val[i] = ^uint64(0)
	}
	if err := unix.PthreadSigmask(unix.SIG_SETMASK, &signals, nil); err != nil {
		return 0, fmt.Errorf("block signals: %w", err)
	}
	began := time.Now()
	for done := 0; done < n; done += inFlight {
		if ctx.Err() != nil {
			return 0, ctx.Err()
		}
		if err := l.together(min(inFlight, n-done)); err != nil {
			return 0, fmt.Errorf("after %d connections: %w", done, err)
		}
	}
	return time.Since(began) / time.Duration(n), nil
}

// together makes n connections at the same time, step by step.
func (l *load) together(n int) error {
	clients, servers := l.clients[:0], l.servers[:0]
	defer func() { // after an error, some may still be open
		for _, fd := range append(clients, servers...) {
			_ = unix.Close(fd)
		}
	}()
	for range n {
		fd, err := l.connect()
		if err != nil {
			return fmt.Errorf("connect: %w", err)
		}
		clients = append(clients, fd)
	}
	for _, fd := range clients {
		if _, err := unix.Write(fd, l.buffer[:size]); err != nil {
			return fmt.Errorf("send a request: %w", err)
		}
	}
	for range n {
		fd, err := l.accept()
		if err != nil {
			return err
		}
		servers = append(servers, fd)
		if _, err := unix.Write(fd, l.buffer[:size]); err != nil {
			return fmt.Errorf("send an answer: %w", err)
		}
	}
	for _, fd := range clients {
		if err := l.read(fd, size); err != nil {
			return fmt.Errorf("read an answer: %w", err)
		}
		if err := unix.Shutdown(fd, unix.SHUT_WR); err != nil {
			return fmt.Errorf("end a connection: %w", err)
		}
	}
	for len(servers) > 0 {
		fd := servers[len(servers)-1]
		if err := l.read(fd, 0); err != nil {
			return fmt.Errorf("read a request's end: %w", err)
		}
		_ = unix.Close(fd)
		servers = servers[:len(servers)-1]
	}
	for len(clients) > 0 {
		fd := clients[len(clients)-1]
		if err := l.read(fd, 0); err != nil {
			return fmt.Errorf("read an answer's end: %w", err)
		}
		_ = unix.Close(fd)
		clients = clients[:len(clients)-1]
	}
	return nil
}

func (l *load) connect() (int, error) {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return 0, err
	}
	if err = limitWaits(fd); err == nil {
		err = unix.SetsockoptInt(fd, unix.SOL_IP, unix.IP_BIND_ADDRESS_NO_PORT, 1)
	}
	if err == nil {
		err = unix.Bind(fd, &unix.SockaddrInet4{Addr: l.source})
	}
	if err == nil {
		err = unix.Connect(fd, &l.target)
	}
	if err != nil {
		_ = unix.Close(fd)
		return 0, err
	}
	return fd, nil
}

// accept accepts the next connection, and reads its request.
func (l *load) accept() (int, error) {
	for {
		fd, _, err := unix.Accept4(l.listener, unix.SOCK_CLOEXEC)
		if err != nil {
			return 0, fmt.Errorf("accept a connection: %w", err)
		}
		n, err := unix.Read(fd, l.buffer[:])
		if n == size {
			return fd, nil
		}
		_ = unix.Close(fd)
		if n > 0 || errors.Is(err, unix.EAGAIN) {
			return 0, fmt.Errorf("read a request: %d bytes of %d: %w", n, size, err)
		}
		// A connection without data is a health check of a load balancer.
	}
}

// read reads the available data, which must be n bytes. They were sent together, so they also
// arrive together.
func (l *load) read(fd, n int) error {
	got, err := unix.Read(fd, l.buffer[:])
	if err == nil && got != n {
		err = fmt.Errorf("%d bytes, want %d", got, n)
	}
	return err
}
