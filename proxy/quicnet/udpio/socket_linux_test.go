package udpio

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"net"
	"os"
	"slices"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/net/ipv4"
	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/loop/socket"
)

func listen(t testing.TB, ip string) (*Socket, *net.UDPAddr) {
	t.Helper()
	c, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.ParseIP(ip)})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	fd, err := socket.Descriptor(c)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fd)
	s, err := New(fd)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	_ = s.SetReadDeadline(time.Now().Add(time.Minute))
	return s, s.LocalAddr().(*net.UDPAddr)
}

// segments returns the control message of GSO.
func segments(size uint16) []byte {
	b := make([]byte, unix.CmsgSpace(2))
	h := (*unix.Cmsghdr)(unsafe.Pointer(&b[0]))
	h.Level, h.Type = unix.IPPROTO_UDP, unix.UDP_SEGMENT
	h.SetLen(unix.CmsgLen(2))
	binary.NativeEndian.PutUint16(b[unix.CmsgLen(0):], size)
	return b
}

func messages(n int) []ipv4.Message {
	ms := make([]ipv4.Message, n)
	for i := range ms {
		ms[i] = ipv4.Message{Buffers: [][]byte{make([]byte, 1452)}, OOB: make([]byte, 128)}
	}
	return ms
}

func TestCoalescedDatagramsAreReadOneByOne(t *testing.T) {
	for ip, ecn := range map[string][3]int{
		"127.0.0.1": {unix.IPPROTO_IP, unix.IP_RECVTOS, unix.IP_TOS},
		"::1":       {unix.IPPROTO_IPV6, unix.IPV6_RECVTCLASS, unix.IPV6_TCLASS},
	} {
		server, at := listen(t, ip)
		client, from := listen(t, ip)
		_ = server.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), ecn[0], ecn[1], 1) })
		train := make([]byte, 20*1200+7)
		_, _ = rand.Read(train)
		_, _, err1 := client.WriteMsgUDP(train, segments(1200), at)
		_, err2 := client.WriteTo(nil, at)
		_, err3 := client.WriteTo(train[:2000], at)
		if err := errors.Join(err1, err2, err3); err != nil {
			t.Fatal(err)
		}
		want := append(slices.Collect(slices.Chunk(train, 1200)), nil, train[:1452])
		for ms := messages(8); len(want) > 0; {
			n, err := server.ReadBatch(ms, 0)
			if err != nil {
				t.Fatalf("%s, with %d datagrams left: %v", ip, len(want), err)
			}
			for _, m := range ms[:n] {
				controls, _ := unix.ParseSocketControlMessage(m.OOB[:m.NN])
				if !bytes.Equal(m.Buffers[0][:m.N], want[0]) || m.Addr.String() != from.String() || len(controls) != 1 || int(controls[0].Header.Type) != ecn[2] {
					t.Fatalf("%s, with %d datagrams left: got %d bytes from %v with %v", ip, len(want), m.N, m.Addr, controls)
				}
				want = want[1:]
			}
		}
	}
}

// quic-go keeps a connection's address, and compares it with that of each packet.
func TestAnAddressNeverChanges(t *testing.T) {
	var all senders
	var got []*net.UDPAddr
	want := []string{"192.0.2.1:443", "198.51.100.1:443", "[2001:db8::1]:443", "[fe80::1%7]:443", "[fe80::1%8]:443"} // They share a slot.
	for _, text := range want {
		to, _ := net.ResolveUDPAddr("udp", text)
		var raw address
		raw.set(to)
		if got = append(got, all.of(&raw)); all.of(&raw) != got[len(got)-1] {
			t.Errorf("%s was allocated twice", text)
		}
	}
	if !slices.EqualFunc(got, want, func(a *net.UDPAddr, text string) bool { return a.String() == text }) {
		t.Errorf("got %v", got)
	}
}

func TestADeadlineOrCloseEndsARead(t *testing.T) {
	s, at := listen(t, "127.0.0.1")
	read := func(interrupt func() error) error {
		ended := make(chan error)
		go func() {
			_, _, err := s.ReadFrom(make([]byte, 1))
			ended <- err
		}()
		return errors.Join(interrupt(), <-ended)
	}
	if err := read(func() error { return s.SetReadDeadline(time.Now()) }); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("after the deadline: %v", err)
	}
	_ = s.SetReadDeadline(time.Time{})
	if err := read(func() error { _, err := s.WriteTo([]byte("x"), at); return err }); err != nil {
		t.Errorf("without a deadline: %v", err)
	}
	if err := read(s.Close); !errors.Is(err, net.ErrClosed) {
		t.Errorf("after Close: %v", err)
	}
	if _, err := s.WriteTo(nil, at); !errors.Is(err, net.ErrClosed) {
		t.Errorf("a write after Close: %v", err)
	}
}

// Path MTU discovery continues only after this error.
func TestTheKernelsErrorIsReturned(t *testing.T) {
	s, at := listen(t, "127.0.0.1")
	_, err := s.WriteTo(make([]byte, 1<<16), at)
	if call, ok := errors.AsType[*os.SyscallError](err); !ok || call.Err != unix.EMSGSIZE {
		t.Errorf("got %v", err)
	}
}

func BenchmarkTrain(b *testing.B) {
	s, at := listen(b, "127.0.0.1")
	train, oob, ms := make([]byte, 8*1200), segments(1200), messages(8)
	b.ReportAllocs()
	for b.Loop() {
		_, _, _ = s.WriteMsgUDP(train, oob, at)
		if n, err := s.ReadBatch(ms, 0); n != len(ms) {
			b.Fatal(n, err)
		}
	}
}
