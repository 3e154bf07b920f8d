/* SPDX-License-Identifier: GPL-2.0
 *
 * Packets of flows that are known.
 */
#pragma once

#include "arrival.h"
#include "carry.h"

static __always_inline void count(struct arrival *a, int answer)
{
	struct traffic *t = traffic_of(a->server);

	if (!t || a->probe)
		return;
	if (answer) {
		t->answers++;
		t->answer_bytes += a->length;
		return;
	}
	t->flows += a->begun;
	t->packets++;
	t->bytes += a->length;
}

/* learn_hop notes the router that a client's packet comes from, for the driver's program. */
static __always_inline void learn_hop(struct cell *c, struct ethhdr *eth)
{
	__u16 high = *(__u16 *)eth->h_source;
	__u32 low = *(__u32 *)(eth->h_source + 2);

	if (c->hop_low != low || c->hop_high != high) {
		c->hop_high = high;
		c->hop_low = low;
	}
}

/* note has the flow go by what its packet says. */
static __always_inline void note(__u32 ifindex, struct cell *c, struct arrival *a, struct server *s, int answer, __u32 now)
{
	__u32 state = c->state, says = 0, was;

	if (answer) {
		says = ANSWERED;
		if (s->protocol == IPPROTO_UDP)
			says |= OPEN;
		if (a->flags & TCP_FIN)
			says |= state & (CLIENT_FIN | SERVER_FIN) ? SERVER_FIN : SERVER_FIN | SERVER_FIRST;
	} else {
		if (s->protocol == IPPROTO_TCP ? !(a->flags & TCP_SYN) : s->mode != MODE_NAT)
			says = OPEN;
		if (a->flags & TCP_FIN) /* where answers are not seen, it is the end */
			says |= s->mode == MODE_NAT ? CLIENT_FIN : CLIENT_FIN | SERVER_FIN;
	}
	if (a->flags & TCP_RST)
		says |= RESET | OPEN;
	if (a->begun && !a->begins)
		says |= MIDWAY;
	if (says & ~state) {
		__u32 id = a->server;
		struct usage *u = bpf_map_lookup_elem(&usages, &id);

		/* Both directions may say something at a time. */
		was = __sync_fetch_and_or(&c->state, says);
		if ((says & OPEN) && !(was & OPEN))
			add_opening(s->service, -1);
		if (u && has_ended(was | says) && !has_ended(was))
			__sync_fetch_and_add(&u->active, -1);
	}
	if (!answer && from_steering(a)) /* another node has it from who knows which router */
		c->hop_high = c->hop_low = 0;
	if (c->seen == now)
		return;
	c->seen = now;
	if (!answer && !from_steering(a) && c->ifindex != ifindex) /* where it comes from now */
		c->ifindex = ifindex;
	if (answer) { /* A client that only receives would never show the new way. */
		__u32 first = 0;
		struct detour *d = bpf_map_lookup_elem(&detours, &first);

		if (d && d->spare && (c->ifindex == d->lost[0] || c->ifindex == d->lost[1] || c->ifindex == d->lost[2])) {
			c->hop_high = c->hop_low = 0;
			c->ifindex = d->spare;
		}
	}
}

/* stale says whether a flow is over for this packet: its server is gone, or its client
 * uses the port for a new connection. That one may have begun at another node: then it shows by a
 * packet that comes long after the flow's end. */
static __always_inline int stale(struct arrival *a, struct cell *c, struct server *s)
{
	struct settings *set;

	if (a->at.cell & ANSWERS)
		return 0;
	if (s->fate)
		return 1;
	if (a->key.protocol != IPPROTO_TCP || !has_ended(c->state))
		return 0;
	if (a->begins)
		return 1;
	set = setting();
	return set && (__s32)(clock() - c->seen) > (__s32)(LINGER_TIME * set->hz);
}

#define OTHERWISE 1000 /* forward_known leaves it to forward_any */

/* forward_known forwards what nearly all packets are: plain ones of IPv4, whose flow is in its
 * key's slot. It does what forward_any does, and has no case of its own. Since it gives no
 * function the address of the arrival, the compiler keeps that in registers, and leaves out
 * what cannot be: between two packets, other code takes the processor's caches, and each line
 * that is not read is time saved. */
static __noinline int forward_known(struct __sk_buff *skb)
{
	struct arrival a = {.length = skb->len - ETH_HLEN};
	struct server *s = 0;
	struct slot *slot;
	struct cell *c;
	struct way w;
	int answer;

	if (skb->protocol != bpf_htons(ETH_P_IP) || read_plain4((void *)(long)skb->data, (void *)(long)skb->data_end, &a))
		return OTHERWISE;
	slot = slot_of(&a.key);
	if (!slot)
		return OTHERWISE;
	c = holder(slot, &a.key, &a.at, &s);
	if (!c || !s || s->mode >= MODE_TUNNEL || stale(&a, c, s))
		return OTHERWISE;
	answer = a.at.cell >> 31;
	if (!answer && too_long(skb, a.l4, s))
		return OTHERWISE;
	a.server = c->server;
	if (s->mode == MODE_NAT) {
		w = way_of(c, s, answer);
		switch (rewrite_plain4(skb, &a, w.from, w.to, w.ports)) {
		case 0:
			break;
		case UNUSUAL:
			return OTHERWISE;
		default:
			return TC_ACT_SHOT;
		}
	}
	note(skb->ifindex, c, &a, s, answer, clock());
	count(&a, answer);
	return s->mode == MODE_DSR ? to_neighbor(s) : bpf_redirect_neigh(w.ifindex, 0, 0, 0);
}
