// SPDX-License-Identifier: GPL-2.0
//
// Steering: a packet of a VIP that no socket of this node knows is handed on to
// the other nodes, one after the other, until one of them knows it. It runs at
// the ingress of each interface that brings packets of VIPs. New connections stay
// where the router brought them as long as somebody listens there. See DESIGN.md.

#include "../../bpf/answer.h"
#include "../../bpf/packet.h"
#include "../../bpf/steering.h"
#include "../../bpf/strip.h"
#include "timewait.h"

char _license[] SEC("license") = "GPL";

#define MAX_VIPS 4096

/* ---- what the node is told by user space ---- */

/* peer is another node that packets may be handed on to. */
struct peer {
	struct address address; /* of its tunnel */
	struct address source;  /* ours towards it */
	__u32 ifindex;          /* the way to it; 0: there is none */
	__u32 mtu;              /* of that way, bytes of IP */
};

/* table is all that changes together. Two of them take turns. */
struct table {
	__u32 self;  /* this node's slot */
	__u32 count; /* of order */
	__u32 port;  /* of the tunnel, in the order of the network */
	__u32 generation; /* of the slots: 16 bits, in the order of the network, that differ where who has which does */
	__u64 leaving; /* not 0: this node drains, and may no longer have the VIPs */
	__u64 idle;    /* of flows of datagrams, in ns; 0: datagrams stay where they come to */
	__u64 unrest;  /* until when routers may have moved flows, in ns of the monotonic clock */
	__u64 quic;    /* not 0: quic_ports has entries */
	struct slots awaited; /* those of which it is not known yet whether they can be asked */
	__u8 order[MAX_NODES]; /* slots, in the order in which they are asked; there is a way to each */
	struct peer peers[MAX_NODES]; /* by slot */
};

/* peer_of gives the node in a slot. The compiler knows that there is none above the last one, and would leave out
 * what tells the kernel's verifier. */
static __always_inline struct peer *peer_of(struct table *t, __u32 slot)
{
	asm volatile("%0 &= %1" : "+r"(slot) : "i"(MAX_NODES - 1));
	return &t->peers[slot];
}

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, 2);
	__type(key, __u32);
	__type(value, struct table);
} tables SEC(".maps");

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, __u32);
} active SEC(".maps"); /* which of the tables */

struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(max_entries, MAX_VIPS);
	__type(key, struct address);
	__type(value, __u32);
} vips SEC(".maps");

/* ending is what is known of the VIPs whose address has a certain last byte. It tells most
 * packets that are for none, and nearly all that are for one: to ask `vips` takes as long as to
 * look up a socket. */
struct ending {
	struct address vip; /* one of them */
	__u32 any;          /* not 0: there is one */
};

struct endings {
	struct ending by_byte[256];
};

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, struct endings);
} endings SEC(".maps");

static __always_inline struct ending *ending_of(struct address *a)
{
	__u32 zero = 0;
	struct endings *all = bpf_map_lookup_elem(&endings, &zero);

	return all ? &all->by_byte[a->word[a->family == AF_INET ? 0 : 3] >> 24] : 0;
}

static __always_inline int same(struct address *a, struct address *b)
{
	return a->family == b->family && a->word[0] == b->word[0] && a->word[1] == b->word[1] && a->word[2] == b->word[2] && a->word[3] == b->word[3];
}

static __always_inline int is_vip(struct address *a, struct ending *e)
{
	return e && e->any && (same(&e->vip, a) || bpf_map_lookup_elem(&vips, a));
}

struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(max_entries, 2 * MAX_NODES);
	__type(key, struct address);
	__type(value, __u32); /* slot */
} members SEC(".maps"); /* who may use the tunnel */

struct port {
	struct address address;
	__u32 number; /* in the order of the network */
};

struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(max_entries, 65536);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__type(key, struct port);
	__type(value, __u32);
} quic_ports SEC(".maps");

/* ---- what it counts ---- */

enum count {
	COUNT_HANDED,    /* packets handed on from here, each hop once */
	COUNT_RECEIVED,  /* packets of the tunnel, from members */
	COUNT_TAKEN,     /* of those, known here */
	COUNT_UNKNOWN,   /* known to nobody that could be asked */
	COUNT_AWAITED,   /* known to nobody, while not all could be asked: dropped, and sent again */
	COUNT_EXCESS,    /* for which too many would have had to be asked: dropped, and sent again */
	COUNT_STRANGERS, /* packets of the tunnel that are from no member, or of no VIP */
	COUNT_TOO_BIG,   /* did not fit the way to the other node; the sender was told */
	COUNT_FAILED,    /* the kernel would not carry it */
	COUNT_MAX,
};

const enum count *count_for_go __attribute__((unused)); /* has it in BTF */

/* counts has what each processor has counted. It is no map of the kind that the kernel has for this, whose
 * values are on pages that nothing else is on. */
struct counts {
	__u64 of[COUNT_MAX];
};

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, 1); /* processors: user space knows how many */
	__type(key, __u32);
	__type(value, struct counts);
} counts SEC(".maps");

static __always_inline void count(enum count what)
{
	__u32 processor = bpf_get_smp_processor_id();
	struct counts *c = bpf_map_lookup_elem(&counts, &processor);

	if (c)
		c->of[what]++;
}

/* ---- fragments ---- */

/* datagram names what the fragments of one packet have in common (RFC 791, RFC 8200 4.5). */
struct datagram {
	struct address from, to;
	__u32 id;
};

struct {
	__uint(type, BPF_MAP_TYPE_LRU_HASH);
	__uint(max_entries, 4096);
	__type(key, struct datagram);
	__type(value, __u32); /* the slot that its first fragment was handed to */
} fragments SEC(".maps");

/* ---- flows of datagrams, which have no socket of their own ---- */

#define MAX_FLOWS 65536

struct ports {
	__be16 from, to;
};

struct flow {
	struct address from, to;
	struct ports ports;
};

struct seen {
	__u64 last; /* ns of the monotonic clock */
	__u64 here; /* 0: it was handed on, and nobody has given it back */
};

struct {
	__uint(type, BPF_MAP_TYPE_LRU_HASH);
	__uint(max_entries, MAX_FLOWS);
	__type(key, struct flow);
	__type(value, struct seen);
} flows SEC(".maps");

/* ---- who has the flows of others ---- */

#define MAX_OWNERS (1 << 20) /* 8 MiB */

struct owner {
	__u32 flow; /* a hash of it */
	__u16 generation;
	__u16 slot; /* by that generation */
};

/* owners are the nodes that were found to have a flow, in the place that another hash of it says. They are asked
 * first. Where it is theirs no more, or another flow has the same hashes, the packet goes on to the others. */
struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, MAX_OWNERS);
	__type(key, __u32);
	__type(value, struct owner);
} owners SEC(".maps");

/* owner_of gives a flow's place, and what is there if it is the flow's. */
static __always_inline struct owner *owner_of(struct flow *f, struct owner *is)
{
	__u64 h = mix(mix(0, (__u64)f->ports.from << 16 | f->ports.to), (__u64)f->from.word[0] << 32 | f->to.word[0]);
	__u32 at;

	if (f->from.family == AF_INET6) {
#pragma unroll
		for (int i = 1; i < 4; i++)
			h = mix(h, (__u64)f->from.word[i] << 32 | f->to.word[i]);
	}
	is->flow = h;
	at = h >> 44;
	return bpf_map_lookup_elem(&owners, &at);
}

/* ---- searches ---- */

/* Whoever sends packets of no connection has each of them go to all nodes. What a node asks for is bounded,
 * so that a flood of them is none for the cluster: a million hops a second, with a tenth of one at once. */
#define HOP_TIME 1000ull /* ns */
#define BURST 100000000ull

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, __u64);
} searches SEC(".maps"); /* until when those so far take, in ns of the monotonic clock */

static __always_inline int may_search(struct table *t)
{
	__u64 now = bpf_ktime_get_ns(), until = now;
	__u32 zero = 0;
	__u64 *taken = bpf_map_lookup_elem(&searches, &zero);

	if (!taken)
		return 0;
	if (*taken > now)
		until = *taken;
	until += t->count * HOP_TIME;
	if (until > now + BURST)
		return 0;
	*taken = until;
	return 1;
}

/* ---- the tunnel ---- */

struct outer4 {
	struct iphdr ip;
	struct udphdr udp;
	struct tunnel tunnel;
};

struct outer6 {
	struct ipv6hdr ip;
	struct udphdr udp;
	struct tunnel tunnel;
};

#define OUTER4 sizeof(struct outer4)
#define OUTER6 sizeof(struct outer6)

/* ---- who knows a packet ---- */

/* read_header is read_ip as a function that is not static. The kernel verifies such a function once, and not for each
 * way to it. */
__noinline int read_header(struct __sk_buff *skb, __u32 at, __u32 ethertype, struct packet *p)
{
	return p ? read_ip(skb, at, ethertype, p) : -1;
}

/* read_packet calls read_header. Older kernels only let it have memory that has been written before. */
static __always_inline int read_packet(struct __sk_buff *skb, __u32 at, __u16 ethertype, struct packet *p)
{
	__builtin_memset(p, 0, sizeof(*p));
	return read_header(skb, at, ethertype, p);
}

static __always_inline struct table *table(void)
{
	__u32 zero = 0, which;
	__u32 *at = bpf_map_lookup_elem(&active, &zero);

	if (!at)
		return 0;
	which = *at & 1;
	return bpf_map_lookup_elem(&tables, &which);
}

/* A listener knows what may be the end of a handshake that it kept no state of
 * (SYN cookies, RFC 4987 3.6). */
static __always_inline int cookie(struct __sk_buff *skb, struct bpf_sock *sk, __u32 ip, __u32 ip_len, struct tcphdr *tcp)
{
	if (ip_len == sizeof(struct iphdr)) {
		struct iphdr h;

		if (bpf_skb_load_bytes(skb, ip, &h, sizeof(h)))
			return 0;
		return bpf_tcp_check_syncookie(sk, &h, sizeof(h), tcp, sizeof(*tcp)) == 0;
	} else {
		struct ipv6hdr h;

		if (bpf_skb_load_bytes(skb, ip, &h, sizeof(h)))
			return 0;
		return bpf_tcp_check_syncookie(sk, &h, sizeof(h), tcp, sizeof(*tcp)) == 0;
	}
}

/* takes says whether a socket's part in a packet is plain: its connection's, or a new one's. */
static __always_inline int takes(struct bpf_sock *sk, __u8 flags)
{
	return sk->state != BPF_TCP_LISTEN || (flags & (TCP_SYN | TCP_ACK)) == TCP_SYN;
}

/* What look says. */
#define KNOWN 1     /* a socket of this node has it */
#define NO_VIP 2    /* it is for none */
#define NO_SOCKET 3 /* has it */

/* look decides on what nearly all packets are: TCP, without options of IP, for a socket of this
 * node. 0: it has to be read with more care. carried: it is in the tunnel, which is for VIPs alone;
 * else it stays if a socket has it, whoever it is for. As it is no part of steer, its 112 bytes of the
 * stack are free again when that calls another function: there are 512 for all. */
static __noinline int look(struct __sk_buff *skb, void *header, void *end, __be16 ethertype, int carried)
{
	struct address from = {}, to = {};
	struct iphdr *ip = header;
	struct ipv6hdr *ip6 = header;
	struct tcphdr *tcp;
	struct bpf_sock *sk;
	struct ending *e;
	__u8 flags;
	int result;

	if (ethertype == bpf_htons(ETH_P_IP)) {
		tcp = (void *)(ip + 1);
		if ((void *)(tcp + 1) > end || *(__u8 *)ip != 0x45 || ip->protocol != IPPROTO_TCP || (ip->frag_off & bpf_htons(IP_OFFSET | IP_MF)))
			return 0;
		from.word[0] = ip->saddr;
		to.word[0] = ip->daddr;
		from.family = to.family = AF_INET;
	} else {
		tcp = (void *)(ip6 + 1);
		if (ethertype != bpf_htons(ETH_P_IPV6) || (void *)(tcp + 1) > end || ip6->version != 6 || ip6->nexthdr != IPPROTO_TCP)
			return 0;
		__builtin_memcpy(from.word, &ip6->saddr, 16);
		__builtin_memcpy(to.word, &ip6->daddr, 16);
		from.family = to.family = AF_INET6;
	}
	e = ending_of(&to);
	if (!e || !e->any || (carried && !is_vip(&to, e)))
		return NO_VIP;
	flags = ((__u8 *)tcp)[13];
	if ((flags & (TCP_SYN | TCP_ACK)) == TCP_SYN) {
		sk = listener_of(skb, &to, tcp->dest);
		if (sk) {
			bpf_sk_release(sk);
			return KNOWN;
		}
	}
	sk = socket_for(skb, &from, &to, tcp);
	if (!sk)
		return carried || is_vip(&to, e) ? NO_SOCKET : NO_VIP;
	result = takes(sk, flags) ? KNOWN : 0;
	bpf_sk_release(sk);
	return result;
}

static __always_inline int knows_tcp(struct __sk_buff *skb, __u32 ip, struct packet *p)
{
	struct tcphdr tcp;
	struct bpf_sock *sk;
	__u8 flags;
	int known = 1;

	if (bpf_skb_load_bytes(skb, p->l4, &tcp, sizeof(tcp)))
		return 1; /* cut off: the kernel drops it */
	flags = ((__u8 *)&tcp)[13];
	sk = socket_for(skb, &p->from, &p->to, &tcp);
	if (!sk)
		return 0;
	if (!takes(sk, flags))
		known = (flags & (TCP_ACK | TCP_RST | TCP_SYN)) == TCP_ACK &&
			cookie(skb, sk, ip, p->from.family == AF_INET ? sizeof(struct iphdr) : sizeof(struct ipv6hdr), &tcp);
	bpf_sk_release(sk);
	return known;
}

static __always_inline void remember(struct flow *f, __u64 here)
{
	struct seen now = {.last = bpf_ktime_get_ns(), .here = here};

	bpf_map_update_elem(&flows, f, &now, BPF_ANY);
}

static __always_inline int read_flow(struct __sk_buff *skb, struct packet *p, struct flow *f)
{
	__builtin_memset(f, 0, sizeof(*f));
	f->from = p->from;
	f->to = p->to;
	return bpf_skb_load_bytes(skb, p->l4, &f->ports, sizeof(f->ports));
}

static __always_inline int served(struct __sk_buff *skb, struct flow *f)
{
	struct bpf_sock_tuple t = {};
	struct bpf_sock *sk;

	if (f->from.family == AF_INET) {
		t.ipv4.saddr = f->from.word[0];
		t.ipv4.daddr = f->to.word[0];
		t.ipv4.sport = f->ports.from;
		t.ipv4.dport = f->ports.to;
		sk = bpf_sk_lookup_udp(skb, &t, sizeof(t.ipv4), BPF_F_CURRENT_NETNS, 0);
	} else {
		__builtin_memcpy(t.ipv6.saddr, f->from.word, 16);
		__builtin_memcpy(t.ipv6.daddr, f->to.word, 16);
		t.ipv6.sport = f->ports.from;
		t.ipv6.dport = f->ports.to;
		sk = bpf_sk_lookup_udp(skb, &t, sizeof(t.ipv6), BPF_F_CURRENT_NETNS, 0);
	}
	if (!sk)
		return 0;
	bpf_sk_release(sk);
	return 1;
}

#define NOT_SERVED -1 /* unknown, and it cannot begin here */
#define FORWARDED -2  /* unknown, and forwarding is to begin it if nobody knows it */

/* A flow of datagrams is known where it was served last. A new one is served where it
 * comes to, if nothing has moved for so long that it can be none of another node's;
 * else the others are asked first. */
static __always_inline int knows_udp(struct __sk_buff *skb, struct table *t, struct packet *p)
{
	struct flow f;
	struct seen *seen;
	__u64 now;

	if (asks(skb))
		return FORWARDED;
	if ((!t->idle && !t->quic) || read_flow(skb, p, &f))
		return 1;
	if (t->quic) {
		struct port port = {.address = f.to, .number = f.ports.to};

		/* Any process can route QUIC by its connection ID. Without one, this kernel would answer with an ICMP error,
		 * on which clients give up connections of other nodes. */
		if (bpf_map_lookup_elem(&quic_ports, &port))
			return served(skb, &f) ? 1 : NOT_SERVED;
	}
	if (!t->idle)
		return 1;
	now = bpf_ktime_get_ns();
	seen = bpf_map_lookup_elem(&flows, &f);
	if (!served(skb, &f)) {
		/* The node has drained, or its process has ended. The flow begins anew on another node, and stays there. */
		if (seen)
			seen->here = 0;
		return NOT_SERVED;
	}
	if (seen && now - seen->last < t->idle) {
		seen->last = now;
		return seen->here != 0;
	}
	if (now < t->unrest)
		return 0;
	remember(&f, 1);
	return 1;
}

/* An ICMP error belongs to the connection whose packet it quotes (RFC 792, RFC 4443 3). */
static __always_inline int knows_error(struct __sk_buff *skb, struct table *t, struct packet *p)
{
	struct packet quoted;
	struct ports ports;
	struct bpf_sock *sk;
	__u8 type;
	int known;

	if (bpf_skb_load_bytes(skb, p->l4, &type, sizeof(type)))
		return 1;
	if (p->protocol == IPPROTO_ICMP) {
		if (type != ICMP_DEST_UNREACH && type != ICMP_TIME_EXCEEDED && type != ICMP_PARAMETERPROB)
			return 1;
		if (read_packet(skb, p->l4 + 8, bpf_htons(ETH_P_IP), &quoted))
			return 1;
	} else {
		if (type < 1 || type > 4)
			return 1;
		if (read_packet(skb, p->l4 + 8, bpf_htons(ETH_P_IPV6), &quoted))
			return 1;
	}
	if (quoted.fragment == 2)
		return 1;
	if (quoted.protocol == IPPROTO_UDP && t->idle) {
		struct flow f = {.from = quoted.to, .to = quoted.from};
		struct seen *seen;

		if (bpf_skb_load_bytes(skb, quoted.l4, &ports, sizeof(ports)))
			return 1;
		f.ports = (struct ports){ports.to, ports.from};
		seen = bpf_map_lookup_elem(&flows, &f);
		return seen && seen->here;
	}
	if (quoted.protocol != IPPROTO_TCP)
		return 1;
	if (bpf_skb_load_bytes(skb, quoted.l4, &ports, sizeof(ports)))
		return 1;
	/* We sent what is quoted. */
	sk = socket_of(skb, &quoted.to, &quoted.from, ports.to, ports.from);
	if (!sk)
		return 0;
	known = sk->state != BPF_TCP_LISTEN && sk->state != BPF_TCP_TIME_WAIT; /* these have no use for it */
	bpf_sk_release(sk);
	return known;
}

/* knows says whether the packet is to stay here (1): somebody here knows it, or it is
 * of a kind that nobody could tell of. Else it is 0, NOT_SERVED or FORWARDED. */
static __always_inline int knows(struct __sk_buff *skb, struct table *t, __u32 ip, struct packet *p)
{
	switch (p->protocol) {
	case IPPROTO_TCP:
		return knows_tcp(skb, ip, p);
	case IPPROTO_UDP:
		return knows_udp(skb, t, p);
	case IPPROTO_ICMP:
	case IPPROTO_ICMPV6:
		return knows_error(skb, t, p);
	}
	return 1;
}

/* ---- handing on ---- */

static __always_inline int has(struct slots *s, __u32 slot) { return s->word[slot / 32 % (MAX_NODES / 32)] >> slot % 32 & 1; }

static __always_inline void add(struct slots *s, __u32 slot) { s->word[slot / 32 % (MAX_NODES / 32)] |= 1u << slot % 32; }

/* next is the node to be asked next, or MAX_NODES. family 0: any. */
__noinline int next(struct table *t, struct slots *tried, __u32 family)
{
	if (!t || !tried)
		return MAX_NODES;
	for (__u32 i = 0; i < MAX_NODES; i++) {
		__u32 slot;

		if (i >= t->count)
			break;
		slot = t->order[i] & (MAX_NODES - 1);
		if (has(tried, slot))
			continue;
		if (peer_of(t, slot)->ifindex && (!family || peer_of(t, slot)->address.family == family))
			return slot;
	}
	return MAX_NODES;
}

#define TOO_MANY (MAX_NODES + 1)

/* first is the node to be asked first: one that was found to have the flow, or the first in the order, which gets
 * TUNNEL_ASKS. MAX_NODES: there is none. TOO_MANY: all would have to be asked, and were for too many already. */
static __noinline __u32 first(struct table *t, struct flow *f, __u8 *flags)
{
	struct owner is, *o = owner_of(f, &is);

	if (!t->count)
		return MAX_NODES;
	if (o && o->flow == is.flow && o->generation == (__u16)t->generation && peer_of(t, o->slot)->ifindex)
		return o->slot & (MAX_NODES - 1);
	if (t->count > 1) {
		if (!may_search(t))
			return TOO_MANY;
		*flags |= TUNNEL_ASKS;
	}
	return t->order[0] & (MAX_NODES - 1);
}

static __always_inline void fill_udp(struct udphdr *udp, struct table *t, __u32 hash, __u16 length)
{
	udp->source = bpf_htons(0xc000 | (hash & 0x3fff)); /* routers spread by it */
	udp->dest = t->port;
	udp->len = bpf_htons(length);
	udp->check = 0; /* what is carried has its own (RFC 6935, RFC 6936) */
}

/* begin_tunnel fills in the header of a packet that is handed on from where the network brought it to. */
static __always_inline void begin_tunnel(struct tunnel *h, struct table *t, __be16 ethertype, __u8 flags)
{
	h->magic = MAGIC;
	h->kind = KIND_DATA;
	h->data.ethertype = ethertype;
	h->data.generation = t->generation;
	h->data.hops = 1;
	h->data.asker = t->self;
	h->data.flags = flags;
	add(&h->tried, t->self);
}

/* What is to become of a packet, beside the actions of the kernel's. steer sees to it, since it has the
 * least on the stack. */
#define TOO_BIG 0x10000 /* for the way to the other node; with what would fit */
#define HAND_ON 0x20000 /* with the node's slot, and the flags of the tunnel's header */
#define UNUSUAL 0x40000 /* it has to be read with more care */

static __always_inline int hand_on(__u32 slot, __u8 flags) { return HAND_ON | slot << 8 | flags; }

typedef __u32 __attribute__((may_alias)) any_word;

/* header_sum is the checksum of an IP header that has none yet. */
static __always_inline __u16 header_sum(struct iphdr *ip)
{
	any_word *word = (any_word *)ip;

	return fold((__u64)word[0] + word[1] + word[2] + word[3] + word[4]);
}

/* wrap puts the headers of the tunnel before the packet and sends it to a node. */
static __noinline int wrap(struct __sk_buff *skb, struct table *t, __u32 slot, __u32 tunnel_flags)
{
	struct peer *peer = peer_of(t, slot);
	__u32 hash = bpf_get_hash_recalc(skb);
	__u32 length = skb->len - ETH_HLEN;
	__be16 carried = skb->protocol, ethertype = bpf_htons(ETH_P_IP);
	__u32 ifindex = peer->ifindex;
	int v6 = peer->address.family == AF_INET6;
	__u64 flags = BPF_F_ADJ_ROOM_ENCAP_L4_UDP;

	/* Of a segment that the kernel is still to cut, it makes the pieces smaller. */
	if (!skb->gso_size && length + (v6 ? OUTER6 : OUTER4) > peer->mtu)
		return TOO_BIG | (peer->mtu - (v6 ? OUTER6 : OUTER4));
	if (v6) {
		struct outer6 h = {};

		if (bpf_skb_adjust_room(skb, OUTER6, BPF_ADJ_ROOM_MAC, flags | BPF_F_ADJ_ROOM_ENCAP_L3_IPV6))
			goto failed;
		h.ip.version = 6;
		h.ip.payload_len = bpf_htons(length + OUTER6 - sizeof(h.ip));
		h.ip.nexthdr = IPPROTO_UDP;
		h.ip.hop_limit = 64;
		__builtin_memcpy(&h.ip.saddr, peer->source.word, 16);
		__builtin_memcpy(&h.ip.daddr, peer->address.word, 16);
		fill_udp(&h.udp, t, hash, length + OUTER6 - sizeof(h.ip));
		begin_tunnel(&h.tunnel, t, carried, tunnel_flags);
		ethertype = bpf_htons(ETH_P_IPV6);
		if (bpf_skb_store_bytes(skb, ETH_HLEN, &h, sizeof(h), 0))
			goto failed;
	} else {
		struct outer4 h = {};

		if (bpf_skb_adjust_room(skb, OUTER4, BPF_ADJ_ROOM_MAC, flags | BPF_F_ADJ_ROOM_ENCAP_L3_IPV4))
			goto failed;
		h.ip.version = 4;
		h.ip.ihl = 5;
		h.ip.tot_len = bpf_htons(length + OUTER4);
		h.ip.frag_off = bpf_htons(IP_DF);
		h.ip.ttl = 64;
		h.ip.protocol = IPPROTO_UDP;
		h.ip.saddr = peer->source.word[0];
		h.ip.daddr = peer->address.word[0];
		h.ip.check = header_sum(&h.ip);
		fill_udp(&h.udp, t, hash, length + OUTER4 - sizeof(h.ip));
		begin_tunnel(&h.tunnel, t, carried, tunnel_flags);
		if (bpf_skb_store_bytes(skb, ETH_HLEN, &h, sizeof(h), 0))
			goto failed;
	}
	if (ethertype != carried && bpf_skb_store_bytes(skb, offsetof(struct ethhdr, h_proto), &ethertype, sizeof(ethertype), 0))
		goto failed;
	count(COUNT_HANDED);
	return bpf_redirect_neigh(ifindex, 0, 0, 0);
failed:
	count(COUNT_FAILED);
	return TC_ACT_SHOT;
}

/* pass_on sends a packet that came by the tunnel to a further node: the outer
 * headers get other addresses. */
static __always_inline int pass_on(struct __sk_buff *skb, struct table *t, __u32 slot, struct packet *outer, struct tunnel *h)
{
	struct peer *peer = peer_of(t, slot);
	__u32 ifindex = peer->ifindex;

	h->data.hops++;
	if (bpf_skb_store_bytes(skb, outer->l4 + sizeof(struct udphdr), h, sizeof(*h), 0))
		goto failed;
	if (outer->from.family == AF_INET6) {
		if (bpf_skb_store_bytes(skb, ETH_HLEN + offsetof(struct ipv6hdr, saddr), peer->source.word, 16, 0) ||
		    bpf_skb_store_bytes(skb, ETH_HLEN + offsetof(struct ipv6hdr, daddr), peer->address.word, 16, 0))
			goto failed;
	} else {
		struct iphdr ip;

		if (bpf_skb_load_bytes(skb, ETH_HLEN, &ip, sizeof(ip)))
			goto failed;
		ip.saddr = peer->source.word[0];
		ip.daddr = peer->address.word[0];
		ip.ttl = 64;
		ip.check = 0;
		ip.check = header_sum(&ip);
		if (bpf_skb_store_bytes(skb, ETH_HLEN, &ip, sizeof(ip), 0))
			goto failed;
	}
	if (h->kind == KIND_DATA)
		count(COUNT_HANDED);
	return bpf_redirect_neigh(ifindex, 0, 0, 0);
failed:
	count(COUNT_FAILED);
	return TC_ACT_SHOT;
}

/* ---- the program ---- */

/* give_up says whether all that may know a packet were asked, so that it may be refused. */
static __always_inline int give_up(struct table *t, struct slots *tried)
{
#pragma unroll
	for (int i = 0; i < MAX_NODES / 32; i++) {
		if (t->awaited.word[i] & ~tried->word[i]) {
			count(COUNT_AWAITED);
			return 0;
		}
	}
	count(COUNT_UNKNOWN);
	return 1;
}

static __always_inline void read_datagram(struct __sk_buff *skb, __u32 ip, struct packet *p, struct datagram *d)
{
	__be16 id = 0;

	__builtin_memset(d, 0, sizeof(*d));
	d->from = p->from;
	d->to = p->to;
	bpf_skb_load_bytes(skb, ip + offsetof(struct iphdr, id), &id, sizeof(id));
	d->id = id;
}

/* went is where the first fragment of the packet went to from here, or MAX_NODES. */
static __always_inline __u32 went(struct __sk_buff *skb, struct table *t, __u32 ip, struct packet *p)
{
	struct datagram d;
	__u32 *slot;

	if (p->from.family != AF_INET)
		return MAX_NODES;
	read_datagram(skb, ip, p, &d);
	slot = bpf_map_lookup_elem(&fragments, &d);
	if (!slot || *slot >= MAX_NODES || !peer_of(t, *slot)->ifindex)
		return MAX_NODES;
	return *slot;
}

/* follow has the later fragments of a packet go where its first one goes. */
static __always_inline void follow(struct __sk_buff *skb, __u32 ip, struct packet *p, __u32 slot)
{
	struct datagram d;

	if (!p->fragment || p->from.family != AF_INET)
		return;
	read_datagram(skb, ip, p, &d);
	bpf_map_update_elem(&fragments, &d, &slot, BPF_ANY);
}

/* refused says what becomes of a packet that nobody can be asked for. */
static __always_inline int refused(struct table *t)
{
	struct slots self = {};

	add(&self, t->self);
	return give_up(t, &self) ? TC_ACT_OK : TC_ACT_SHOT;
}

/* from_client decides on a packet that the network brought for a VIP. */
static __always_inline int from_client(struct __sk_buff *skb, struct table *t, struct packet *p)
{
	struct flow f;
	__u8 flags;
	__u32 slot;
	int known;

	if (p->fragment == 2) {
		slot = went(skb, t, ETH_HLEN, p);
		return slot < MAX_NODES ? hand_on(slot, 0) : TC_ACT_OK;
	}
	known = knows(skb, t, ETH_HLEN, p);
	if (known > 0)
		return TC_ACT_OK;
	flags = known == NOT_SERVED ? TUNNEL_HOMELESS : 0;
	read_flow(skb, p, &f);
	slot = first(t, &f, &flags);
	if (slot == TOO_MANY && p->protocol != IPPROTO_UDP) {
		count(COUNT_EXCESS);
		return TC_ACT_SHOT;
	}
	if (known == FORWARDED) {
		if (slot >= MAX_NODES)
			return again(skb);
	} else if (p->protocol == IPPROTO_UDP) {
		remember(&f, slot >= MAX_NODES);
		if (slot >= MAX_NODES)
			return TC_ACT_OK;
	}
	if (slot >= MAX_NODES)
		return refused(t);
	follow(skb, ETH_HLEN, p, slot);
	return hand_on(slot, flags);
}

/* from_stranger does the same for a plain packet of TCP that no socket has. */
static __noinline int from_stranger(struct __sk_buff *skb, struct table *t)
{
	struct packet p;
	struct flow f;
	__u8 flags = 0;
	__u32 slot;

	if (!t->count)
		return refused(t);
	if (t->count == 1 || read_packet(skb, ETH_HLEN, skb->protocol, &p) || read_flow(skb, &p, &f))
		return hand_on(t->order[0], 0);
	slot = first(t, &f, &flags);
	if (slot < MAX_NODES)
		return hand_on(slot, flags);
	count(COUNT_EXCESS);
	return TC_ACT_SHOT;
}

/* take takes the tunnel off. */
static __always_inline int take(struct __sk_buff *skb, __u32 outer, __be16 ethertype)
{
	count(COUNT_TAKEN);
	if (strip(skb, outer, ethertype)) {
		count(COUNT_FAILED);
		return TC_ACT_SHOT;
	}
	return TC_ACT_OK;
}

/* may_send says whether an address may use the tunnel. slot is whose it is, as a rule. */
static __always_inline int may_send(struct table *t, struct address *from, __u32 slot)
{
	return same(&peer_of(t, slot)->address, from) || bpf_map_lookup_elem(&members, from);
}

/* take_known takes in what nearly all packets of the tunnel are: those that look decides on, by IPv4.
 * UNUSUAL: it is another one. */
static __always_inline int take_known(struct __sk_buff *skb, struct table *t)
{
	void *data = (void *)(long)skb->data, *end = (void *)(long)skb->data_end;
	struct outer4 *h = data + ETH_HLEN;
	struct address from = {.family = AF_INET};
	__be16 ethertype;
	__u8 flags;

	if (skb->protocol != bpf_htons(ETH_P_IP) || (void *)(h + 1) > end || *(__u8 *)h != 0x45 || h->ip.protocol != IPPROTO_UDP ||
	    (h->ip.frag_off & bpf_htons(IP_OFFSET | IP_MF)) || h->udp.dest != t->port || h->tunnel.magic != MAGIC || h->tunnel.kind != KIND_DATA)
		return UNUSUAL;
	from.word[0] = h->ip.saddr;
	ethertype = h->tunnel.data.ethertype;
	flags = h->tunnel.data.flags;
	if (!may_send(t, &from, h->tunnel.data.asker) || look(skb, h + 1, end, ethertype, 1) != KNOWN)
		return UNUSUAL;
	count(COUNT_RECEIVED);
	if (flags & TUNNEL_ASKS)
		tell(skb);
	return take(skb, OUTER4, ethertype);
}

/* from_tunnel decides on a packet that another node handed on. */
static __always_inline int from_tunnel(struct __sk_buff *skb, struct table *t, __u32 sender, struct packet *outer, struct tunnel *h)
{
	__u32 length = outer->from.family == AF_INET ? OUTER4 : OUTER6;
	__be16 ethertype = h->data.ethertype;
	int known, same_slots;
	struct packet p;
	__u32 slot;

	count(COUNT_RECEIVED);
	if (read_packet(skb, ETH_HLEN + length, ethertype, &p) || !is_vip(&p.to, ending_of(&p.to))) {
		count(COUNT_STRANGERS);
		return TC_ACT_SHOT;
	}
	/* While a change of the members is on its way, a slot may mean another node to
	 * whoever set its bit: then all but the sender are asked again, and the hops are bounded. */
	same_slots = h->data.generation == (__u16)t->generation;
	if (!same_slots) {
		__builtin_memset(&h->tried, 0, sizeof(h->tried));
		if (same(&peer_of(t, sender)->address, &outer->from)) /* The map of members changes a moment before the table. */
			add(&h->tried, sender);
	}
	h->data.generation = t->generation;
	add(&h->tried, t->self);
	if (p.fragment == 2) {
		slot = h->data.asker == t->self ? MAX_NODES : went(skb, t, ETH_HLEN + length, &p);
		if (slot < MAX_NODES && h->data.hops < MAX_NODES && peer_of(t, slot)->address.family == outer->from.family)
			return pass_on(skb, t, slot, outer, h);
		return take(skb, length, ethertype);
	}
	if (p.protocol == IPPROTO_UDP && h->data.flags & TUNNEL_SETTLED) {
		struct flow f;

		if (!read_flow(skb, &p, &f))
			remember(&f, 1);
		return take(skb, length, ethertype);
	}
	known = knows(skb, t, ETH_HLEN + length, &p);
	if (known > 0) {
		if (h->data.flags & TUNNEL_ASKS)
			tell(skb);
		return take(skb, length, ethertype);
	}
	slot = h->data.hops < MAX_NODES ? next(t, &h->tried, outer->from.family) : MAX_NODES;
	if (slot < MAX_NODES) {
		follow(skb, ETH_HLEN + length, &p, slot);
		h->data.flags |= TUNNEL_ASKS;
		return pass_on(skb, t, slot, outer, h);
	}
	if (p.protocol == IPPROTO_UDP) {
		struct flow f;

		/* A flow that is new is served where the network has brought it to. */
		slot = h->data.asker;
		if (same_slots && !(h->data.flags & TUNNEL_HOMELESS) && h->data.hops < MAX_NODES && slot < MAX_NODES && slot != t->self &&
		    peer_of(t, slot)->ifindex && peer_of(t, slot)->address.family == outer->from.family) {
			follow(skb, ETH_HLEN + length, &p, slot);
			h->data.flags = TUNNEL_SETTLED;
			return pass_on(skb, t, slot, outer, h);
		}
		if (known == FORWARDED)
			return take(skb, length, ethertype) == TC_ACT_OK ? again(skb) : TC_ACT_SHOT;
		if (!read_flow(skb, &p, &f))
			remember(&f, 1);
		return take(skb, length, ethertype);
	}
	/* The packet has gone in a circle, and may have missed its owner. The client will send it again. */
	if (h->data.hops >= MAX_NODES) {
		count(COUNT_AWAITED);
		return TC_ACT_SHOT;
	}
	/* Without the VIP, this kernel would drop the packet silently. The asker finds that all were tried, and resets it. */
	slot = h->data.asker;
	if (t->leaving && same_slots && slot < MAX_NODES && slot != t->self && peer_of(t, slot)->ifindex &&
	    peer_of(t, slot)->address.family == outer->from.family) {
		follow(skb, ETH_HLEN + length, &p, slot);
		return pass_on(skb, t, slot, outer, h);
	}
	if (!give_up(t, &h->tried))
		return TC_ACT_SHOT;
	return take(skb, length, ethertype);
}

/* probed sends a probe back to who sent it, or notes that ours has come back. */
static __always_inline int probed(struct __sk_buff *skb, struct packet *outer, struct tunnel *h)
{
	__u32 at = outer->l4 + sizeof(struct udphdr) + offsetof(struct tunnel, kind);
	struct ports ports;
	__be16 words[3];

	if (h->kind == KIND_ECHO) {
		words[0] = KIND_SEEN;
		words[1] = bpf_htons(1);
		words[2] = bpf_htons(2);
		bpf_skb_store_bytes(skb, at, words, sizeof(words), 0);
		return TC_ACT_OK;
	}
	words[0] = KIND_ECHO;
	words[1] = bpf_htons(1);
	words[2] = bpf_htons(3);
	if (bpf_skb_load_bytes(skb, outer->l4, &ports, sizeof(ports)))
		return TC_ACT_SHOT;
	ports = (struct ports){ports.to, ports.from};
	if (bpf_skb_store_bytes(skb, outer->l4, &ports, sizeof(ports), 0) || bpf_skb_store_bytes(skb, at, words, sizeof(words), 0))
		return TC_ACT_SHOT;
	if (outer->from.family == AF_INET) {
		__be32 pair[2] = {outer->to.word[0], outer->from.word[0]};

		if (bpf_skb_store_bytes(skb, ETH_HLEN + offsetof(struct iphdr, saddr), pair, sizeof(pair), 0))
			return TC_ACT_SHOT;
	} else {
		if (bpf_skb_store_bytes(skb, ETH_HLEN + offsetof(struct ipv6hdr, saddr), outer->to.word, 16, 0) ||
		    bpf_skb_store_bytes(skb, ETH_HLEN + offsetof(struct ipv6hdr, daddr), outer->from.word, 16, 0))
			return TC_ACT_SHOT;
	}
	return back(skb);
}

/* answer tells the node that asked for a packet's flow that this one has it, by a copy of the packet: to cut off
 * what it does not need would not be allowed for all, and there are few. */
static __always_inline int answer(struct __sk_buff *skb, struct table *t, struct packet *outer, struct tunnel *h)
{
	if (peer_of(t, h->data.asker)->address.family != outer->from.family)
		return TC_ACT_SHOT;
	h->kind = KIND_FOUND;
	return pass_on(skb, t, h->data.asker, outer, h);
}

/* learn notes who has the flow of a packet that came back. */
static __always_inline int learn(struct __sk_buff *skb, struct table *t, __u32 slot, struct packet *outer, struct tunnel *h)
{
	struct owner is = {.generation = t->generation, .slot = slot}, *o;
	struct packet p;
	struct flow f;

	if (!read_packet(skb, outer->l4 + sizeof(struct udphdr) + sizeof(*h), h->data.ethertype, &p) && !read_flow(skb, &p, &f)) {
		o = owner_of(&f, &is);
		if (o)
			*o = is;
	}
	return TC_ACT_SHOT;
}

/* steer_any decides on whatever packet there is. */
static __noinline int steer_any(struct __sk_buff *skb, struct table *t)
{
	struct packet p;

	if (read_packet(skb, ETH_HLEN, skb->protocol, &p))
		return TC_ACT_OK;
	if (p.protocol == IPPROTO_UDP && !p.fragment && p.l4 == ETH_HLEN + (p.from.family == AF_INET ? sizeof(struct iphdr) : sizeof(struct ipv6hdr))) {
		struct {
			struct udphdr udp;
			struct tunnel tunnel;
		} h;

		if (!bpf_skb_load_bytes(skb, p.l4, &h, sizeof(h)) && h.tunnel.magic == MAGIC &&
		    (h.udp.dest == t->port || (h.udp.source == t->port && h.tunnel.kind == KIND_ECHO))) {
			__u32 *from = bpf_map_lookup_elem(&members, &p.from);

			if (!from) {
				count(COUNT_STRANGERS);
				return TC_ACT_SHOT;
			}
			if (h.tunnel.kind == KIND_DATA)
				return skb->mark == FOUND ? answer(skb, t, &p, &h.tunnel) : from_tunnel(skb, t, *from, &p, &h.tunnel);
			if (h.tunnel.kind == KIND_FOUND)
				return learn(skb, t, *from, &p, &h.tunnel);
			if (h.tunnel.kind == KIND_PROBE || h.tunnel.kind == KIND_ECHO)
				return probed(skb, &p, &h.tunnel);
			return TC_ACT_OK;
		}
	}
	return is_vip(&p.to, ending_of(&p.to)) ? from_client(skb, t, &p) : TC_ACT_OK;
}

static __noinline int refuse(struct __sk_buff *skb, __u32 mtu)
{
	struct packet p;

	count(COUNT_TOO_BIG);
	return read_packet(skb, ETH_HLEN, skb->protocol, &p) ? TC_ACT_SHOT : too_big(skb, mtu, &p);
}

SEC("tc")
int steer(struct __sk_buff *skb)
{
	struct table *t;
	int looked, action;

	if (skb->vlan_present) /* it is of an interface of its own, and is seen there */
		return TC_ACT_OK;
	if (for_another_host(skb))
		return TC_ACT_OK;
	looked = skb->mark == FOUND ? 0 : look(skb, (void *)(long)skb->data + ETH_HLEN, (void *)(long)skb->data_end, skb->protocol, 0);
	if (looked == KNOWN || looked == NO_VIP)
		return TC_ACT_OK;
	t = table();
	if (!t)
		return TC_ACT_OK;
	action = looked == NO_SOCKET ? from_stranger(skb, t) : skb->mark == FOUND ? UNUSUAL : take_known(skb, t);
	if (action == UNUSUAL)
		action = steer_any(skb, t);
	if (action & HAND_ON)
		action = wrap(skb, t, action >> 8 & (MAX_NODES - 1), action & 0xff);
	return action & TOO_BIG ? refuse(skb, action & 0xffff) : action;
}
