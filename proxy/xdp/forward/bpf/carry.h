/* SPDX-License-Identifier: GPL-2.0
 *
 * A packet's way to its server, or back to its client.
 */
#pragma once

#include "../../bpf/answer.h"
#include "error.h"
#include "flows.h"
#include "rewrite.h"

/* What MODE_TUNNEL puts before a packet: IP and UDP, and nothing more (as Linux's FOU
 * does). */
struct outer4 {
	struct iphdr ip;
	struct udphdr udp;
};

struct outer6 {
	struct ipv6hdr ip;
	struct udphdr udp;
};

static __always_inline void fill_udp(struct udphdr *udp, struct settings *set, __u32 hash, __u16 length)
{
	udp->source = bpf_htons(0xc000 | (hash & 0x3fff)); /* networks spread by it */
	udp->dest = set->tunnel;
	udp->len = bpf_htons(length);
	udp->check = 0; /* what is carried has its own (RFC 6935, RFC 6936) */
}

/* encapsulate puts the packet into the tunnel to a server. */
__noinline int encapsulate(struct __sk_buff *skb, __u32 id)
{
	struct server *s = server_at(id);
	struct settings *set = setting();
	__u32 hash = bpf_get_hash_recalc(skb), length = skb->len - ETH_HLEN;
	__be16 ethertype;

	if (!s || !set)
		return -1;
	if (s->address.family == AF_INET6) {
		struct outer6 h = {};

		if (bpf_skb_adjust_room(skb, sizeof(h), BPF_ADJ_ROOM_MAC, BPF_F_ADJ_ROOM_ENCAP_L4_UDP | BPF_F_ADJ_ROOM_ENCAP_L3_IPV6))
			return -1;
		h.ip.version = 6;
		h.ip.payload_len = bpf_htons(length + sizeof(h.udp));
		h.ip.nexthdr = IPPROTO_UDP;
		h.ip.hop_limit = 64;
		__builtin_memcpy(&h.ip.saddr, s->source.word, 16);
		__builtin_memcpy(&h.ip.daddr, s->address.word, 16);
		fill_udp(&h.udp, set, hash, length + sizeof(h.udp));
		ethertype = bpf_htons(ETH_P_IPV6);
		if (bpf_skb_store_bytes(skb, ETH_HLEN, &h, sizeof(h), 0))
			return -1;
	} else {
		struct outer4 h = {};

		if (bpf_skb_adjust_room(skb, sizeof(h), BPF_ADJ_ROOM_MAC, BPF_F_ADJ_ROOM_ENCAP_L4_UDP | BPF_F_ADJ_ROOM_ENCAP_L3_IPV4))
			return -1;
		h.ip.version = 4;
		h.ip.ihl = 5;
		h.ip.tot_len = bpf_htons(length + sizeof(h));
		h.ip.frag_off = bpf_htons(IP_DF);
		h.ip.ttl = 64;
		h.ip.protocol = IPPROTO_UDP;
		h.ip.saddr = s->source.word[0];
		h.ip.daddr = s->address.word[0];
		h.ip.check = fold(bpf_csum_diff(0, 0, (__be32 *)&h.ip, sizeof(h.ip), 0));
		fill_udp(&h.udp, set, hash, length + sizeof(h.udp));
		ethertype = bpf_htons(ETH_P_IP);
		if (bpf_skb_store_bytes(skb, ETH_HLEN, &h, sizeof(h), 0))
			return -1;
	}
	return bpf_skb_store_bytes(skb, offsetof(struct ethhdr, h_proto), &ethertype, sizeof(ethertype), 0);
}

/* room is what the way to the server has for a packet. */
static __always_inline __u32 room(struct server *s)
{
	if (s->mode != MODE_TUNNEL)
		return s->mtu;
	return s->mtu - (s->address.family == AF_INET6 ? sizeof(struct outer6) : sizeof(struct outer4));
}

/* too_long says whether a packet does not fit. Of a segment that the kernel is still to
 * cut, the pieces count; for the tunnel it makes them smaller. */
static __always_inline int too_long(struct __sk_buff *skb, __u32 l4, struct server *s)
{
	if (skb->len - ETH_HLEN <= room(s))
		return 0;
	if (!skb->gso_size)
		return 1;
	return s->mode != MODE_TUNNEL && skb->gso_size + l4 - ETH_HLEN + sizeof(struct tcphdr) > s->mtu;
}

/* answer_too_long tells the sender what would fit. */
__noinline int answer_too_long(struct __sk_buff *skb, struct arrival *a, __u32 mtu)
{
	struct packet p = {};

	if (!a)
		return TC_ACT_SHOT;
	__builtin_memcpy(p.from.word, a->key.from, 16);
	__builtin_memcpy(p.to.word, a->key.to, 16);
	p.from.family = p.to.family = a->key.family;
	p.protocol = a->key.protocol;
	p.fragment = a->fragment;
	p.l4 = a->l4;
	return too_big(skb, mtu, &p);
}

static __always_inline __be32 ports(__be16 from, __be16 to) { return (__u32)from | (__u32)to << 16; }

/* give_ends gives a packet other addresses and ports. */
static __always_inline int give_ends(struct __sk_buff *skb, struct arrival *a, struct words *from, struct words *to, __be32 ports)
{
	int result;

	if (a->quote)
		return rewrite_error(skb, a, from, to, ports);
	result = a->key.family == AF_INET ? rewrite_plain4(skb, a, from, to, ports) : rewrite_plain6(skb, a, from, to, ports);
	return result == UNUSUAL ? rewrite_any(skb, a, from, to, ports) : result;
}

/* way is what NAT makes of a packet's ends, and where it goes. */
struct way {
	struct words *from, *to;
	__be32 ports;
	__u32 ifindex;
};

static __always_inline struct way way_of(struct cell *c, struct server *s, int answer)
{
	if (answer)
		return (struct way){(struct words *)s->vip.word, (struct words *)c->client, ports(s->vip_port, c->client_port), c->ifindex};
	return (struct way){(struct words *)c->source, (struct words *)s->address.word, ports(c->source_port, s->port), s->ifindex};
}

/* to_neighbor sends a packet to a server as it is. */
static __always_inline int to_neighbor(struct server *s)
{
	struct bpf_redir_neigh next = {.nh_family = s->address.family};

	__builtin_memcpy(next.ipv6_nh, s->address.word, 16);
	return bpf_redirect_neigh(s->ifindex, &next, sizeof(next), 0);
}

/* carry sends a packet on its way. c is 0 where the flow has no state. */
static __always_inline int carry(struct __sk_buff *skb, struct arrival *a, struct cell *c, struct server *s, int answer)
{
	struct way w;

	if (s->mode == MODE_LOCAL && !a->probe) /* who probes expects that the packet is sent on */
		return TC_ACT_OK;
	if (!answer && too_long(skb, a->l4, s))
		return answer_too_long(skb, a, room(s));
	if (s->mode == MODE_DSR || s->mode >= MODE_SHARED)
		return to_neighbor(s);
	if (s->mode == MODE_TUNNEL)
		return encapsulate(skb, a->server) ? TC_ACT_SHOT : bpf_redirect_neigh(s->ifindex, 0, 0, 0);
	if (!c)
		return TC_ACT_SHOT;
	w = way_of(c, s, answer);
	if (give_ends(skb, a, w.from, w.to, w.ports))
		return TC_ACT_SHOT;
	return bpf_redirect_neigh(w.ifindex, 0, 0, 0);
}
