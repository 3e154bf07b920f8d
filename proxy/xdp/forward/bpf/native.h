/* SPDX-License-Identifier: GPL-2.0
 *
 * Native XDP, by choice: the network driver sends packets of known flows on before the kernel
 * has made anything of them, where they leave by the interface that they came by. All else goes
 * up to the program at the ingress, which would do the same.
 */
#pragma once

#include "known.h"

/* RECENT is for how long answers go to the router that the client's last packet came from, in
 * ticks: a quarter of a second to two and a half. Then one goes by the kernel's routes, in case
 * that router is gone. */
#define RECENT 256

/* is_partial says whether the kernel is still to fill in the transport's checksum, as in what a
 * veth brings from its peer: there is only the sum of the addresses, the length and the protocol.
 * One in 65,536 of the others looks the same, and goes up as well. */
static __always_inline int is_partial(__u32 *address, int words, __u16 length, __u8 protocol, void *l4)
{
	__u16 check = protocol == IPPROTO_TCP ? ((struct tcphdr *)l4)->check : ((struct udphdr *)l4)->check;
	__u64 sum = bpf_htons(length) + bpf_htons(protocol);

#pragma unroll
	for (int i = 0; i < words; i++)
		sum += address[i];
	return check == (__u16)~fold_change(0xffff, sum);
}

static __always_inline int give_words(void *data, struct arrival *a, struct way *w, int v4)
{
	struct ipv6hdr *ip6 = data + ETH_HLEN;
	struct iphdr *ip = data + ETH_HLEN;

	if (v4) {
		if (is_partial(&ip->saddr, 2, bpf_ntohs(ip->tot_len) - sizeof(*ip), a->key.protocol, ip + 1))
			return -1;
		rewrite_words4(data + WORDS_AT, a, 0, w->from, w->to, w->ports);
		return 0;
	}
	if (is_partial((__u32 *)&ip6->saddr, 8, bpf_ntohs(ip6->payload_len), a->key.protocol, ip6 + 1))
		return -1;
	rewrite_words6(data + WORDS_AT, a, 0, w->from, w->to, w->ports);
	return 0;
}

static __always_inline int native_known(struct xdp_md *frame, int v4)
{
	void *data = (void *)(long)frame->data, *end = (void *)(long)frame->data_end;
	__u32 now = clock(), ifindex = frame->ingress_ifindex, hop_low;
	struct ipv6hdr *ip6 = data + ETH_HLEN;
	struct iphdr *ip = data + ETH_HLEN;
	struct ethhdr *eth = data;
	struct arrival a = {};
	struct server *s = 0;
	struct slot *slot;
	struct cell *c;
	__u16 hop_high;
	int answer;

	if (data + WORDS_AT + 4 * (v4 ? WORDS(struct iphdr, TCP_WORDS) : WORDS(struct ipv6hdr, TCP_WORDS)) > end ||
	    (v4 ? read_plain4(data, end, &a) : read_plain6(data, end, &a)))
		return XDP_PASS;
	/* As it says: of a large frame, only the first part is here. */
	a.length = v4 ? bpf_ntohs(ip->tot_len) : sizeof(*ip6) + bpf_ntohs(ip6->payload_len);
	slot = slot_of(&a.key);
	if (!slot)
		return XDP_PASS;
	c = holder(slot, &a.key, &a.at, &s);
	if (!c && slot->others) {
		struct key k = a.key; /* so that the arrival has no address: see forward_known */
		struct place at = {};

		c = other(slot, &k, &at, &s);
		a.at = at;
	}
	/* Of a VLAN whose tag the card takes off, the interface is another one. */
	if (!c || !s || c->ifindex != ifindex || s->mode >= MODE_TUNNEL || stale(&a, c, s))
		return XDP_PASS;
	answer = a.at.cell >> 31;
	if (answer) {
		if (now - c->seen > RECENT)
			return XDP_PASS;
		now = c->seen; /* it stays the client's */
		hop_high = c->hop_high;
		hop_low = c->hop_low;
	} else {
		learn_hop(c, eth);
		if (s->ifindex != ifindex || a.length > s->mtu)
			return XDP_PASS;
		hop_high = s->hop_high;
		hop_low = s->hop_low;
	}
	if (!(hop_high | hop_low))
		return XDP_PASS;
	a.server = c->server;
	if (s->mode == MODE_NAT) {
		struct way w = way_of(c, s, answer);

		if (give_words(data, &a, &w, v4))
			return XDP_PASS;
	}
	note(ifindex, c, &a, s, answer, now);
	count(&a, answer);
	__builtin_memcpy(eth->h_source, eth->h_dest, ETH_ALEN);
	*(__u16 *)eth->h_dest = hop_high;
	*(__u32 *)(eth->h_dest + 2) = hop_low;
	return XDP_TX;
}

/* all_up is not 0 while clients are denied: the program that drops their packets is at the ingress
 * (../../deny), so all packets have to go there. */
struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, __u32);
} all_up SEC(".maps");

SEC("xdp.frags")
int pharos_native(struct xdp_md *frame)
{
	struct ethhdr *eth = (void *)(long)frame->data;
	__u32 zero = 0, *up = bpf_map_lookup_elem(&all_up, &zero);

	if (!up || *up)
		return XDP_PASS;

	if ((void *)(eth + 1) > (void *)(long)frame->data_end || (eth->h_dest[0] & 1)) /* for many */
		return XDP_PASS;
	if (eth->h_proto == bpf_htons(ETH_P_IP))
		return native_known(frame, 1);
	return eth->h_proto == bpf_htons(ETH_P_IPV6) ? native_known(frame, 0) : XDP_PASS;
}
