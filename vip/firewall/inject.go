package firewall

import (
	"encoding/binary"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/vip/link"
)

// injector makes the kernel receive frames. It test-runs a program that calls bpf_clone_redirect with BPF_F_INGRESS, so nothing is
// attached to an interface, and nothing leaves the machine.
type injector struct{ program *ebpf.Program }

// cbOffset is the offset of the field cb in struct __sk_buff. It carries the index of the interface.
const cbOffset = 48

func newInjector() (*injector, error) {
	program, err := ebpf.NewProgram(&ebpf.ProgramSpec{Name: "pharos_probe", Type: ebpf.SchedCLS, Instructions: asm.Instructions{
		asm.LoadMem(asm.R2, asm.R1, cbOffset, asm.Word),
		asm.Mov.Imm(asm.R3, unix.BPF_F_INGRESS),
		asm.FnCloneRedirect.Call(),
		asm.Return(),
	}})
	return &injector{program}, err
}

// receive does not report a frame that is lost, as on an interface that is down.
func (in *injector) receive(on link.Interface, frame []byte) error {
	context := binary.NativeEndian.AppendUint32(make([]byte, cbOffset), uint32(on.Index))
	_, err := in.program.Run(&ebpf.RunOptions{Data: frame, Context: context})
	return err
}

func (in *injector) close() { _ = in.program.Close() }

// These are offsets from the start of a probe's TCP or UDP header. In a SYN they are the fields of the timestamp option.
const (
	magicAt       = 28
	idAt          = 32
	transportSize = 36
)

// frame returns a client's first packet, with valid checksums. The sequence number of a SYN is magic too. The frame has a tag
// with the VLAN ID 0, which the kernel ignores (IEEE 802.1Q), but which keeps steering from sending the probe to another node.
func frame(mac net.HardwareAddr, from netip.Addr, to Port, magic, id uint32) []byte {
	const firstDynamicPort, hops = 49152, 64
	be := binary.BigEndian
	transport := make([]byte, transportSize)
	be.PutUint16(transport, firstDynamicPort+rand.N[uint16](1<<14))
	be.PutUint16(transport[2:], to.Port())
	be.PutUint32(transport[magicAt:], magic)
	be.PutUint32(transport[idAt:], id)
	protocol, checksumAt := byte(unix.IPPROTO_UDP), 6
	if to.UDP {
		be.PutUint16(transport[4:], transportSize)
	} else {
		const syn = 0x02
		protocol, checksumAt = unix.IPPROTO_TCP, 16
		be.PutUint32(transport[4:], magic)
		copy(transport[12:], []byte{transportSize / 4 << 4, syn, 0xfa, 0xf0}) // and the window
		copy(transport[20:], []byte{2, 4, 0x05, 0xa0, 1, 1, 8, 10})           // MSS 1440, padding, timestamps
	}
	addresses := append(from.AsSlice(), to.Addr().AsSlice()...)
	be.PutUint16(transport[checksumAt:], checksum(slices.Concat(addresses, []byte{0, protocol, 0, transportSize}, transport)))

	ethertype, ip := uint16(unix.ETH_P_IPV6), append([]byte{6 << 4, 0, 0, 0, 0, transportSize, protocol, hops}, addresses...)
	if from.Is4() {
		const dontFragment = 0x40
		ethertype = unix.ETH_P_IP
		ip = append([]byte{4<<4 | 5, 0, 0, 20 + transportSize, 0, 0, dontFragment, 0, hops, protocol, 0, 0}, addresses...)
		be.PutUint16(ip[10:], checksum(ip))
	}
	sender, tag := []byte{2, 0, 0, 0, 0, 1}, be.AppendUint32(nil, unix.ETH_P_8021Q<<16)
	return slices.Concat([]byte(mac), sender, tag, be.AppendUint16(nil, ethertype), ip, transport)
}

// checksum is that of RFC 1071, for an even length. It is never 0, which UDP reserves.
func checksum(b []byte) uint16 {
	var sum uint32
	for word := range slices.Chunk(b, 2) {
		sum += uint32(binary.BigEndian.Uint16(word))
	}
	return ^uint16(sum % 0xffff)
}
