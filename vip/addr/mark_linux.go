package addr

import (
	"bytes"
	"fmt"
	"math"
	"net/netip"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// A node must serve with a full or read-only disk. So an address that cannot be recorded gets a mark in the kernel instead: its
// protocol (IFA_PROTO, since Linux 5.18), which package netlink does not support.
const (
	ifaProto    = 11
	ownProtocol = 'P'
)

// addMarked adds the same address as hostAddr describes, with the mark.
func addMarked(linkIndex int, a netip.Addr) error {
	header := nl.NewIfAddrmsg(nl.GetIPFamily(a.AsSlice()))
	header.Index, header.Prefixlen, header.Flags = uint32(linkIndex), uint8(a.BitLen()), uint8(hostAddr(a).Flags)
	request := nl.NewNetlinkRequest(unix.RTM_NEWADDR, unix.NLM_F_CREATE|unix.NLM_F_EXCL|unix.NLM_F_ACK)
	request.AddData(header)
	request.AddData(nl.NewRtAttr(unix.IFA_LOCAL, a.AsSlice()))
	request.AddData(nl.NewRtAttr(ifaProto, []byte{ownProtocol}))
	if a.Is6() {
		deprecated := nl.IfaCacheInfo{Valid: math.MaxUint32}
		request.AddData(nl.NewRtAttr(unix.IFA_CACHEINFO, deprecated.Serialize()))
	}
	_, err := request.Execute(unix.NETLINK_ROUTE, 0)
	return err
}

// marked returns the addresses that addMarked has added, in this process or an earlier one.
func marked() (all []netip.Addr, err error) {
	request := nl.NewNetlinkRequest(unix.RTM_GETADDR, unix.NLM_F_DUMP)
	request.AddData(nl.NewIfAddrmsg(unix.AF_UNSPEC))
	messages, err := request.Execute(unix.NETLINK_ROUTE, unix.RTM_NEWADDR)
	if err != nil {
		return nil, fmt.Errorf("list addresses: %w", err)
	}
	for _, message := range messages {
		attributes, err := nl.ParseRouteAttrAsMap(message[unix.SizeofIfAddrmsg:])
		if err != nil {
			return nil, fmt.Errorf("list addresses: %w", err)
		}
		a, ok := netip.AddrFromSlice(attributes[unix.IFA_ADDRESS].Value)
		if ok && bytes.Equal(attributes[ifaProto].Value, []byte{ownProtocol}) {
			all = append(all, a)
		}
	}
	return all, nil
}
