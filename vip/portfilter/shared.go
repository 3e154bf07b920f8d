package portfilter

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// A listener can share its port with a program that listens on all addresses. Its socket is then bound to a stand-in port, and an
// eBPF program selects it. That program ends with the process, so the table refuses the packets for which the kernel finds the other
// program's socket. The table also gives the replies of a UDP socket the shared port, before connection tracking sees them.

// beforeConntrack is a priority before that of the raw table (-300).
const beforeConntrack = -310

// addSharedSets fills the sets for the shared ports of a family.
func (f *family) addSharedSets(c *nftables.Conn, shared map[Port]uint16) error {
	var guarded, translated []nftables.SetElement
	for p, standIn := range shared {
		if !f.has(p.Address) {
			continue
		}
		guarded = append(guarded, nftables.SetElement{Key: p.key()})
		if p.Protocol == UDP {
			from := Port{p.Address, UDP, standIn}
			translated = append(translated, nftables.SetElement{Key: from.key(), Val: binary.BigEndian.AppendUint16(nil, p.Number)})
		}
	}
	var faults []error
	for set, elements := range map[*nftables.Set][]nftables.SetElement{f.shared: guarded, f.standIns: translated} {
		faults = append(faults, c.AddSet(set, nil))
		c.FlushSet(set)
		for some := range slices.Chunk(elements, mostElements) {
			faults = append(faults, c.SetAddElements(set, some))
		}
	}
	return errors.Join(faults...)
}

// findsWildcard matches the packets for a socket that is bound to all addresses.
func findsWildcard() clause {
	return clause{&expr.Socket{Key: expr.SocketKeyWildcard, Register: first}, &expr.Cmp{Op: expr.CmpOpEq, Register: first, Data: []byte{1}}}
}

// addTranslation adds the rules that replace stand-in ports.
func addTranslation(c *nftables.Conn, t *nftables.Table, all []*family) {
	const checksum = 6 // in the UDP header
	chain := c.AddChain(&nftables.Chain{
		Table: t, Name: "stand_ins", Type: nftables.ChainTypeFilter,
		Hooknum: nftables.ChainHookOutput, Priority: nftables.ChainPriorityRef(beforeConntrack),
	})
	addRule(c, chain, meta(expr.MetaKeyL4PROTO, expr.CmpOpNeq, unix.IPPROTO_UDP), accept)
	for _, f := range all {
		source := header(expr.PayloadBaseNetworkHeader, f.source, f.size)
		addRule(c, chain, meta(expr.MetaKeyNFPROTO, expr.CmpOpEq, f.number), key(source, protocol, sourcePort), clause{
			&expr.Lookup{SourceRegister: first, DestRegister: first, IsDestRegSet: true, SetName: f.standIns.Name, SetID: f.standIns.ID},
			&expr.Payload{
				OperationType: expr.PayloadWrite, SourceRegister: first, Base: expr.PayloadBaseTransportHeader, Len: 2,
				CsumType: expr.CsumTypeInet, CsumOffset: checksum,
			},
		})
	}
}
