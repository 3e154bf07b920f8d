// SPDX-License-Identifier: GPL-2.0
//
// Drops packets that denied clients send to VIPs, at the ingress of the node's interfaces, before
// forwarding and steering see them. Packets for other addresses pass, whoever sends them: so the
// nodes' own traffic, BGP and BFD cannot be dropped.

#include "../../bpf/packet.h"

char _license[] SEC("license") = "GPL";

#define HOP_LIMIT_ND 255 /* of neighbor discovery: RFC 4861 7.1.1 */

struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__uint(max_entries, 65536);
	__type(key, struct address);
	__type(value, __u32);
} vips SEC(".maps");

/* A network of clients. The family is a part of the prefix, so that ::/0 has no IPv4 address. */
struct network {
	__u32 bits; /* that count, with the 32 of the family */
	__u32 family;
	__be32 word[4];
};

struct {
	__uint(type, BPF_MAP_TYPE_LPM_TRIE);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__uint(max_entries, 16384);
	__type(key, struct network);
	__type(value, __u64); /* until when, in ns of the monotonic clock: it ends without the process */
} denied SEC(".maps");

struct {
	__uint(type, BPF_MAP_TYPE_PERCPU_ARRAY);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, __u64);
} dropped SEC(".maps");

SEC("tc")
int pharos_deny(struct __sk_buff *skb)
{
	struct network from = {.bits = 32 + 128};
	struct address to = {};
	__u64 *until, *count;
	__u32 zero = 0;

	if (skb->vlan_present) /* it is of an interface of its own, and is seen there */
		return TC_ACT_UNSPEC;
	if (skb->protocol == bpf_htons(ETH_P_IP)) {
		struct iphdr h;

		if (bpf_skb_load_bytes_relative(skb, 0, &h, sizeof(h), BPF_HDR_START_NET))
			return TC_ACT_UNSPEC;
		from.family = to.family = AF_INET;
		from.word[0] = h.saddr;
		to.word[0] = h.daddr;
	} else if (skb->protocol == bpf_htons(ETH_P_IPV6)) {
		struct ipv6hdr h;

		if (bpf_skb_load_bytes_relative(skb, 0, &h, sizeof(h), BPF_HDR_START_NET))
			return TC_ACT_UNSPEC;
		if (h.nexthdr == IPPROTO_ICMPV6 && h.hop_limit == HOP_LIMIT_ND)
			return TC_ACT_UNSPEC; /* a router may ask for the VIP's hardware address */
		from.family = to.family = AF_INET6;
		__builtin_memcpy(from.word, &h.saddr, 16);
		__builtin_memcpy(to.word, &h.daddr, 16);
	} else {
		return TC_ACT_UNSPEC;
	}
	if (!bpf_map_lookup_elem(&vips, &to))
		return TC_ACT_UNSPEC;
	until = bpf_map_lookup_elem(&denied, &from);
	if (!until || *until <= bpf_ktime_get_ns())
		return TC_ACT_UNSPEC;
	count = bpf_map_lookup_elem(&dropped, &zero);
	if (count)
		(*count)++;
	return TC_ACT_SHOT;
}
