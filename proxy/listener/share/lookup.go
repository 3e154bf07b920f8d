package share

import (
	"errors"
	"fmt"
	"os"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/cilium/ebpf/link"
	"golang.org/x/sys/unix"
)

// mostShared limits the shared addresses of a node.
const mostShared = 1 << 14

// lookup is a program of the type BPF_PROG_TYPE_SK_LOOKUP with its maps. The kernel runs it whenever it looks for a listening or an
// unconnected socket, also for steering's and nftables' lookups, but not for packets of established connections.
type lookup struct {
	sockets *ebpf.Map // The kernel removes a socket when its last descriptor is closed.
	claims  *ebpf.Map // addresses at which no other socket may be found
	link    link.Link
}

// key has the fields protocol, local_ip4, local_ip6 and local_port of struct bpf_sk_lookup. The other family's address is zero.
type key struct {
	Protocol uint32
	IPv4     [4]byte
	IPv6     [16]byte
	Port     uint32
}

// keyOffsets has the offset in struct bpf_sk_lookup of each word of a key.
var keyOffsets = [...]int16{12, 40, 44, 48, 52, 56, 60}

const keySize = 4 * len(keyOffsets)

func keyOf(a Address) key {
	k := key{Protocol: unix.IPPROTO_TCP, Port: uint32(a.Port())}
	if a.UDP {
		k.Protocol = unix.IPPROTO_UDP
	}
	if ip := a.Addr().Unmap(); ip.Is4() {
		k.IPv4 = ip.As4()
	} else {
		k.IPv6 = ip.As16()
	}
	return k
}

func (l *lookup) instructions() asm.Instructions {
	const drop, pass, keyAt = 0, 1, -int16(keySize)
	context, socket := asm.R6, asm.R7
	find := func(m *ebpf.Map) asm.Instructions {
		return asm.Instructions{
			asm.LoadMapPtr(asm.R1, m.FD()), asm.Mov.Reg(asm.R2, asm.RFP), asm.Add.Imm(asm.R2, int32(keyAt)), asm.FnMapLookupElem.Call(),
		}
	}
	all := asm.Instructions{asm.Mov.Reg(context, asm.R1)}
	for i, offset := range keyOffsets {
		all = append(all, asm.LoadMem(asm.R2, context, offset, asm.Word), asm.StoreMem(asm.RFP, keyAt+int16(4*i), asm.R2, asm.Word))
	}
	all = append(append(all, find(l.sockets)...),
		asm.JEq.Imm(asm.R0, 0, "closed"),
		asm.Mov.Reg(socket, asm.R0),
		asm.Mov.Reg(asm.R1, context), asm.Mov.Reg(asm.R2, socket), asm.Mov.Imm(asm.R3, 0), asm.FnSkAssign.Call(),
		asm.Mov.Reg(asm.R1, socket), asm.FnSkRelease.Call(),
		asm.Ja.Label("pass"),
	)
	closed := find(l.claims)
	closed[0] = closed[0].WithSymbol("closed")
	return append(append(all, closed...),
		asm.JEq.Imm(asm.R0, 0, "pass"),
		asm.Mov.Imm(asm.R0, drop), asm.Return(),
		asm.Mov.Imm(asm.R0, pass).WithSymbol("pass"), asm.Return(),
	)
}

// newLookup attaches the program to the network namespace of the calling thread, until close or the end of the process.
func newLookup() (*lookup, error) {
	l := &lookup{}
	if err := l.attach(); err != nil {
		l.close()
		return nil, fmt.Errorf("attach the socket lookup program: %w", err)
	}
	return l, nil
}

func (l *lookup) attach() (err error) {
	spec := ebpf.MapSpec{Name: "pharos_shared", Type: ebpf.SockHash, KeySize: uint32(keySize), ValueSize: 8, MaxEntries: mostShared}
	if l.sockets, err = ebpf.NewMap(&spec); err != nil {
		return err
	}
	spec.Name, spec.Type, spec.Flags = "pharos_claims", ebpf.Hash, unix.BPF_F_NO_PREALLOC
	if l.claims, err = ebpf.NewMap(&spec); err != nil {
		return err
	}
	program, err := ebpf.NewProgram(&ebpf.ProgramSpec{
		Name: "pharos_share", Type: ebpf.SkLookup, AttachType: ebpf.AttachSkLookup, Instructions: l.instructions(),
	})
	if err != nil {
		return err
	}
	defer func() { _ = program.Close() }()
	namespace, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return err
	}
	defer func() { _ = namespace.Close() }()
	attached, err := link.AttachNetNs(int(namespace.Fd()), program)
	if err == nil {
		l.link = attached
	}
	return err
}

func (l *lookup) add(a Address, fd int) error {
	if err := l.sockets.Put(keyOf(a), uint64(fd)); err != nil {
		return fmt.Errorf("add the socket to the lookup program, which takes %d: %w", mostShared, err)
	}
	return l.claims.Put(keyOf(a), uint64(0))
}

func (l *lookup) release(a Address) { _ = l.claims.Delete(keyOf(a)) } // It may have been released before.

// has reports whether an address is claimed, or its socket is open.
func (l *lookup) has(a Address) bool {
	missing := func(m *ebpf.Map) bool { return errors.Is(m.Lookup(keyOf(a), new(uint64)), ebpf.ErrKeyNotExist) }
	return !missing(l.claims) || !missing(l.sockets)
}

func (l *lookup) close() {
	if l == nil {
		return
	}
	if l.link != nil {
		_ = l.link.Close()
	}
	_ = l.sockets.Close()
	_ = l.claims.Close()
}
