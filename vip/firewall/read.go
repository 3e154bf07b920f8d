package firewall

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/xt"
	"golang.org/x/sys/unix"
)

// filtersInput reports whether a chain of another program is at a hook that the packets of clients pass.
func filtersInput(c *nftables.Chain) bool {
	const inetIngress = 5
	return c.Hooknum != nil && c.Type == nftables.ChainTypeFilter && !strings.HasPrefix(c.Table.Name, ownPrefix) &&
		(*c.Hooknum == unix.NF_INET_PRE_ROUTING || *c.Hooknum == unix.NF_INET_LOCAL_IN || *c.Hooknum == inetIngress)
}

// Present reports whether the machine may have a firewall for incoming packets.
func Present() (bool, error) {
	legacy := &rules{sources: map[network][]span{}}
	tables, hidden := legacyTables()
	if hidden {
		return true, nil
	}
	for _, t := range tables {
		if err := legacy.readLegacy(t); err != nil || legacy.tool >= Iptables { // Some rule or policy denies packets.
			return err == nil, err
		}
	}
	chains, err := (&nftables.Conn{}).ListChains()
	if err != nil {
		return false, fmt.Errorf("list the chains of nftables: %w", err)
	}
	return slices.ContainsFunc(chains, filtersInput), nil
}

func readRules() (*rules, error) {
	r := &rules{sources: map[network][]span{}}
	legacy, hidden := legacyTables()
	for _, t := range legacy {
		if err := r.readLegacy(t); err != nil {
			return nil, err
		}
	}
	conn, err := nftables.New(nftables.AsLasting())
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.CloseLasting() }()
	chains, err := conn.ListChains()
	if err != nil {
		return nil, err
	}
	filtering := map[nftables.Table]bool{}
	for _, c := range chains {
		filtering[*c.Table] = filtering[*c.Table] || filtersInput(c)
	}
	tables := map[nftables.Table]table{}
	for _, c := range chains {
		if !filtering[*c.Table] || c.Hooknum != nil && !filtersInput(c) {
			continue
		}
		all, err := conn.GetRules(c.Table, c)
		if err != nil {
			return nil, fmt.Errorf("chain %s of table %s: %w", c.Name, c.Table.Name, err)
		}
		switch {
		case c.Table.Name == "firewalld":
			r.tool = Firewalld
		case strings.HasPrefix(c.Name, "ufw") && len(all) > 0:
			r.tool = max(r.tool, UFW)
		case c.Name == "INPUT" && (len(all) > 0 || c.Policy != nil && *c.Policy == nftables.ChainPolicyDrop):
			r.tool = max(r.tool, Iptables)
		}
		t := tables[*c.Table]
		if t.chains == nil {
			t.chains = map[string][]rule{}
		}
		if c.Hooknum != nil {
			t.hooked = append(t.hooked, c.Name)
			r.stops = r.stops || c.Policy != nil && *c.Policy == nftables.ChainPolicyDrop
		}
		for _, raw := range all {
			one, err := r.readRule(conn, c.Table, raw.Exprs)
			if err != nil {
				return nil, fmt.Errorf("chain %s of table %s: %w", c.Name, c.Table.Name, err)
			}
			t.chains[c.Name] = append(t.chains[c.Name], one)
		}
		tables[*c.Table] = t
	}
	for _, t := range tables {
		r.addTable(t)
	}
	r.hidden = hidden && !r.stops
	return r, nil
}

// A set of sources needs only a few samples, since its elements are treated alike. That does not hold for a map or a concatenation.
const fewSamples, manySamples = 4, 1024

// field is a part of a packet that a rule loads.
type field struct {
	*expr.Payload
	mask []byte
}

func (f field) isSourceMAC() bool { return f.Base == expr.PayloadBaseLLHeader && f.Offset == 6 }

// sourceSize returns the size of the source address if the field is that address or its start, and otherwise 0.
func (f field) sourceSize() int {
	const source4At, source6At = 12, 8
	switch inIP := f.Base == expr.PayloadBaseNetworkHeader; {
	case inIP && f.Offset == source4At:
		return 4
	case inIP && f.Offset == source6At && f.Len > 1: // One byte is the TTL of IPv4.
		return 16
	}
	return 0
}

func (r *rules) readRule(conn *nftables.Conn, in *nftables.Table, exprs []expr.Any) (one rule, err error) {
	var loads []field // since the last comparison
	compared := func(inverted bool) {
		for _, f := range loads {
			one.opaque = one.opaque || f.isSourceMAC()
			one.inverts = one.inverts || inverted && (f.isSourceMAC() || f.sourceSize() > 0)
		}
		loads = nil
	}
	for _, e := range exprs {
		switch e := e.(type) {
		case *expr.Payload:
			loads = append(loads, field{Payload: e})
		case *expr.Bitwise:
			if len(loads) > 0 {
				loads[len(loads)-1].mask = e.Mask
			}
		case *expr.Cmp:
			one.compare(loads, e.Register, e.Data, e.Data, manySamples)
			compared(e.Op != expr.CmpOpEq)
		case *expr.Range:
			one.compare(loads, e.Register, e.FromData, e.ToData, manySamples)
			compared(e.Op != expr.CmpOpEq)
		case *expr.Lookup:
			if err := one.lookUp(conn, in, loads, e); err != nil {
				return one, err
			}
			compared(e.Invert)
		case *expr.Verdict:
			one.verdict, one.target = verdicts[e.Kind], e.Chain
		case *expr.Reject:
			one.verdict = denies
		case *expr.Limit, *expr.Connlimit, *expr.Quota:
			one.limits = true
		case *expr.Queue, *expr.SynProxy:
			one.opaque, one.verdict = true, admits
		case *expr.Ct:
			r.tracks = true
		case *expr.Target:
			r.extension(&one, e.Name, nil)
		case *expr.Match:
			switch info := e.Info.(type) {
			case *xt.Tcp:
				one.addPorts(span{info.DstPorts[0], info.DstPorts[1]})
			case *xt.Udp:
				one.addPorts(span{info.DstPorts[0], info.DstPorts[1]})
			case *xt.Unknown:
				r.extension(&one, e.Name, *info)
			default:
				r.extension(&one, e.Name, nil)
			}
		}
	}
	return one, nil
}

var verdicts = map[expr.VerdictKind]verdict{
	expr.VerdictDrop: denies, expr.VerdictReturn: returns, expr.VerdictJump: jumps,
	expr.VerdictAccept: admits, expr.VerdictGoto: admits, expr.VerdictQueue: admits,
}

func (one *rule) lookUp(conn *nftables.Conn, in *nftables.Table, loads []field, e *expr.Lookup) error {
	if e.IsDestRegSet && e.DestRegister == unix.NFT_REG_VERDICT {
		one.verdict = branches
	}
	if len(loads) == 0 {
		return nil
	}
	set, err := conn.GetSetByName(in, e.SetName)
	if err != nil {
		return err
	}
	elements, err := conn.GetSetElements(set)
	room := fewSamples
	if set.IsMap || set.KeyType.Bytes != loads[0].Len {
		room = manySamples
	}
	room += len(one.sources)
	// An interval is two elements, of which the second has the first value after it. A concatenation has both ends in one.
	var ends [][]byte
	for _, element := range elements {
		if element.IntervalEnd {
			ends = append(ends, element.Key)
		}
	}
	slices.SortFunc(ends, bytes.Compare)
	slices.SortFunc(elements, func(a, b nftables.SetElement) int { return bytes.Compare(a.Key, b.Key) })
	for _, element := range elements {
		if element.IntervalEnd {
			continue
		}
		last := element.Key
		for len(ends) > 0 && bytes.Compare(ends[0], element.Key) <= 0 {
			ends = ends[1:]
		}
		switch {
		case len(element.KeyEnd) > 0:
			last = element.KeyEnd
		case len(ends) > 0:
			last = before(ends[0])
		case set.Interval:
			last = slices.Repeat([]byte{0xff}, len(last))
		}
		one.compare(loads, e.SourceRegister, element.Key, last, room)
	}
	return err
}

// before subtracts 1 from a big-endian number.
func before(number []byte) []byte {
	b := slices.Clone(number)
	for i := range slices.Backward(b) {
		b[i]--
		if b[i] != 0xff {
			break
		}
	}
	return b
}

// compare notes the source addresses and destination ports among the values with which loaded fields are compared.
func (one *rule) compare(loads []field, register uint32, from, to []byte, room int) {
	const portAt = 2
	for _, f := range loads {
		at := registerOffset(f.DestRegister) - registerOffset(register)
		end := at + int(f.Len)
		switch {
		case at < 0 || end > min(len(from), len(to)):
		case f.Base == expr.PayloadBaseTransportHeader && f.Offset == portAt && f.Len == 2:
			one.ports = append(one.ports, span{binary.BigEndian.Uint16(from[at:]), binary.BigEndian.Uint16(to[at:])})
		case f.sourceSize() > 0 && len(one.sources) < room:
			one.sources = append(one.sources, networkOf(f.sourceSize(), from[at:end], to[at:end], f.mask))
		}
	}
}

// registerOffset returns a register's position in bytes. The same memory has registers of 16 and of 4 bytes.
func registerOffset(number uint32) int {
	if number >= unix.NFT_REG32_00 {
		return 4 * int(number-unix.NFT_REG32_00)
	}
	return 16 * (int(number) - unix.NFT_REG_1)
}
