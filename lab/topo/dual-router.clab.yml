# Three nodes behind two routers. Every machine has a link to each router, so either may fail.
#
#   client --- tor1, tor2 --- n1, n2, n3   (BGP over IPv4 and over IPv6, with BFD and TCP-MD5: routers AS 65001 and 65002, nodes AS 65010)
#                        \--- b1, b2, b3   (backends)
#
# A machine's own address is on its loopback (n1 has 10.0.0.11), and both routers have a route to it. Links to tor1 are
# 10.1.x.0/24 and 2001:db8:1:x::/64, links to tor2 10.2.x.0/24 and 2001:db8:2:x::/64. The link between the routers is 10.3.0.0/24.
#
# The BGP password is PHAROS_LAB_PASSWORD from the environment. If that is not set, each lab generates its own.
#
# Start it with `containerlab deploy -t dual-router.clab.yml`, or without containers with `pharos lab up --topology FILE`.
# See `pharos docs labs`.
name: dual-router

topology:
  defaults:
    image-pull-policy: Never
    privileged: false
    cap-add: [NET_ADMIN, NET_RAW, SYS_NICE] # SYS_NICE keeps BFD on time on a busy host
    sysctls:
      # Of the routes by two routers, those whose link is down are not taken.
      net.ipv4.conf.all.ignore_routes_with_linkdown: 1
      net.ipv6.conf.all.ignore_routes_with_linkdown: 1
      # ECMP by the flow's addresses and ports.
      net.ipv4.fib_multipath_hash_policy: 1
      net.ipv6.fib_multipath_hash_policy: 1
  kinds:
    linux:
      image: pharos:lab
      network-mode: none
      restart-policy: "no" # a killed machine stays down
  groups:
    nodes:
      kind: linux
      labels: {pharos.role: node}
      entrypoint: /bin/sh /lab/node-start
      cmd: serve --wait
      # The nodes form their cluster from these variables, as with `pharos init --peers`.
      env:
        PHAROS_PEERS: 10.0.0.11,10.0.0.12,10.0.0.13
        PHAROS_SECRET_FILE: /lab/ca/ca.key
        PHAROS_CONFIG_FILE: /tmp/cluster.yaml # node-start writes it
        PHAROS_LAB_PASSWORD: "${PHAROS_LAB_PASSWORD}"
      binds:
        - __clabDir__/.tls/ca:/lab/ca:ro # containerlab generates this CA for each lab, and its key serves as the secret
        - dual-router/cluster.yaml:/lab/cluster.yaml:ro
        - dual-router/node-start:/lab/node-start:ro
      cap-add: [SYS_ADMIN] # to load the eBPF programs for steering; Docker 20.10 does not support CAP_BPF
      sysctls:
        net.ipv4.ip_local_port_range: 10000 65535
        # The kernel must not answer ARP for VIPs. A node sets these itself, except in a container, where it cannot.
        net.ipv4.conf.all.arp_ignore: 1
        net.ipv4.conf.all.arp_announce: 2
        net.ipv4.conf.lo.arp_ignore: 1
        net.ipv4.conf.lo.arp_announce: 2
  nodes:
    tor1:
      kind: linux
      image: frr:lab
      labels: {pharos.role: router}
      cap-add: [SYS_ADMIN] # FRR's daemons require it
      env: {PHAROS_LAB_PASSWORD: "${PHAROS_LAB_PASSWORD}"}
      binds:
        - __clabDir__/.tls/ca:/lab/ca:ro
        - dual-router/zebra.conf:/etc/frr/zebra.conf
        - dual-router/tor1/staticd.conf:/etc/frr/staticd.conf
        - dual-router/tor1/bgpd.conf:/etc/frr/bgpd.conf
        - dual-router/bfdd.conf:/etc/frr/bfdd.conf
        - dual-router/vtysh.conf:/etc/frr/vtysh.conf
      sysctls:
        net.ipv4.ip_forward: 1
        net.ipv6.conf.all.forwarding: 1
        # A link that was down has its IPv6 addresses again.
        net.ipv6.conf.all.keep_addr_on_down: 1
      exec:
        - ip addr add 10.0.0.1/32 dev lo
        - ip addr add 2001:db8::1/128 dev lo nodad
        - ip addr add 10.1.11.1/24 dev eth1
        - ip addr add 2001:db8:1:11::1/64 dev eth1 nodad
        - ip addr add 10.1.12.1/24 dev eth2
        - ip addr add 2001:db8:1:12::1/64 dev eth2 nodad
        - ip addr add 10.1.13.1/24 dev eth3
        - ip addr add 2001:db8:1:13::1/64 dev eth3 nodad
        - ip addr add 10.1.21.1/24 dev eth4
        - ip addr add 2001:db8:1:21::1/64 dev eth4 nodad
        - ip addr add 10.1.22.1/24 dev eth5
        - ip addr add 2001:db8:1:22::1/64 dev eth5 nodad
        - ip addr add 10.1.23.1/24 dev eth6
        - ip addr add 2001:db8:1:23::1/64 dev eth6 nodad
        - ip addr add 10.1.31.1/24 dev eth7
        - ip addr add 2001:db8:1:31::1/64 dev eth7 nodad
        - ip addr add 10.3.0.1/24 dev eth8
        - ip addr add 2001:db8:3::1/64 dev eth8 nodad

    tor2:
      kind: linux
      image: frr:lab
      labels: {pharos.role: router}
      cap-add: [SYS_ADMIN] # FRR's daemons require it
      env: {PHAROS_LAB_PASSWORD: "${PHAROS_LAB_PASSWORD}"}
      binds:
        - __clabDir__/.tls/ca:/lab/ca:ro
        - dual-router/zebra.conf:/etc/frr/zebra.conf
        - dual-router/tor2/staticd.conf:/etc/frr/staticd.conf
        - dual-router/tor2/bgpd.conf:/etc/frr/bgpd.conf
        - dual-router/bfdd.conf:/etc/frr/bfdd.conf
        - dual-router/vtysh.conf:/etc/frr/vtysh.conf
      sysctls:
        net.ipv4.ip_forward: 1
        net.ipv6.conf.all.forwarding: 1
        # A link that was down has its IPv6 addresses again.
        net.ipv6.conf.all.keep_addr_on_down: 1
      exec:
        - ip addr add 10.0.0.2/32 dev lo
        - ip addr add 2001:db8::2/128 dev lo nodad
        - ip addr add 10.2.11.1/24 dev eth1
        - ip addr add 2001:db8:2:11::1/64 dev eth1 nodad
        - ip addr add 10.2.12.1/24 dev eth2
        - ip addr add 2001:db8:2:12::1/64 dev eth2 nodad
        - ip addr add 10.2.13.1/24 dev eth3
        - ip addr add 2001:db8:2:13::1/64 dev eth3 nodad
        - ip addr add 10.2.21.1/24 dev eth4
        - ip addr add 2001:db8:2:21::1/64 dev eth4 nodad
        - ip addr add 10.2.22.1/24 dev eth5
        - ip addr add 2001:db8:2:22::1/64 dev eth5 nodad
        - ip addr add 10.2.23.1/24 dev eth6
        - ip addr add 2001:db8:2:23::1/64 dev eth6 nodad
        - ip addr add 10.2.31.1/24 dev eth7
        - ip addr add 2001:db8:2:31::1/64 dev eth7 nodad
        - ip addr add 10.3.0.2/24 dev eth8
        - ip addr add 2001:db8:3::2/64 dev eth8 nodad

    n1:
      group: nodes
      env: {PHAROS_NODE_ADDRESS: "10.0.0.11,2001:db8::11,10.1.11.2,2001:db8:1:11::2,10.2.11.2,2001:db8:2:11::2"}
      exec:
        - ip addr add 10.0.0.11/32 dev lo
        - ip addr add 2001:db8::11/128 dev lo nodad
        - ip addr add 10.1.11.2/24 dev eth1
        - ip addr add 2001:db8:1:11::2/64 dev eth1 nodad
        - ip addr add 10.2.11.2/24 dev eth2
        - ip addr add 2001:db8:2:11::2/64 dev eth2 nodad
        - ip route add default src 10.0.0.11 nexthop via 10.1.11.1 nexthop via 10.2.11.1
        - ip route add default src 2001:db8::11 nexthop via 2001:db8:1:11::1 nexthop via 2001:db8:2:11::1

    n2:
      group: nodes
      env: {PHAROS_NODE_ADDRESS: "10.0.0.12,2001:db8::12,10.1.12.2,2001:db8:1:12::2,10.2.12.2,2001:db8:2:12::2"}
      exec:
        - ip addr add 10.0.0.12/32 dev lo
        - ip addr add 2001:db8::12/128 dev lo nodad
        - ip addr add 10.1.12.2/24 dev eth1
        - ip addr add 2001:db8:1:12::2/64 dev eth1 nodad
        - ip addr add 10.2.12.2/24 dev eth2
        - ip addr add 2001:db8:2:12::2/64 dev eth2 nodad
        - ip route add default src 10.0.0.12 nexthop via 10.1.12.1 nexthop via 10.2.12.1
        - ip route add default src 2001:db8::12 nexthop via 2001:db8:1:12::1 nexthop via 2001:db8:2:12::1

    n3:
      group: nodes
      env: {PHAROS_NODE_ADDRESS: "10.0.0.13,2001:db8::13,10.1.13.2,2001:db8:1:13::2,10.2.13.2,2001:db8:2:13::2"}
      exec:
        - ip addr add 10.0.0.13/32 dev lo
        - ip addr add 2001:db8::13/128 dev lo nodad
        - ip addr add 10.1.13.2/24 dev eth1
        - ip addr add 2001:db8:1:13::2/64 dev eth1 nodad
        - ip addr add 10.2.13.2/24 dev eth2
        - ip addr add 2001:db8:2:13::2/64 dev eth2 nodad
        - ip route add default src 10.0.0.13 nexthop via 10.1.13.1 nexthop via 10.2.13.1
        - ip route add default src 2001:db8::13 nexthop via 2001:db8:1:13::1 nexthop via 2001:db8:2:13::1

    b1:
      kind: linux
      labels: {pharos.role: backend}
      cmd: lab backend --listen :8080 --tcp :8081 --name b1
      exec:
        - ip addr add 10.0.0.21/32 dev lo
        - ip addr add 2001:db8::21/128 dev lo nodad
        - ip addr add 10.1.21.2/24 dev eth1
        - ip addr add 2001:db8:1:21::2/64 dev eth1 nodad
        - ip addr add 10.2.21.2/24 dev eth2
        - ip addr add 2001:db8:2:21::2/64 dev eth2 nodad
        - ip route add default src 10.0.0.21 nexthop via 10.1.21.1 nexthop via 10.2.21.1
        - ip route add default src 2001:db8::21 nexthop via 2001:db8:1:21::1 nexthop via 2001:db8:2:21::1

    b2:
      kind: linux
      labels: {pharos.role: backend}
      cmd: lab backend --listen :8080 --tcp :8081 --name b2
      exec:
        - ip addr add 10.0.0.22/32 dev lo
        - ip addr add 2001:db8::22/128 dev lo nodad
        - ip addr add 10.1.22.2/24 dev eth1
        - ip addr add 2001:db8:1:22::2/64 dev eth1 nodad
        - ip addr add 10.2.22.2/24 dev eth2
        - ip addr add 2001:db8:2:22::2/64 dev eth2 nodad
        - ip route add default src 10.0.0.22 nexthop via 10.1.22.1 nexthop via 10.2.22.1
        - ip route add default src 2001:db8::22 nexthop via 2001:db8:1:22::1 nexthop via 2001:db8:2:22::1

    b3:
      kind: linux
      labels: {pharos.role: backend}
      cmd: lab backend --listen :8080 --tcp :8081 --name b3
      exec:
        - ip addr add 10.0.0.23/32 dev lo
        - ip addr add 2001:db8::23/128 dev lo nodad
        - ip addr add 10.1.23.2/24 dev eth1
        - ip addr add 2001:db8:1:23::2/64 dev eth1 nodad
        - ip addr add 10.2.23.2/24 dev eth2
        - ip addr add 2001:db8:2:23::2/64 dev eth2 nodad
        - ip route add default src 10.0.0.23 nexthop via 10.1.23.1 nexthop via 10.2.23.1
        - ip route add default src 2001:db8::23 nexthop via 2001:db8:1:23::1 nexthop via 2001:db8:2:23::1

    client:
      kind: linux
      labels: {pharos.role: client}
      cmd: lab hold
      sysctls:
        # A SYN that is sent again keeps its hash, and with it its next hops, as between real machines.
        net.core.txrehash: 0
        net.ipv4.ip_local_port_range: 1024 65535
      exec:
        - ip addr add 10.0.0.31/32 dev lo
        - ip addr add 2001:db8::31/128 dev lo nodad
        - ip addr add 10.1.31.2/24 dev eth1
        - ip addr add 2001:db8:1:31::2/64 dev eth1 nodad
        - ip addr add 10.2.31.2/24 dev eth2
        - ip addr add 2001:db8:2:31::2/64 dev eth2 nodad
        - ip route add default src 10.0.0.31 nexthop via 10.1.31.1 nexthop via 10.2.31.1
        - ip route add default src 2001:db8::31 nexthop via 2001:db8:1:31::1 nexthop via 2001:db8:2:31::1

  links:
    - endpoints: ["tor1:eth1", "n1:eth1"]
    - endpoints: ["tor1:eth2", "n2:eth1"]
    - endpoints: ["tor1:eth3", "n3:eth1"]
    - endpoints: ["tor1:eth4", "b1:eth1"]
    - endpoints: ["tor1:eth5", "b2:eth1"]
    - endpoints: ["tor1:eth6", "b3:eth1"]
    - endpoints: ["tor1:eth7", "client:eth1"]
    - endpoints: ["tor2:eth1", "n1:eth2"]
    - endpoints: ["tor2:eth2", "n2:eth2"]
    - endpoints: ["tor2:eth3", "n3:eth2"]
    - endpoints: ["tor2:eth4", "b1:eth2"]
    - endpoints: ["tor2:eth5", "b2:eth2"]
    - endpoints: ["tor2:eth6", "b3:eth2"]
    - endpoints: ["tor2:eth7", "client:eth2"]
    - endpoints: ["tor1:eth8", "tor2:eth8"]
