package portfilter

import (
	"encoding/binary"
	"net/netip"
	"slices"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// These rules use no connection tracking, which would cost a table entry for each connection of the machine. A TCP
// connection can only begin with a SYN, so all other segments pass at the first rule. For UDP, the table remembers to whom
// other programs have sent from a VIP. Packets that the node forwards or steers leave before the input hook.
// `nft list table inet pharos_NODE` shows the rules.

// replyWithin is how long replies to a datagram pass (RFC 4787 section 4.3).
const replyWithin = 2 * time.Minute

// loopback is the index of lo in every network namespace.
const loopback = 1

// family has what differs between IPv4 and IPv6.
type family struct {
	name                      string
	number, icmp              byte
	source, destination, size uint32 // the offsets and the length of the addresses in the IP header

	vips     *nftables.Set // VIP
	ports    *nftables.Set // VIP . protocol . port
	allPorts *nftables.Set // VIP . protocol
	ignored  *nftables.Set // VIP; the kernel removes each after its timeout
	asked    *nftables.Set // VIP . UDP port . remote address; the kernel fills it
	shared   *nftables.Set // VIP . protocol . port
	standIns *nftables.Set // VIP . protocol . stand-in port : shared port
}

func families(t *nftables.Table) []*family {
	id := uint32(0) // Without an ID, the library takes one from an unsynchronized counter.
	withSets := func(f *family, address nftables.SetDatatype) *family {
		set := func(name string, fields ...nftables.SetDatatype) *nftables.Set {
			id++
			return &nftables.Set{Table: t, ID: id, Name: name + f.name, KeyType: nftables.MustConcatSetType(fields...)}
		}
		f.vips = set("vips", address)
		f.ports = set("ports", address, nftables.TypeInetProto, nftables.TypeInetService)
		f.allPorts = set("all_ports", address, nftables.TypeInetProto)
		f.ignored = set("ignored", address)
		f.ignored.HasTimeout = true
		f.asked = set("asked", address, nftables.TypeInetService, address)
		f.asked.Dynamic, f.asked.HasTimeout, f.asked.Timeout = true, true, replyWithin
		f.shared = set("shared", address, nftables.TypeInetProto, nftables.TypeInetService)
		f.standIns = set("stand_ins", address, nftables.TypeInetProto, nftables.TypeInetService)
		f.standIns.IsMap, f.standIns.DataType = true, nftables.TypeInetService
		return f
	}
	return []*family{
		withSets(&family{name: "4", number: unix.NFPROTO_IPV4, icmp: unix.IPPROTO_ICMP, source: 12, destination: 16, size: 4}, nftables.TypeIPAddr),
		withSets(&family{name: "6", number: unix.NFPROTO_IPV6, icmp: unix.IPPROTO_ICMPV6, source: 8, destination: 24, size: 16}, nftables.TypeIP6Addr),
	}
}

func (f *family) has(a netip.Addr) bool { return a.BitLen() == 8*int(f.size) }

// clause is a match or a statement of a rule.
type clause = []expr.Any

var (
	accept          = clause{&expr.Verdict{Kind: expr.VerdictAccept}}
	sourcePort      = header(expr.PayloadBaseTransportHeader, 0, 2)
	destinationPort = header(expr.PayloadBaseTransportHeader, 2, 2)
)

func goTo(chain *nftables.Chain) clause {
	return clause{&expr.Verdict{Kind: expr.VerdictGoto, Chain: chain.Name}}
}

func addRule(c *nftables.Conn, chain *nftables.Chain, parts ...clause) {
	c.AddRule(&nftables.Rule{Table: chain.Table, Chain: chain, Exprs: slices.Concat(parts...)})
}

func addRules(c *nftables.Conn, t *nftables.Table, all []*family, nat natMode, shared map[Port]uint16) {
	hook := func(name string, at *nftables.ChainHook) *nftables.Chain {
		return c.AddChain(&nftables.Chain{Table: t, Name: name, Type: nftables.ChainTypeFilter, Hooknum: at, Priority: nftables.ChainPriorityFilter})
	}
	rule := func(chain *nftables.Chain, parts ...clause) { addRule(c, chain, parts...) }
	tcp, udp := meta(expr.MetaKeyL4PROTO, expr.CmpOpEq, unix.IPPROTO_TCP), meta(expr.MetaKeyL4PROTO, expr.CmpOpEq, unix.IPPROTO_UDP)
	lo := binary.NativeEndian.AppendUint32(nil, loopback)
	input, output := hook("input", nftables.ChainHookInput), hook("output", nftables.ChainHookOutput)
	closed := c.AddChain(&nftables.Chain{Table: t, Name: "closed"})
	refuse := c.AddChain(&nftables.Chain{Table: t, Name: "refuse"})

	rule(input, tcp, opensNothing(), accept)
	rule(output, meta(expr.MetaKeyL4PROTO, expr.CmpOpNeq, unix.IPPROTO_UDP), accept)
	rule(output, meta(expr.MetaKeyOIF, expr.CmpOpEq, lo...), accept)
	for _, f := range all {
		is := meta(expr.MetaKeyNFPROTO, expr.CmpOpEq, f.number)
		source, destination := header(expr.PayloadBaseNetworkHeader, f.source, f.size), header(expr.PayloadBaseNetworkHeader, f.destination, f.size)

		ignore := slices.Concat(in(f.ignored, destination), meta(expr.MetaKeyIIF, expr.CmpOpNeq, lo...), clause{&expr.Verdict{Kind: expr.VerdictDrop}})
		rule(input, is, tcp, ignore)
		rule(input, is, udp, quicInitial(), ignore)
		if len(shared) > 0 {
			rule(input, is, in(f.shared, destination, protocol, destinationPort), findsWildcard(), goTo(refuse))
		}
		rule(input, is, in(f.ports, destination, protocol, destinationPort), accept)
		rule(input, is, in(f.vips, destination), goTo(closed))

		rule(output, is, in(f.ports, source, protocol, sourcePort), accept)
		rule(output, is, in(f.allPorts, source, protocol), accept)
		rule(output, is, in(f.vips, source), udp, key(source, sourcePort, destination),
			clause{&expr.Dynset{SrcRegKey: first, SetName: f.asked.Name, SetID: f.asked.ID, Operation: unix.NFT_DYNSET_OP_UPDATE}})

		rule(closed, is, meta(expr.MetaKeyL4PROTO, expr.CmpOpEq, f.icmp), accept) // ping, path MTU discovery, neighbor discovery
		rule(closed, is, in(f.allPorts, destination, protocol), accept)
		rule(closed, is, udp, in(f.asked, destination, destinationPort, source), accept)
	}
	rule(closed, meta(expr.MetaKeyIIF, expr.CmpOpEq, lo...), accept) // the machine itself
	rule(closed, meta(expr.MetaKeyNFPROTO, expr.CmpOpEq, unix.NFPROTO_IPV6), laterFragment(), accept)
	rule(closed, goTo(refuse))
	// Clients get the same answer as from a port on which nothing listens.
	rule(refuse, tcp, clause{&expr.Reject{Type: unix.NFT_REJECT_TCP_RST}})
	rule(refuse, clause{&expr.Reject{Type: unix.NFT_REJECT_ICMPX_UNREACH, Code: unix.NFT_REJECT_ICMPX_PORT_UNREACH}})
	for p := range shared {
		if p.Protocol == UDP {
			addTranslation(c, t, all)
			break
		}
	}
	if nat != natNone {
		addNATRules(c, t, all, closed, nat)
	}
}

// first is the first of the registers, which have four bytes each.
const first = unix.NFT_REG32_00

// field loads a value into the registers from one on, and returns its length in bytes.
type field func(register uint32) (load expr.Any, length uint32)

func header(base expr.PayloadBase, offset, length uint32) field {
	return func(register uint32) (expr.Any, uint32) {
		return &expr.Payload{DestRegister: register, Base: base, Offset: offset, Len: length}, length
	}
}

func protocol(register uint32) (expr.Any, uint32) {
	return &expr.Meta{Key: expr.MetaKeyL4PROTO, Register: register}, 1
}

// key loads the concatenation of fields.
func key(fields ...field) (loads clause) {
	register := uint32(first)
	for _, f := range fields {
		load, length := f(register)
		loads, register = append(loads, load), register+(length+3)/4
	}
	return loads
}

func in(set *nftables.Set, fields ...field) clause {
	return append(key(fields...), &expr.Lookup{SourceRegister: first, SetName: set.Name, SetID: set.ID})
}

func meta(name expr.MetaKey, op expr.CmpOp, value ...byte) clause {
	return clause{&expr.Meta{Key: name, Register: first}, &expr.Cmp{Op: op, Register: first, Data: value}}
}

// masked matches if some bits of a loaded value differ from those of another.
func masked(mask, not []byte) clause {
	return clause{
		&expr.Bitwise{SourceRegister: first, DestRegister: first, Len: uint32(len(mask)), Mask: mask, Xor: make([]byte, len(mask))},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: first, Data: not},
	}
}

// opensNothing matches the TCP segments for which a listening socket creates no connection (RFC 9293 section 3.10.7.2).
func opensNothing() clause {
	const flags, syn, ack = 13, 0x02, 0x10
	return append(key(header(expr.PayloadBaseTransportHeader, flags, 1)), masked([]byte{syn | ack}, []byte{syn})...)
}

// quicInitial matches the datagrams that open a connection of QUIC version 1 (RFC 9000 section 17.2.2).
func quicInitial() clause {
	const payload, size = 8, 5 // the header form and packet type, and the version
	return append(key(header(expr.PayloadBaseTransportHeader, payload, size)),
		&expr.Bitwise{SourceRegister: first, DestRegister: first, Len: size, Mask: []byte{0xb0, 0xff, 0xff, 0xff, 0xff}, Xor: make([]byte, size)},
		&expr.Cmp{Op: expr.CmpOpEq, Register: first, Data: []byte{0x80, 0, 0, 0, 1}})
}

// laterFragment matches the IPv6 fragments that have no ports (RFC 8200 section 4.5). They are of no use without the first
// one. The kernel reassembles IPv4 before the input hook, and IPv6 after it.
func laterFragment() clause {
	offset := &expr.Exthdr{DestRegister: first, Type: unix.IPPROTO_FRAGMENT, Offset: 2, Len: 2, Op: expr.ExthdrOpIpv6}
	return append(clause{offset}, masked([]byte{0xff, 0xf8}, []byte{0, 0})...)
}
