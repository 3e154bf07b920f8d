package firewall

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// ownPrefix starts the names of the tables of Pharos.
const ownPrefix = "pharos_"

// witness is an nftables table with chains before and after all others of the input hook. It belongs to its netlink socket
// (Linux 5.12), so "nft flush ruleset" cannot remove it and let probes through, and it ends with the process.
type witness struct {
	conn  *nftables.Conn
	table *nftables.Table
	last  *nftables.Chain
	magic uint32 // marks the probes

	arrived, passed *nftables.Set // IDs of probes
	clients         []*nftables.Set
	sets            uint32
}

// observed is what a witness has seen so far.
type observed struct {
	arrived, passed map[uint32]bool
	clients         map[Port]bool // ports at which a real client has passed
}

// register is the first of the registers, which have four bytes each.
const register = unix.NFT_REG32_00

type clause = []expr.Any

var drop = clause{&expr.Verdict{Kind: expr.VerdictDrop}}

func transport(into, offset, length uint32) expr.Any {
	return &expr.Payload{DestRegister: into, Base: expr.PayloadBaseTransportHeader, Offset: offset, Len: length}
}

func hasWord(offset, value uint32) clause {
	return clause{transport(register, offset, 4), &expr.Cmp{Register: register, Data: binary.BigEndian.AppendUint32(nil, value)}}
}

func meta(key expr.MetaKey, op expr.CmpOp, value ...byte) clause {
	return clause{&expr.Meta{Key: key, Register: register}, &expr.Cmp{Op: op, Register: register, Data: value}}
}

func isProtocol(number byte) clause { return meta(expr.MetaKeyL4PROTO, expr.CmpOpEq, number) }

func masked(load expr.Any, mask, want []byte) clause {
	return clause{
		load, &expr.Bitwise{
			SourceRegister: register, DestRegister: register, Len: uint32(len(mask)), Mask: mask,
			Xor: make([]byte, len(mask)),
		},
		&expr.Cmp{Register: register, Data: want},
	}
}

func addTo(set *nftables.Set, loads ...expr.Any) clause {
	return append(loads, &expr.Dynset{SrcRegKey: register, SetName: set.Name, SetID: set.ID, Operation: unix.NFT_DYNSET_OP_ADD})
}

func newWitness() (*witness, error) {
	conn, err := nftables.New(nftables.AsLasting())
	if err != nil {
		return nil, err
	}
	w := &witness{conn: conn, magic: rand.Uint32()}
	name := fmt.Sprintf("%sprobe_%08x", ownPrefix, rand.Uint32())
	w.table = conn.AddTable(&nftables.Table{Name: name, Family: nftables.TableFamilyINet, Flags: nftables.TableFlagOwner})
	var faults [2]error
	w.arrived, faults[0] = w.addSet("arrived", nftables.TypeMark)
	w.passed, faults[1] = w.addSet("passed", nftables.TypeMark)

	isProbe, id := hasWord(magicAt, w.magic), transport(register, idAt, 4)
	w.rule(w.chain("first", nftables.ChainHookInput, math.MinInt32), isProbe, addTo(w.arrived, id))
	w.last = w.chain("last", nftables.ChainHookInput, math.MaxInt32-1) // Connection tracking confirms its entries after it.
	w.rule(w.last, isProbe, addTo(w.passed, id))
	w.rule(w.last, isProbe, drop)
	w.rule(w.chain("forward", nftables.ChainHookForward, math.MinInt32), isProbe, drop)

	// The source of a probe may be a real machine, which must not get the firewall's reset or ICMP error.
	const acknowledgmentAt, icmpSize, ipv4Size, ipv6Size = 8, 8, 20, 40
	replies := w.chain("replies", nftables.ChainHookOutput, math.MinInt32)
	w.rule(replies, isProtocol(unix.IPPROTO_TCP), hasWord(acknowledgmentAt, w.magic+1), drop)
	w.rule(replies, isProtocol(unix.IPPROTO_ICMP), hasWord(icmpSize+ipv4Size+magicAt, w.magic), drop)
	w.rule(replies, isProtocol(unix.IPPROTO_ICMPV6), hasWord(icmpSize+ipv6Size+magicAt, w.magic), drop)
	if err := errors.Join(faults[0], faults[1], conn.Flush()); err != nil {
		w.close()
		return nil, err
	}
	return w, nil
}

func (w *witness) addSet(name string, fields ...nftables.SetDatatype) (*nftables.Set, error) {
	const mostElements = 1 << 20
	w.sets++ // Without an ID, the library takes one from an unsynchronized counter.
	set := &nftables.Set{Table: w.table, ID: w.sets, Name: name, KeyType: nftables.MustConcatSetType(fields...), Dynamic: true}
	set.Size, set.HasTimeout = mostElements, true // With timeouts, the kernel chooses a hash table that grows on demand.
	return set, w.conn.AddSet(set, nil)
}

func (w *witness) chain(name string, hook *nftables.ChainHook, priority nftables.ChainPriority) *nftables.Chain {
	return w.conn.AddChain(&nftables.Chain{Table: w.table, Name: name, Type: nftables.ChainTypeFilter, Hooknum: hook, Priority: &priority})
}

func (w *witness) rule(chain *nftables.Chain, parts ...clause) {
	w.conn.AddRule(&nftables.Rule{Table: w.table, Chain: chain, Exprs: slices.Concat(parts...)})
}

// watchClients records the ports at which new clients pass. tracks says that the firewall tracks connections, and so may still
// admit the datagrams of older flows.
func (w *witness) watchClients(tracks bool) error {
	const flagsAt, syn, ack, loopback = 13, 0x02, 0x10, 1
	opens := slices.Concat(isProtocol(unix.IPPROTO_TCP), masked(transport(register, flagsAt, 1), []byte{syn | ack}, []byte{syn}))
	begins := isProtocol(unix.IPPROTO_UDP)
	if tracks {
		established := binary.NativeEndian.AppendUint32(nil, expr.CtStateBitESTABLISHED)
		begins = append(begins, masked(&expr.Ct{Key: expr.CtKeySTATE, Register: register}, established, make([]byte, 4))...)
	}
	outside := meta(expr.MetaKeyIIF, expr.CmpOpNeq, binary.NativeEndian.AppendUint32(nil, loopback)...)
	for _, f := range []struct {
		number        byte
		address       nftables.SetDatatype
		destinationAt uint32
	}{{unix.NFPROTO_IPV4, nftables.TypeIPAddr, 16}, {unix.NFPROTO_IPV6, nftables.TypeIP6Addr, 24}} {
		set, err := w.addSet("clients_"+f.address.Name, nftables.TypeInetProto, nftables.TypeInetService, f.address)
		if err != nil {
			return err
		}
		w.clients = append(w.clients, set)
		record := addTo(set, &expr.Meta{Key: expr.MetaKeyL4PROTO, Register: register}, transport(register+1, 2, 2),
			&expr.Payload{DestRegister: register + 2, Base: expr.PayloadBaseNetworkHeader, Offset: f.destinationAt, Len: f.address.Bytes})
		for _, isNew := range []clause{opens, begins} {
			w.rule(w.last, isNew, outside, meta(expr.MetaKeyNFPROTO, expr.CmpOpEq, f.number), record)
		}
	}
	return w.conn.Flush()
}

func (w *witness) read() (observed, error) {
	seen := observed{map[uint32]bool{}, map[uint32]bool{}, map[Port]bool{}}
	var faults []error
	each := func(set *nftables.Set, note func(key []byte)) {
		elements, err := w.conn.GetSetElements(set)
		faults = append(faults, err)
		for _, e := range elements {
			note(e.Key)
		}
	}
	each(w.arrived, func(key []byte) { seen.arrived[binary.BigEndian.Uint32(key)] = true })
	each(w.passed, func(key []byte) { seen.passed[binary.BigEndian.Uint32(key)] = true })
	for _, set := range w.clients {
		each(set, func(key []byte) {
			a, _ := netip.AddrFromSlice(key[8:])
			seen.clients[Port{netip.AddrPortFrom(a, binary.BigEndian.Uint16(key[4:])), key[0] == unix.IPPROTO_UDP}] = true
		})
	}
	return seen, errors.Join(faults...)
}

func (w *witness) close() { _ = w.conn.CloseLasting() }
