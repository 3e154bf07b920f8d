# Two independent clusters announce one VIP. The core router spreads flows over the sites, and each site's router over its nodes.
#
#   client --- core --- tor1 --- n1, n2, n3, b1, b2, b3   (site east: 10.1.0.0/16, router AS 65001, nodes AS 65010)
#                  \--- tor2 --- n4, n5, n6, b4, b5, b6   (site west: 10.2.0.0/16, router AS 65002, nodes AS 65020)
#
# The label pharos.site says which site a machine belongs to. All sessions have BFD, and the core is AS 65000.
#
# Start it with `containerlab deploy -t two-sites.clab.yml`, or without containers with `pharos lab up --topology FILE`.
# See `pharos docs labs`.
name: two-sites

topology:
  defaults:
    image-pull-policy: Never
    privileged: false
    cap-add: [NET_ADMIN, NET_RAW, SYS_NICE] # SYS_NICE keeps BFD on time on a busy host
  kinds:
    linux:
      image: pharos:lab
      network-mode: none
      restart-policy: "no" # a killed machine stays down
  groups:
    routers:
      kind: linux
      image: frr:lab
      labels: {pharos.role: router}
      cap-add: [SYS_ADMIN] # FRR's daemons require it
      binds:
        - two-sites/zebra.conf:/etc/frr/zebra.conf
        - two-sites/bfdd.conf:/etc/frr/bfdd.conf
        - two-sites/vtysh.conf:/etc/frr/vtysh.conf
      sysctls:
        net.ipv4.ip_forward: 1
        net.ipv6.conf.all.forwarding: 1
        # ECMP by the flow's addresses and ports. Over veth the kernel takes the sending socket's own hash for that:
        # see net.core.txrehash of the client.
        net.ipv4.fib_multipath_hash_policy: 1
        net.ipv6.fib_multipath_hash_policy: 1
    east:
      kind: linux
      labels: {pharos.role: node, pharos.site: east}
      entrypoint: /bin/sh /lab/node-start
      cmd: serve --wait
      # The nodes form their cluster from these variables, as with `pharos init --peers`.
      env:
        PHAROS_PEERS: 10.1.1.2,10.1.2.2,10.1.3.2
        PHAROS_SECRET_FILE: /tmp/secret # node-start writes it
        PHAROS_CONFIG_FILE: /lab/cluster.yaml
      binds:
        - __clabDir__/.tls/ca:/lab/ca:ro # containerlab generates this CA for each lab, and the secrets are derived from its key
        - two-sites/east/cluster.yaml:/lab/cluster.yaml:ro
        - two-sites/node-start:/lab/node-start:ro
      cap-add: [SYS_ADMIN] # to load the eBPF programs for steering; Docker 20.10 does not support CAP_BPF
      sysctls:
        net.ipv4.ip_local_port_range: 10000 65535
        # The kernel must not answer ARP for VIPs. A node sets these itself, except in a container, where it cannot.
        net.ipv4.conf.all.arp_ignore: 1
        net.ipv4.conf.all.arp_announce: 2
        net.ipv4.conf.lo.arp_ignore: 1
        net.ipv4.conf.lo.arp_announce: 2
    west:
      kind: linux
      labels: {pharos.role: node, pharos.site: west}
      entrypoint: /bin/sh /lab/node-start
      cmd: serve --wait
      # The nodes form their cluster from these variables, as with `pharos init --peers`.
      env:
        PHAROS_PEERS: 10.2.1.2,10.2.2.2,10.2.3.2
        PHAROS_SECRET_FILE: /tmp/secret # node-start writes it
        PHAROS_CONFIG_FILE: /lab/cluster.yaml
      binds:
        - __clabDir__/.tls/ca:/lab/ca:ro # containerlab generates this CA for each lab, and the secrets are derived from its key
        - two-sites/west/cluster.yaml:/lab/cluster.yaml:ro
        - two-sites/node-start:/lab/node-start:ro
      cap-add: [SYS_ADMIN] # to load the eBPF programs for steering; Docker 20.10 does not support CAP_BPF
      sysctls:
        net.ipv4.ip_local_port_range: 10000 65535
        # The kernel must not answer ARP for VIPs. A node sets these itself, except in a container, where it cannot.
        net.ipv4.conf.all.arp_ignore: 1
        net.ipv4.conf.all.arp_announce: 2
        net.ipv4.conf.lo.arp_ignore: 1
        net.ipv4.conf.lo.arp_announce: 2
  nodes:
    core:
      group: routers
      binds:
        - two-sites/core/bgpd.conf:/etc/frr/bgpd.conf
      sysctls:
        # The core computes its own hash from addresses, protocol and ports (Linux 5.14 or later). If both tiers used the
        # same hash, one node of each site would get no traffic.
        net.ipv4.fib_multipath_hash_policy: 3
        net.ipv4.fib_multipath_hash_fields: 55
        net.ipv6.fib_multipath_hash_policy: 3
        net.ipv6.fib_multipath_hash_fields: 55
      exec:
        - ip addr add 10.0.31.1/24 dev eth3
        - ip addr add 2001:db8:31::1/64 dev eth3 nodad
        - ip addr add 10.0.1.1/24 dev eth1
        - ip addr add 2001:db8:0:1::1/64 dev eth1 nodad
        - ip route add 10.1.0.0/16 via 10.0.1.2
        - ip route add 2001:db8:1::/48 via 2001:db8:0:1::2
        - ip addr add 10.0.2.1/24 dev eth2
        - ip addr add 2001:db8:0:2::1/64 dev eth2 nodad
        - ip route add 10.2.0.0/16 via 10.0.2.2
        - ip route add 2001:db8:2::/48 via 2001:db8:0:2::2

    tor1:
      group: routers
      labels: {pharos.site: east}
      binds:
        - two-sites/east/bgpd.conf:/etc/frr/bgpd.conf
      exec:
        - ip addr add 10.1.1.1/24 dev eth1
        - ip addr add 2001:db8:1:1::1/64 dev eth1 nodad
        - ip addr add 10.1.2.1/24 dev eth2
        - ip addr add 2001:db8:1:2::1/64 dev eth2 nodad
        - ip addr add 10.1.3.1/24 dev eth3
        - ip addr add 2001:db8:1:3::1/64 dev eth3 nodad
        - ip addr add 10.1.21.1/24 dev eth4
        - ip addr add 2001:db8:1:21::1/64 dev eth4 nodad
        - ip addr add 10.1.22.1/24 dev eth5
        - ip addr add 2001:db8:1:22::1/64 dev eth5 nodad
        - ip addr add 10.1.23.1/24 dev eth6
        - ip addr add 2001:db8:1:23::1/64 dev eth6 nodad
        - ip addr add 10.0.1.2/24 dev eth7
        - ip addr add 2001:db8:0:1::2/64 dev eth7 nodad
        - ip route add default via 10.0.1.1
        - ip route add default via 2001:db8:0:1::1

    n1:
      group: east
      exec:
        - ip addr add 10.1.1.2/24 dev eth1
        - ip addr add 2001:db8:1:1::2/64 dev eth1 nodad
        - ip route add default via 10.1.1.1
        - ip route add default via 2001:db8:1:1::1

    n2:
      group: east
      exec:
        - ip addr add 10.1.2.2/24 dev eth1
        - ip addr add 2001:db8:1:2::2/64 dev eth1 nodad
        - ip route add default via 10.1.2.1
        - ip route add default via 2001:db8:1:2::1

    n3:
      group: east
      exec:
        - ip addr add 10.1.3.2/24 dev eth1
        - ip addr add 2001:db8:1:3::2/64 dev eth1 nodad
        - ip route add default via 10.1.3.1
        - ip route add default via 2001:db8:1:3::1

    b1:
      kind: linux
      labels: {pharos.role: backend, pharos.site: east}
      cmd: lab backend --listen :8080 --tcp :8081 --name b1
      exec:
        - ip addr add 10.1.21.2/24 dev eth1
        - ip addr add 2001:db8:1:21::2/64 dev eth1 nodad
        - ip route add default via 10.1.21.1
        - ip route add default via 2001:db8:1:21::1

    b2:
      kind: linux
      labels: {pharos.role: backend, pharos.site: east}
      cmd: lab backend --listen :8080 --tcp :8081 --name b2
      exec:
        - ip addr add 10.1.22.2/24 dev eth1
        - ip addr add 2001:db8:1:22::2/64 dev eth1 nodad
        - ip route add default via 10.1.22.1
        - ip route add default via 2001:db8:1:22::1

    b3:
      kind: linux
      labels: {pharos.role: backend, pharos.site: east}
      cmd: lab backend --listen :8080 --tcp :8081 --name b3
      exec:
        - ip addr add 10.1.23.2/24 dev eth1
        - ip addr add 2001:db8:1:23::2/64 dev eth1 nodad
        - ip route add default via 10.1.23.1
        - ip route add default via 2001:db8:1:23::1

    tor2:
      group: routers
      labels: {pharos.site: west}
      binds:
        - two-sites/west/bgpd.conf:/etc/frr/bgpd.conf
      exec:
        - ip addr add 10.2.1.1/24 dev eth1
        - ip addr add 2001:db8:2:1::1/64 dev eth1 nodad
        - ip addr add 10.2.2.1/24 dev eth2
        - ip addr add 2001:db8:2:2::1/64 dev eth2 nodad
        - ip addr add 10.2.3.1/24 dev eth3
        - ip addr add 2001:db8:2:3::1/64 dev eth3 nodad
        - ip addr add 10.2.21.1/24 dev eth4
        - ip addr add 2001:db8:2:21::1/64 dev eth4 nodad
        - ip addr add 10.2.22.1/24 dev eth5
        - ip addr add 2001:db8:2:22::1/64 dev eth5 nodad
        - ip addr add 10.2.23.1/24 dev eth6
        - ip addr add 2001:db8:2:23::1/64 dev eth6 nodad
        - ip addr add 10.0.2.2/24 dev eth7
        - ip addr add 2001:db8:0:2::2/64 dev eth7 nodad
        - ip route add default via 10.0.2.1
        - ip route add default via 2001:db8:0:2::1

    n4:
      group: west
      exec:
        - ip addr add 10.2.1.2/24 dev eth1
        - ip addr add 2001:db8:2:1::2/64 dev eth1 nodad
        - ip route add default via 10.2.1.1
        - ip route add default via 2001:db8:2:1::1

    n5:
      group: west
      exec:
        - ip addr add 10.2.2.2/24 dev eth1
        - ip addr add 2001:db8:2:2::2/64 dev eth1 nodad
        - ip route add default via 10.2.2.1
        - ip route add default via 2001:db8:2:2::1

    n6:
      group: west
      exec:
        - ip addr add 10.2.3.2/24 dev eth1
        - ip addr add 2001:db8:2:3::2/64 dev eth1 nodad
        - ip route add default via 10.2.3.1
        - ip route add default via 2001:db8:2:3::1

    b4:
      kind: linux
      labels: {pharos.role: backend, pharos.site: west}
      cmd: lab backend --listen :8080 --tcp :8081 --name b4
      exec:
        - ip addr add 10.2.21.2/24 dev eth1
        - ip addr add 2001:db8:2:21::2/64 dev eth1 nodad
        - ip route add default via 10.2.21.1
        - ip route add default via 2001:db8:2:21::1

    b5:
      kind: linux
      labels: {pharos.role: backend, pharos.site: west}
      cmd: lab backend --listen :8080 --tcp :8081 --name b5
      exec:
        - ip addr add 10.2.22.2/24 dev eth1
        - ip addr add 2001:db8:2:22::2/64 dev eth1 nodad
        - ip route add default via 10.2.22.1
        - ip route add default via 2001:db8:2:22::1

    b6:
      kind: linux
      labels: {pharos.role: backend, pharos.site: west}
      cmd: lab backend --listen :8080 --tcp :8081 --name b6
      exec:
        - ip addr add 10.2.23.2/24 dev eth1
        - ip addr add 2001:db8:2:23::2/64 dev eth1 nodad
        - ip route add default via 10.2.23.1
        - ip route add default via 2001:db8:2:23::1

    client:
      kind: linux
      labels: {pharos.role: client}
      cmd: lab hold
      sysctls:
        # A SYN that is sent again keeps its hash, and with it its next hop at the router, as between real machines.
        net.core.txrehash: 0
        net.ipv4.ip_local_port_range: 1024 65535
      exec:
        - ip addr add 10.0.31.2/24 dev eth1
        - ip addr add 10.0.31.3/24 dev eth1 # the drill greedy-client needs a second client
        - ip addr add 2001:db8:31::2/64 dev eth1 nodad
        - ip route add default via 10.0.31.1
        - ip route add default via 2001:db8:31::1

  links:
    - endpoints: ["core:eth3", "client:eth1"]
    - endpoints: ["core:eth1", "tor1:eth7"]
    - endpoints: ["tor1:eth1", "n1:eth1"]
    - endpoints: ["tor1:eth2", "n2:eth1"]
    - endpoints: ["tor1:eth3", "n3:eth1"]
    - endpoints: ["tor1:eth4", "b1:eth1"]
    - endpoints: ["tor1:eth5", "b2:eth1"]
    - endpoints: ["tor1:eth6", "b3:eth1"]
    - endpoints: ["core:eth2", "tor2:eth7"]
    - endpoints: ["tor2:eth1", "n4:eth1"]
    - endpoints: ["tor2:eth2", "n5:eth1"]
    - endpoints: ["tor2:eth3", "n6:eth1"]
    - endpoints: ["tor2:eth4", "b4:eth1"]
    - endpoints: ["tor2:eth5", "b5:eth1"]
    - endpoints: ["tor2:eth6", "b6:eth1"]
