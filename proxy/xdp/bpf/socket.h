/* SPDX-License-Identifier: GPL-2.0
 *
 * Which socket of this node a packet is for.
 */
#pragma once

#include "packet.h"

/* socket_of gives TCP's socket, which is to be released. */
static __always_inline struct bpf_sock *socket_of(struct __sk_buff *skb, struct address *from, struct address *to, __be16 from_port, __be16 to_port)
{
	struct bpf_sock_tuple t = {};

	if (from->family == AF_INET) {
		t.ipv4.saddr = from->word[0];
		t.ipv4.daddr = to->word[0];
		t.ipv4.sport = from_port;
		t.ipv4.dport = to_port;
		return bpf_skc_lookup_tcp(skb, &t, sizeof(t.ipv4), BPF_F_CURRENT_NETNS, 0);
	}
	__builtin_memcpy(t.ipv6.saddr, from->word, 16);
	__builtin_memcpy(t.ipv6.daddr, to->word, 16);
	t.ipv6.sport = from_port;
	t.ipv6.dport = to_port;
	return bpf_skc_lookup_tcp(skb, &t, sizeof(t.ipv6), BPF_F_CURRENT_NETNS, 0);
}

/* listener_of gives the socket that listens at an address. It asks for no client in particular: else the
 * kernel would look for the connection first, in a place of its table that is in no cache. */
static __always_inline struct bpf_sock *listener_of(struct __sk_buff *skb, struct address *at, __be16 port)
{
	struct address any = {.family = at->family};

	return socket_of(skb, &any, at, 0, port);
}
