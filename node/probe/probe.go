// Package probe checks whether this node's data plane really works. It connects to each
// address of each listener through the loopback interface, as a client would. It asks each
// event loop for an answer, and checks whether the disk or the file descriptors are used up.
// By its results, package node closes gates.
package probe

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// farewell is how long a cancelled probe still waits for its answer.
const farewell = 100 * time.Millisecond

// Kind is the protocol by which a listener is probed.
type Kind string

// The kinds.
const (
	Stream   Kind = "stream"   // TCP: read a word that the event loop sends
	HTTP     Kind = "http"     // an HTTP request
	HTTPS    Kind = "https"    // a TLS handshake, and an HTTP request
	Datagram Kind = "datagram" // a datagram that the event loop sends back
)

// Key names an address of a listener.
type Key struct {
	Listener string
	Address  netip.AddrPort
}

// Target is an address that is probed, with the settings for that.
type Target struct {
	Key
	Kind     Kind
	Interval time.Duration // time from one probe to the next, above 0; half of it after a failure
	Timeout  time.Duration // time limit of one probe, above 0
	Fall     int           // number of failures in a row until the address counts as failed, at least 1
	Kernel   bool          // the kernel may forward the traffic; Stream and Datagram only
	QUIC     bool          // the listener also has the UDP port
}

// ErrNotForwarded means that the kernel does not forward the traffic to an address, but
// leaves it to the node's own sockets.
var ErrNotForwarded = errors.New("the kernel does not forward it")

// ErrPending means that it is not known yet whether the kernel forwards the traffic to an
// address.
var ErrPending = errors.New("the kernel does not forward it yet")

// Forwarding asks the kernel what it would do with a client's packet to an address. It
// returns nil if a server would get the packet, or if there is no server that could. If the
// kernel does not forward the address, the error wraps ErrNotForwarded.
type Forwarding func(to netip.AddrPort, datagram bool) error

// Ports is the proxy. It recognizes a probe by its port on the loopback interface, which must
// be announced with Expect before.
type Ports interface {
	Expect(kind Kind, port uint16)
	Forget(kind Kind, port uint16)
}

// Answers are the proxy's answers to probes.
type Answers struct {
	Word   string // the answer to Stream
	Status int    // the answer to HTTP and HTTPS
}

// prober probes one target, with one probe at a time.
type prober struct {
	target  Target
	ports   Ports
	answers Answers
	forward Forwarding
	tls     *tls.Config
	request []byte

	unanswered time.Time // The first probe since the last right answer began at this time. Only the self-check uses it.
}

func newProber(t Target, ports Ports, answers Answers, forward Forwarding) *prober {
	a := &prober{target: t, ports: ports, answers: answers, forward: forward}
	a.request = []byte("GET / HTTP/1.1\r\nHost: probe.pharos.invalid\r\nConnection: close\r\n\r\n")
	if t.Kind == HTTPS {
		a.tls = &tls.Config{
			// The probe checks whether the event loops work, not whose certificate they have.
			// So it sends no server name, and accepts any certificate.
			InsecureSkipVerify: true,
			ClientSessionCache: tls.NewLRUClientSessionCache(1),
			NextProtos:         []string{"http/1.1"},
			// This is the cheapest key exchange. The connection does not leave this machine,
			// so nobody can record it.
			CurvePreferences: []tls.CurveID{tls.X25519},
		}
	}
	return a
}

// Once returns a function that probes a target once. The probe may take as long as its
// context allows, but at most a minute.
func Once(t Target, ports Ports, answers Answers) func(context.Context) error {
	a := newProber(t, ports, answers, nil)
	return func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		return a.ask(ctx)
	}
}

// ask probes the target once. ctx must have a deadline.
func (a *prober) ask(ctx context.Context) error {
	if !a.target.Kernel || a.forward == nil {
		return a.askProxy(ctx)
	}
	left := a.forward(a.target.Address, a.target.Kind == Datagram)
	pending := errors.Is(left, ErrPending)
	if !errors.Is(left, ErrNotForwarded) && !pending {
		return left
	}
	if err := a.askProxy(ctx); err != nil {
		return fmt.Errorf("%w, and the proxy does not serve it: %w", left, err)
	}
	return nil
}

func (a *prober) askProxy(ctx context.Context) error {
	var port uint16
	dialer := net.Dialer{KeepAlive: -1, Control: func(_, _ string, raw syscall.RawConn) error {
		var failed error
		err := raw.Control(func(fd uintptr) { port, failed = a.bind(int(fd)) })
		return errors.Join(err, failed)
	}}
	network := "tcp"
	if a.target.Kind == Datagram {
		network = "udp"
	}
	defer func() {
		if port != 0 {
			a.ports.Forget(a.target.Kind, port)
		}
	}()
	// A connection that the kernel has not accepted is in no queue, so the probe need not
	// wait for it longer than its timeout. That also helps with a VIP that was just added, if
	// the first packet came before the VIP's route.
	dialing, give := context.WithTimeout(ctx, a.target.Timeout)
	defer give()
	c, err := dialer.DialContext(dialing, network, a.target.Address.String())
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	if t, ok := c.(*net.TCPConn); ok {
		// Close by a reset. Otherwise each probe, up to ten a second, would leave a socket in
		// TIME-WAIT.
		_ = t.SetLinger(0)
	}
	// When the probe is cancelled, it ends soon, without waiting for its deadline. An event
	// loop that works has answered by then. So its queue has no probe left that a following
	// process could take for a client.
	unhook := context.AfterFunc(ctx, func() { _ = c.SetDeadline(time.Now().Add(farewell)) })
	defer unhook()
	deadline, _ := ctx.Deadline()
	if err := c.SetDeadline(deadline); err != nil {
		return err
	}
	switch a.target.Kind {
	case Datagram:
		return a.echo(c)
	case HTTP:
		return a.exchange(c)
	case HTTPS:
		secured := tls.Client(c, a.tls)
		if err := secured.HandshakeContext(ctx); err != nil {
			return err
		}
		return a.exchange(secured)
	}
	return expect(c, a.answers.Word)
}

// bind binds the socket to a port of the loopback interface, and announces the port to the
// proxy before the first packet.
func (a *prober) bind(fd int) (uint16, error) {
	var sa unix.Sockaddr = &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}
	if a.target.Address.Addr().Is6() {
		sa = &unix.SockaddrInet6{Addr: netip.IPv6Loopback().As16()}
	}
	if err := unix.Bind(fd, sa); err != nil {
		return 0, os.NewSyscallError("bind", err)
	}
	bound, err := unix.Getsockname(fd)
	if err != nil {
		return 0, os.NewSyscallError("getsockname", err)
	}
	var port int
	switch b := bound.(type) {
	case *unix.SockaddrInet4:
		port = b.Port
	case *unix.SockaddrInet6:
		port = b.Port
	}
	a.ports.Expect(a.target.Kind, uint16(port))
	return uint16(port), nil
}

// exchange sends the request, and checks only the status line of the answer.
func (a *prober) exchange(c io.ReadWriter) error {
	if _, err := c.Write(a.request); err != nil {
		return err
	}
	return expect(c, "HTTP/1.1 "+strconv.Itoa(a.answers.Status)+" ")
}

// expect reads the answer, and returns an error if it is not word.
func expect(c io.Reader, word string) error {
	got := make([]byte, len(word))
	if n, err := io.ReadFull(c, got); err != nil {
		if n > 0 && !strings.HasPrefix(word, string(got[:n])) {
			return wrongAnswer(got[:n])
		}
		return err
	}
	if string(got) != word {
		return wrongAnswer(got)
	}
	return nil
}

// echo sends a datagram, and checks that the same comes back.
func (a *prober) echo(c net.Conn) error {
	sent := []byte(a.answers.Word)
	if _, err := c.Write(sent); err != nil {
		return err
	}
	got := make([]byte, len(sent)+1)
	n, err := c.Read(got)
	if err == nil && string(got[:n]) != string(sent) {
		return wrongAnswer(got[:n])
	}
	return err
}
