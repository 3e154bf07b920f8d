# Three nodes in a leaf-spine fabric with BGP unnumbered. No link has an address: each machine has its own on lo.
#
#   client --- spine1, spine2 --- leaf1, leaf2 --- n1, n2, n3   (BGP and BFD on an uplink to each leaf)
#                                             \--- b1, b2, b3   (backends)
#
# The ASNs follow RFC 7938: 65100 for the spines, 65101 and 65102 for the leaves, and 65011 to 65013 for the nodes.
# Pharos announces each node's own address. It learns no routes, so the nodes have a static default route through both
# leaves. The routers' ports to hosts all have one MAC address, which makes the gateway fe80::ff:fe00:1 on every link.
#
# Start it with `containerlab deploy -t fabric.clab.yml`, or without containers with `pharos lab up --topology FILE`.
# See `pharos docs labs`.
name: fabric

topology:
  defaults:
    image-pull-policy: Never
    privileged: false
    cap-add: [NET_ADMIN, NET_RAW, SYS_NICE] # SYS_NICE keeps BFD on time on a busy host
    sysctls:
      # Skip a next hop whose link is down.
      net.ipv4.conf.all.ignore_routes_with_linkdown: 1
      net.ipv6.conf.all.ignore_routes_with_linkdown: 1
      # ECMP by the flow's addresses and ports. All machines share one kernel and its hash function, so the routers hash
      # different fields. Otherwise they would all make the same choice for a flow.
      net.ipv4.fib_multipath_hash_policy: 3
      net.ipv6.fib_multipath_hash_policy: 3
      net.ipv4.fib_multipath_hash_fields: 55
      net.ipv6.fib_multipath_hash_fields: 55
  kinds:
    linux:
      image: pharos:lab
      network-mode: none
      restart-policy: "no" # a killed machine stays down
  groups:
    leaves:
      kind: linux
      image: frr:lab
      labels: {pharos.role: router}
      cap-add: [SYS_ADMIN] # FRR's daemons require it
      binds:
        - fabric/zebra.conf:/etc/frr/zebra.conf
        - fabric/leaf/staticd.conf:/etc/frr/staticd.conf
        - fabric/bfdd.conf:/etc/frr/bfdd.conf
        - fabric/vtysh.conf:/etc/frr/vtysh.conf
      sysctls:
        net.ipv4.ip_forward: 1
        net.ipv6.conf.all.forwarding: 1
      exec:
        - ip link set eth1 down address 02:00:00:00:00:01
        - ip link set eth1 up
        - ip link set eth2 down address 02:00:00:00:00:01
        - ip link set eth2 up
        - ip link set eth3 down address 02:00:00:00:00:01
        - ip link set eth3 up
        - ip link set eth4 down address 02:00:00:00:00:01
        - ip link set eth4 up
        - ip link set eth5 down address 02:00:00:00:00:01
        - ip link set eth5 up
        - ip link set eth6 down address 02:00:00:00:00:01
        - ip link set eth6 up
    spines:
      kind: linux
      image: frr:lab
      labels: {pharos.role: router}
      cap-add: [SYS_ADMIN] # FRR's daemons require it
      binds:
        - fabric/zebra.conf:/etc/frr/zebra.conf
        - fabric/spine/staticd.conf:/etc/frr/staticd.conf
        - fabric/spine/bgpd.conf:/etc/frr/bgpd.conf
        - fabric/bfdd.conf:/etc/frr/bfdd.conf
        - fabric/vtysh.conf:/etc/frr/vtysh.conf
      sysctls:
        net.ipv4.ip_forward: 1
        net.ipv6.conf.all.forwarding: 1
        net.ipv4.fib_multipath_hash_fields: 51
        net.ipv6.fib_multipath_hash_fields: 51
      exec:
        - ip link set eth3 down address 02:00:00:00:00:01
        - ip link set eth3 up
    nodes:
      kind: linux
      labels: {pharos.role: node}
      cmd: serve --wait
      # The nodes form their cluster from these variables, as with `pharos init --peers`.
      env:
        PHAROS_PEERS: 10.0.0.11,10.0.0.12,10.0.0.13
        PHAROS_SECRET_FILE: /lab/ca/ca.key
        PHAROS_CONFIG_FILE: /lab/cluster.yaml
      binds:
        - __clabDir__/.tls/ca:/lab/ca:ro # containerlab generates this CA for each lab, and its key serves as the secret
        - fabric/cluster.yaml:/lab/cluster.yaml:ro
      cap-add: [SYS_ADMIN] # to load the eBPF programs for steering; Docker 20.10 does not support CAP_BPF
      sysctls:
        net.ipv4.ip_local_port_range: 10000 65535
        # The kernel must not answer ARP for VIPs. A node sets these itself, except in a container, where it cannot.
        net.ipv4.conf.all.arp_ignore: 1
        net.ipv4.conf.all.arp_announce: 2
        net.ipv4.conf.lo.arp_ignore: 1
        net.ipv4.conf.lo.arp_announce: 2
  nodes:
    leaf1:
      group: leaves
      binds: ["fabric/leaf1/bgpd.conf:/etc/frr/bgpd.conf"]
      sysctls: {net.ipv4.fib_multipath_hash_fields: 53, net.ipv6.fib_multipath_hash_fields: 53}
      exec:
        - ip addr add 10.0.0.1/32 dev lo
        - ip addr add 2001:db8::1/128 dev lo nodad

    leaf2:
      group: leaves
      binds: ["fabric/leaf2/bgpd.conf:/etc/frr/bgpd.conf"]
      sysctls: {net.ipv4.fib_multipath_hash_fields: 49, net.ipv6.fib_multipath_hash_fields: 49}
      exec:
        - ip addr add 10.0.0.2/32 dev lo
        - ip addr add 2001:db8::2/128 dev lo nodad

    spine1:
      group: spines
      exec:
        - ip addr add 10.0.0.3/32 dev lo
        - ip addr add 2001:db8::3/128 dev lo nodad

    spine2:
      group: spines
      exec:
        - ip addr add 10.0.0.4/32 dev lo
        - ip addr add 2001:db8::4/128 dev lo nodad

    n1:
      group: nodes
      exec:
        - ip addr add 10.0.0.11/32 dev lo
        - ip addr add 2001:db8::11/128 dev lo nodad
        - ip route add default src 10.0.0.11 nexthop via inet6 fe80::ff:fe00:1 dev eth1 nexthop via inet6 fe80::ff:fe00:1 dev eth2
        - ip route add ::/0 src 2001:db8::11 metric 100 nexthop via fe80::ff:fe00:1 dev eth1 nexthop via fe80::ff:fe00:1 dev eth2

    n2:
      group: nodes
      exec:
        - ip addr add 10.0.0.12/32 dev lo
        - ip addr add 2001:db8::12/128 dev lo nodad
        - ip route add default src 10.0.0.12 nexthop via inet6 fe80::ff:fe00:1 dev eth1 nexthop via inet6 fe80::ff:fe00:1 dev eth2
        - ip route add ::/0 src 2001:db8::12 metric 100 nexthop via fe80::ff:fe00:1 dev eth1 nexthop via fe80::ff:fe00:1 dev eth2

    n3:
      group: nodes
      exec:
        - ip addr add 10.0.0.13/32 dev lo
        - ip addr add 2001:db8::13/128 dev lo nodad
        - ip route add default src 10.0.0.13 nexthop via inet6 fe80::ff:fe00:1 dev eth1 nexthop via inet6 fe80::ff:fe00:1 dev eth2
        - ip route add ::/0 src 2001:db8::13 metric 100 nexthop via fe80::ff:fe00:1 dev eth1 nexthop via fe80::ff:fe00:1 dev eth2

    b1:
      kind: linux
      labels: {pharos.role: backend}
      cmd: lab backend --listen :8080 --tcp :8081 --name b1
      exec:
        - ip addr add 10.0.0.21/32 dev lo
        - ip route add default src 10.0.0.21 nexthop via inet6 fe80::ff:fe00:1 dev eth1 nexthop via inet6 fe80::ff:fe00:1 dev eth2

    b2:
      kind: linux
      labels: {pharos.role: backend}
      cmd: lab backend --listen :8080 --tcp :8081 --name b2
      exec:
        - ip addr add 10.0.0.22/32 dev lo
        - ip route add default src 10.0.0.22 nexthop via inet6 fe80::ff:fe00:1 dev eth1 nexthop via inet6 fe80::ff:fe00:1 dev eth2

    b3:
      kind: linux
      labels: {pharos.role: backend}
      cmd: lab backend --listen :8080 --tcp :8081 --name b3
      exec:
        - ip addr add 10.0.0.23/32 dev lo
        - ip route add default src 10.0.0.23 nexthop via inet6 fe80::ff:fe00:1 dev eth1 nexthop via inet6 fe80::ff:fe00:1 dev eth2

    client:
      kind: linux
      labels: {pharos.role: client}
      cmd: lab hold
      sysctls:
        net.ipv4.ip_local_port_range: 1024 65535
      exec:
        - ip addr add 10.0.0.31/32 dev lo
        - ip addr add 2001:db8::31/128 dev lo nodad
        - ip route add default src 10.0.0.31 nexthop via inet6 fe80::ff:fe00:1 dev eth1 nexthop via inet6 fe80::ff:fe00:1 dev eth2
        - ip route add ::/0 src 2001:db8::31 metric 100 nexthop via fe80::ff:fe00:1 dev eth1 nexthop via fe80::ff:fe00:1 dev eth2
        - ip addr add fe80::31/64 dev eth1 nodad
        - ip addr add fe80::31/64 dev eth2 nodad

  links:
    - endpoints: ["leaf1:eth1", "n1:eth1"]
    - endpoints: ["leaf1:eth2", "n2:eth1"]
    - endpoints: ["leaf1:eth3", "n3:eth1"]
    - endpoints: ["leaf1:eth4", "b1:eth1"]
    - endpoints: ["leaf1:eth5", "b2:eth1"]
    - endpoints: ["leaf1:eth6", "b3:eth1"]
    - endpoints: ["leaf1:eth7", "spine1:eth1"]
    - endpoints: ["leaf1:eth8", "spine2:eth1"]
    - endpoints: ["leaf2:eth1", "n1:eth2"]
    - endpoints: ["leaf2:eth2", "n2:eth2"]
    - endpoints: ["leaf2:eth3", "n3:eth2"]
    - endpoints: ["leaf2:eth4", "b1:eth2"]
    - endpoints: ["leaf2:eth5", "b2:eth2"]
    - endpoints: ["leaf2:eth6", "b3:eth2"]
    - endpoints: ["leaf2:eth7", "spine1:eth2"]
    - endpoints: ["leaf2:eth8", "spine2:eth2"]
    - endpoints: ["spine1:eth3", "client:eth1"]
    - endpoints: ["spine2:eth3", "client:eth2"]
