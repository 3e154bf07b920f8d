//test:external
package share

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/proxy/listener"
	"github.com/pharos-lb/pharos/proxy/xdp/xdptest"
)

// enterMachine gives the test's thread a network namespace of its own.
func enterMachine(t *testing.T) {
	t.Helper()
	xdptest.NeedRoot(t)
	runtime.LockOSThread() // The thread ends with the test.
	if err := syscall.Unshare(syscall.CLONE_NEWNET); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("sh", "-ec", "ip link set lo up; ip address add 2001:db8::1 dev lo nodad").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// program is a socket that greets each client with its name.
type program struct{ close func() }

func (a Address) network() string {
	if a.UDP {
		return "udp"
	}
	return "tcp"
}

func greet(name string, stream net.Listener, datagrams net.PacketConn) program {
	done := make(chan struct{})
	go func() {
		defer close(done)
		for stream != nil {
			c, err := stream.Accept()
			if err != nil {
				return
			}
			_, _ = c.Write([]byte(name))
			_ = c.Close()
		}
		for b := make([]byte, 1); ; {
			_, from, err := datagrams.ReadFrom(b)
			if err != nil {
				return
			}
			_, _ = datagrams.WriteTo([]byte(name), from)
		}
	}()
	return program{func() {
		if stream != nil {
			_ = stream.Close()
		} else {
			_ = datagrams.Close()
		}
		<-done
	}}
}

func other(a Address) program {
	if a.UDP {
		return greet("other", nil, must(net.ListenPacket("udp", a.String())))
	}
	return greet("other", must(net.Listen("tcp", a.String())), nil)
}

// serve takes over the socket.
func serve(a Address, s *listener.Socket) program {
	file := os.NewFile(uintptr(must(s.Dup())), "")
	defer func() { _, _ = file.Close(), s.Close() }()
	if a.UDP {
		return greet("pharos", nil, must(net.FilePacketConn(file)))
	}
	return greet("pharos", must(net.FileListener(file)), nil)
}

// ask returns who answers. Without the port filter, datagrams come back from the stand-in port.
func ask(a Address) string {
	b, deadline := make([]byte, 16), time.Now().Add(20*time.Second)
	if a.UDP {
		c := must(net.ListenUDP("udp", nil))
		defer func() { _ = c.Close() }()
		_ = c.SetDeadline(deadline)
		must(c.WriteToUDPAddrPort([]byte{0}, a.AddrPort))
		return string(b[:must(c.Read(b))])
	}
	c, err := net.Dial("tcp", a.String())
	if err != nil {
		return "nobody"
	}
	defer func() { _ = c.Close() }()
	_ = c.SetDeadline(deadline)
	return string(b[:must(c.Read(b))])
}

func TestAListenerBesideAProgramOnAllAddresses(t *testing.T) {
	for _, udp := range []bool{false, true} {
		for vip, own := range map[string]string{"127.0.0.9": "127.0.0.1", "2001:db8::1": "::1"} {
			at := func(ip string) Address { return Address{udp, netip.AddrPortFrom(netip.MustParseAddr(ip), 53)} }
			t.Run(at(vip).network()+" "+vip, func(t *testing.T) {
				enterMachine(t)
				expect := func(when, atVIP string) {
					t.Helper()
					if got := []string{ask(at(vip)), ask(at(own))}; !slices.Equal(got, []string{atVIP, "other"}) {
						t.Errorf("%s: the VIP and the machine's address reach %q", when, got)
					}
				}
				var known []Port
				ports := New(nil, func(all []Port) { known = all })
				machine := other(at("::"))
				ports.Hold(true)
				if _, err := ports.Bind(at(vip)); !errors.Is(err, syscall.EADDRINUSE) {
					t.Fatalf("while the ports are held: %v", err)
				}
				ports.Hold(false)
				pharos := serve(at(vip), must(ports.Bind(at(vip))))
				expect("at first", "pharos")
				machine.close()
				machine = other(at("::"))
				expect("after the other program's restart", "pharos")
				if pharos.close(); !udp {
					expect("during a drain", "nobody")
				}
				ports.Release(func(Address) bool { return false })
				expect("after the release", "other")
				if left := ports.StandIns(); len(left) > 0 || ports.lookup != nil {
					t.Errorf("the program is still attached, for %v", left)
				}
				machine.close()

				ports = New(known, nil)
				defer ports.Close()
				defer serve(at(vip), must(ports.Bind(at(vip)))).close()
				defer other(at("::")).close()
				ports.Release(func(Address) bool { return false })
				expect("with the other order, and a socket that outlasts its listener", "pharos")
			})
		}
	}
}

func TestSSHDCanAlwaysStartLater(t *testing.T) {
	enterMachine(t)
	ports, vip := New(nil, nil), Address{AddrPort: netip.MustParseAddrPort("127.0.0.9:22")}
	defer ports.Close()
	defer serve(vip, must(ports.Bind(vip))).close()
	defer other(Address{AddrPort: netip.MustParseAddrPort("0.0.0.0:22")}).close()
	if got := ask(vip); got != "pharos" {
		t.Errorf("the VIP reaches %s", got)
	}
}

func TestAProgramAtTheAddressItselfIsAConflict(t *testing.T) {
	enterMachine(t)
	for _, udp := range []bool{false, true} {
		for _, text := range []string{"127.0.0.9:22", "127.0.0.9:80", "[::1]:22"} {
			a := Address{udp, netip.MustParseAddrPort(text)}
			squatter := other(a)
			if _, err := New(nil, nil).Bind(a); !errors.Is(err, syscall.EADDRINUSE) {
				t.Errorf("%s %s: got %v", a.network(), text, err)
			}
			squatter.close()
		}
	}
}
