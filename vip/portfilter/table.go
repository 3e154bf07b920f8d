package portfilter

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/google/nftables"
	"github.com/mdlayher/netlink"
)

const (
	// mostElements is how many elements one message has, since a netlink attribute is limited to 64 KiB.
	mostElements = 1000
	// mostBytes limits a transaction, which must fit into the socket's send buffer. It is enough for a million ports.
	mostBytes = 64 << 20
)

// removeTable removes a table if it exists.
func removeTable(name string) error {
	c := &nftables.Conn{}
	t, err := findTable(c, name)
	if t == nil {
		return err
	}
	c.DelTable(t)
	return c.Flush()
}

// findTable returns nil if there is no such table.
func findTable(c *nftables.Conn, name string) (*nftables.Table, error) {
	all, err := c.ListTablesOfFamily(nftables.TableFamilyINet)
	if i := slices.IndexFunc(all, func(t *nftables.Table) bool { return t.Name == name }); i >= 0 {
		return all[i], nil
	}
	return nil, err
}

// writeTable creates or updates a table in one transaction. If another release or program has left a table that cannot
// be updated, it replaces that.
func writeTable(name string, want *content) error {
	present, err := findTable(&nftables.Conn{}, name)
	if err != nil {
		return err
	}
	write := func(nat natMode) error {
		if present != nil && commit(name, want, nat, true) == nil {
			return nil
		}
		return commit(name, want, nat, false)
	}
	natErr := write(want.nat)
	if natErr == nil {
		return nil
	}
	if err := write(natNone); err != nil || want.nat != natPin {
		return err
	}
	return fmt.Errorf("published ports of containers stay open on the VIPs; closing them needs Linux 5.2 and nft_nat: %w", natErr)
}

func connect() (*nftables.Conn, error) {
	return nftables.New(nftables.WithSockOptions(func(socket *netlink.Conn) error { return socket.SetWriteBuffer(mostBytes) }))
}

// ignore puts addresses into the sets of a table that drop SYNs and QUIC Initial packets.
func ignore(name string, vips []netip.Addr, d time.Duration) error {
	c, err := connect()
	if err != nil {
		return err
	}
	for _, f := range families(&nftables.Table{Name: name, Family: nftables.TableFamilyINet}) {
		var elements []nftables.SetElement
		for _, a := range vips {
			if f.has(a) {
				elements = append(elements, nftables.SetElement{Key: a.AsSlice(), Timeout: d})
			}
		}
		for some := range slices.Chunk(elements, mostElements) {
			err = errors.Join(err, c.SetAddElements(f.ignored, some))
		}
	}
	return errors.Join(err, c.Flush())
}

// commit writes a table. An update touches only the elements that differ, so that packets for the other ports always
// find theirs, and replies to datagrams that were sent before still pass.
func commit(name string, want *content, nat natMode, update bool) error {
	c, err := connect()
	if err != nil {
		return err
	}
	t := c.AddTable(&nftables.Table{Name: name, Family: nftables.TableFamilyINet})
	if update {
		c.FlushTable(t) // the rules
	} else {
		c.DelTable(t)
		c.AddTable(t)
	}
	all := families(t)
	for _, f := range all {
		for set, keys := range f.keys(want) {
			if err := errors.Join(c.AddSet(set, nil), fill(c, set, keys, update)); err != nil {
				return err
			}
		}
		if err := errors.Join(c.AddSet(f.asked, nil), c.AddSet(f.ignored, nil), f.addSharedSets(c, want.shared)); err != nil {
			return err
		}
	}
	addRules(c, t, all, nat, want.shared)
	return c.Flush()
}

// keys returns the keys that the family's sets must have. Each field of a concatenation is padded to four bytes.
func (f *family) keys(want *content) map[*nftables.Set]map[string]bool {
	keys := map[*nftables.Set]map[string]bool{f.vips: {}, f.ports: {}, f.allPorts: {}}
	for a := range want.vips {
		if f.has(a) {
			keys[f.vips][string(a.AsSlice())] = true
		}
	}
	for p := range want.ports {
		switch {
		case !f.has(p.Address):
		case p.Number == 0:
			keys[f.allPorts][string(append(p.Address.AsSlice(), byte(p.Protocol), 0, 0, 0))] = true
		default:
			keys[f.ports][string(p.key())] = true
		}
	}
	return keys
}

func (p Port) key() []byte {
	return append(binary.BigEndian.AppendUint16(append(p.Address.AsSlice(), byte(p.Protocol), 0, 0, 0), p.Number), 0, 0)
}

// fill adds the messages that give a set exactly these keys.
func fill(c *nftables.Conn, set *nftables.Set, keys map[string]bool, exists bool) error {
	var missing, unwanted []nftables.SetElement
	keys = maps.Clone(keys)
	if exists {
		present, err := c.GetSetElements(set)
		if err != nil {
			return err
		}
		for _, e := range present {
			if !keys[string(e.Key)] {
				unwanted = append(unwanted, nftables.SetElement{Key: e.Key})
			}
			delete(keys, string(e.Key))
		}
	}
	for key := range keys {
		missing = append(missing, nftables.SetElement{Key: []byte(key)})
	}
	var faults []error
	for some := range slices.Chunk(unwanted, mostElements) {
		faults = append(faults, c.SetDeleteElements(set, some))
	}
	for some := range slices.Chunk(missing, mostElements) {
		faults = append(faults, c.SetAddElements(set, some))
	}
	return errors.Join(faults...)
}
