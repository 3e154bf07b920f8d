package xdptest

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
	"unsafe"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

// NeedRoot skips a test if the process lacks the required privileges, unless the test must run.
func NeedRoot(t testing.TB) {
	t.Helper()
	if os.Geteuid() != 0 {
		if os.Getenv("PHAROS_REQUIRE_ROOT") == "1" {
			t.Fatal("needs root, and PHAROS_REQUIRE_ROOT=1 says that it must run")
		}
		t.Skip("needs root")
	}
}

// Idle returns a program for the ingress that does nothing. It processes the same packets as
// the measured program. The time that the kernel reports for it is the cost of measuring: 36 ns
// on an idle machine, and more under load.
func Idle(b testing.TB) *ebpf.Program {
	b.Helper()
	const pass = -1 // TC_ACT_UNSPEC
	idle, err := ebpf.NewProgram(&ebpf.ProgramSpec{
		Type: ebpf.SchedCLS, License: "GPL", Instructions: asm.Instructions{asm.Mov.Imm(asm.R0, pass), asm.Return()},
	})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = idle.Close() })
	return idle
}

// Net is a set of network namespaces for a test.
type Net struct {
	T      testing.TB
	prefix string
	spaces map[string]netns.NsHandle
}

// NewNet makes a Net with these namespaces, which are removed at the end of the test.
func NewNet(t testing.TB, names ...string) *Net {
	t.Helper()
	NeedRoot(t)
	n := &Net{T: t, prefix: fmt.Sprintf("xdp%d-", os.Getpid()), spaces: map[string]netns.NsHandle{}}
	for _, name := range names {
		n.Command("ip", "netns", "add", n.Path(name))
		t.Cleanup(func() { _ = exec.Command("ip", "netns", "del", n.Path(name)).Run() })
		h, err := netns.GetFromName(n.Path(name))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = h.Close() })
		n.spaces[name] = h
		n.In(name, func() {
			n.Command("ip", "link", "set", "lo", "up")
			n.withoutDAD()
		})
	}
	return n
}

// withoutDAD turns duplicate address detection off in the thread's namespace. It takes up to
// two seconds, in which a router cannot ask for its neighbors, since its link-local address is
// tentative. After three seconds without an answer, the router refuses the waiting packets.
func (n *Net) withoutDAD() {
	n.T.Helper()
	for _, devices := range []string{"all", "default"} {
		if err := os.WriteFile("/proc/sys/net/ipv6/conf/"+devices+"/accept_dad", []byte("0"), 0); err != nil {
			n.T.Fatal(err)
		}
	}
}

// Await waits until pending returns nil. It is for states of the kernel of which a test is not
// notified. The error says what is still missing.
func (n *Net) Await(pending func() error) {
	n.T.Helper()
	ticker := time.NewTicker(10 * time.Millisecond)
	defer ticker.Stop()
	for deadline := time.Now().Add(Patience); ; <-ticker.C {
		err := pending()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			n.T.Fatalf("after %v: %v", Patience, err)
		}
	}
}

// AwaitLinks waits until all devices carry packets. The kernel may notice a carrier a second
// late or more, and drops what is sent until then. It gives a device its link-local address
// only after that.
func (n *Net) AwaitLinks() {
	n.T.Helper()
	for name := range n.spaces {
		n.In(name, func() { n.Await(linksPending) })
	}
}

// linksPending returns an error if a device in the thread's namespace carries no packets yet.
func linksPending() error {
	links, err := netlink.LinkList()
	if err != nil {
		return err
	}
	for _, link := range links {
		if link.Type() != "veth" && link.Type() != "bridge" {
			continue
		}
		addresses, err := netlink.AddrList(link, netlink.FAMILY_V6)
		if err != nil {
			return err
		}
		usable := func(a netlink.Addr) bool { return a.IP.IsLinkLocalUnicast() && a.Flags&unix.IFA_F_TENTATIVE == 0 }
		if about := link.Attrs(); about.OperState != netlink.OperUp || !slices.ContainsFunc(addresses, usable) {
			return fmt.Errorf("%s is not ready: its state is %s, and it has the addresses %v", about.Name, about.OperState, addresses)
		}
	}
	return nil
}

// Path returns the name of the namespace for ip netns.
func (n *Net) Path(name string) string { return n.prefix + name }

// Enter moves the calling goroutine's thread into a namespace permanently. The thread ends with
// the goroutine.
func (n *Net) Enter(name string) error {
	runtime.LockOSThread()
	return netns.Set(n.spaces[name])
}

// In calls do in a namespace.
func (n *Net) In(name string, do func()) {
	n.T.Helper()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	own, err := netns.Get()
	if err != nil {
		n.T.Fatal(err)
	}
	defer func() { _ = own.Close() }()
	if err := netns.Set(n.spaces[name]); err != nil {
		n.T.Fatal(err)
	}
	defer func() {
		if err := netns.Set(own); err != nil {
			panic(err) // the thread is lost
		}
	}()
	do()
}

// Command runs a command that must not fail.
func (n *Net) Command(argv ...string) {
	n.T.Helper()
	if out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput(); err != nil {
		n.T.Fatalf("%s: %v: %s", strings.Join(argv, " "), err, out)
	}
}

// Wire makes a veth behave like a real cable: its packets have complete checksums, and it
// accepts frames that its peer sends by XDP.
func (n *Net) Wire(device string) {
	n.T.Helper()
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		n.T.Fatal(err)
	}
	defer func() { _ = unix.Close(fd) }()
	for _, v := range []struct{ command, data uint32 }{{unix.ETHTOOL_STXCSUM, 0}, {unix.ETHTOOL_SGRO, 1}} {
		request := struct {
			name [unix.IFNAMSIZ]byte
			data unsafe.Pointer
			pad  [16]byte
		}{data: unsafe.Pointer(&v)}
		copy(request.name[:], device)
		if _, _, err := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), unix.SIOCETHTOOL, uintptr(unsafe.Pointer(&request))); err != 0 {
			n.T.Fatalf("%s: ethtool command %#x: %v", device, v.command, err)
		}
	}
}
