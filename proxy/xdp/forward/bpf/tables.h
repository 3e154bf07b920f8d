/* SPDX-License-Identifier: GPL-2.0
 *
 * What the program is told by user space, and what it counts. A process that starts
 * takes over the maps of the one before, with all flows, if they are of the same layout:
 * count `layout` up (../program_linux.go) when a map means something else than before.
 */
#pragma once

#include "../../bpf/steering.h"

#define MAX_SERVICES 256
#define MAX_SERVERS 4096
#define MAX_SOURCES 64
#define MAX_RINGS (2 * MAX_SERVICES)
#define RING_SIZE 16381 /* a prime: Maglev 3.4 */

enum mode {
	MODE_NAT = 1,
	MODE_DSR,
	MODE_TUNNEL,
	MODE_SHARED, /* DSR, of a service that has this node itself among its servers: see local.h */
	MODE_LOCAL,  /* that server */
};

/* fate is what becomes of the flows of a server. */
enum fate {
	FATE_STAY,
	FATE_RESET,
	FATE_MOVE,
};

/* order is how a ring's servers get new flows. */
enum order {
	ORDER_FLOW,   /* by a hash of the flow */
	ORDER_SOURCE, /* by one of the client's address */
	ORDER_TURN,   /* one after the other */
	ORDER_LEAST,  /* the same, unless another server has fewer flows for its weight */
};

const enum order *order_for_go __attribute__((unused));
const enum mode *mode_for_go __attribute__((unused)); /* has it in BTF */
const enum fate *fate_for_go __attribute__((unused));

/* server is one server of one service. Flows refer to it: its place is another's only
 * when they have ended. What each packet needs is in its first line of the cache. */
struct server {
	struct address vip;
	struct address address;
	__be16 vip_port, port; /* vip_port 0: all ports */
	__u8 protocol, mode, fate, used;
	__u32 service;
	__u32 ifindex; /* the way to it; 0: there is none */
	__u32 mtu;     /* of that way, bytes of IP */
	__u32 idle;    /* ticks */
	struct address source; /* ours towards it, with MODE_TUNNEL */
	__u32 limit;           /* of flows; 0: none */
	__u16 hop_high;        /* with hop_low, the hardware address of the next hop; 0: not known */
	__u16 weight;
	__u32 hop_low;
	__u32 more[8];
};

/* traffic is what one processor has counted of a server. */
struct traffic {
	__u64 flows; /* that have begun */
	__u64 packets, bytes;
	__u64 answers, answer_bytes;
	__u64 pad[11]; /* as long as a server is: they share a map, and no line of the cache */
};

const struct traffic *traffic_for_go __attribute__((unused));

/* servers has a row for each: the server, and then its traffic on each processor. Beside it, that is
 * on a page of memory that the packet takes anyway: to find one costs as much as to read a line. */
struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(map_flags, BPF_F_MMAPABLE); /* begins with a line of the cache, as others do not */
	__uint(max_entries, MAX_SERVERS);  /* rows */
	__type(key, __u32);
	__type(value, struct server);
} servers SEC(".maps");

/* How long a row is. As SLOTS, user space puts it in. */
#define ROW 0x0520052f

static __always_inline struct server *server_at(__u32 id)
{
	__u32 at = id * ROW;

	return bpf_map_lookup_elem(&servers, &at);
}

static __always_inline struct traffic *traffic_of(__u32 server)
{
	__u32 at = server * ROW + 1 + bpf_get_smp_processor_id();

	return bpf_map_lookup_elem(&servers, &at);
}

/* usage is what a server has of this node. */
struct usage {
	__u32 active; /* flows */
	__u32 cursor; /* where the search for a port begins */
};

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, MAX_SERVERS);
	__type(key, __u32);
	__type(value, struct usage);
} usages SEC(".maps");

/* endpoint is a VIP's address and port. */
struct endpoint {
	struct address address;
	__be16 port; /* 0: all that no other service has */
	__u8 protocol, pad;
};

struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(max_entries, MAX_SERVICES);
	__type(key, struct endpoint);
	__type(value, __u32); /* the service that takes new flows */
} endpoints SEC(".maps");

/* wide is not 0 while a service has all ports. Without one, a packet for no service costs one search of
 * `endpoints`, and not two. */
struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, __u32);
} wide SEC(".maps");

struct service {
	struct endpoint endpoint; /* 0: it takes no new flows */
	__u32 fresh;       /* the ring for new flows */
	__u32 established; /* the ring for those that have neither a cell nor a replica. If it is the same, or with ORDER_LEAST, the next ring is a list of the servers. */
	__u32 opening;     /* how many flows may be */
	__u8 mode, order;
	__u16 turn; /* whose it is, with ORDER_TURN and ORDER_LEAST: a place in the ring */
};

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, MAX_SERVICES);
	__type(key, __u32);
	__type(value, struct service);
} services SEC(".maps");

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, MAX_SERVICES);
	__type(key, __u32);
	__type(value, __u32);
} openings SEC(".maps"); /* flows of each service that are opening */

/* entrances has for each service the interface by which its clients come. 0: it is that of the tunnel between nodes. */
struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, MAX_SERVICES);
	__type(key, __u32);
	__type(value, __u32);
} entrances SEC(".maps");

/* detour names the uplinks that have lost their link, and one that takes their answers. */
#define MAX_LOST 3

struct detour {
	__u32 spare; /* 0: none is needed */
	__u32 lost[MAX_LOST];
};

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, struct detour);
} detours SEC(".maps");

/* doors are the services that endpoints led to of late, by a hash: to ask `endpoints` takes as long
 * as half a packet of a known flow. */
#define DOOR_BITS 11

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, 1 << DOOR_BITS);
	__type(key, __u32);
	__type(value, __u32);
} doors SEC(".maps");

#define NO_SERVER 0xffff

/* ring is a table of Maglev's: each entry is a server. */
struct ring {
	__u16 server[RING_SIZE];
	__u16 pad[3]; /* the verifier takes an index for a little larger than it is */
};

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, MAX_RINGS);
	__type(key, __u32);
	__type(value, struct ring);
} rings SEC(".maps");

/* source is an address of this node with the ports that are for forwarding. */
struct source {
	__be32 word[4];
	__u32 first, count;
};

struct settings {
	__u32 cells;     /* how many flows there can be */
	__u32 owner;     /* the process that the maps are of; the program does not read it */
	__u32 sources4;  /* how many */
	__u32 sources6;
	__be16 steering; /* the port of the tunnel between nodes */
	__be16 tunnel;   /* that of the tunnel to servers */
	__u32 hz;        /* ticks a second */
	__u32 layout;    /* of the maps; the program does not read it */
	struct source source4[MAX_SOURCES];
	struct source source6[MAX_SOURCES];
};

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, struct settings);
} settings SEC(".maps");

struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(max_entries, 2 * MAX_NODES);
	__type(key, struct address);
	__type(value, __u32);
} members SEC(".maps"); /* who may hand packets on to this node */

/* ---- what it counts ---- */

/* refused are new flows that no server got. */
struct refused {
	__u64 opening; /* too many are */
	__u64 server;  /* none takes it */
	__u64 ports;   /* all are in use */
	__u64 table;   /* it is full */
};

struct {
	__uint(type, BPF_MAP_TYPE_PERCPU_ARRAY);
	__uint(max_entries, MAX_SERVICES);
	__type(key, __u32);
	__type(value, struct refused);
} refusals SEC(".maps");

#define REFUSE(id, what)                                                        \
	do {                                                                    \
		struct refused *_r = bpf_map_lookup_elem(&refusals, &(id));     \
		if (_r)                                                         \
			_r->what++;                                             \
	} while (0)

static __always_inline struct settings *setting(void)
{
	__u32 zero = 0;

	return bpf_map_lookup_elem(&settings, &zero);
}

/* clock is in ticks of the kernel's, which are read without a call. It goes round after
 * 49 days at the least. */
static __always_inline __u32 clock(void) { return bpf_jiffies64(); }
