# Three nodes share a VIP behind a router that spreads flows by ECMP.
#
#   client --- tor1 --- n1, n2, n3   (BGP: router AS 65000, nodes AS 65010)
#                  \--- b1, b2, b3   (backends)
#
# Start it with `containerlab deploy -t anycast.clab.yml`, or without containers with `pharos lab up --topology FILE`.
# See `pharos docs labs`.
name: anycast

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
    nodes:
      kind: linux
      labels: {pharos.role: node}
      cmd: serve --wait
      # The nodes form their cluster from these variables, as with `pharos init --peers`.
      env:
        PHAROS_PEERS: 10.0.1.2,10.0.2.2,10.0.3.2
        PHAROS_SECRET_FILE: /lab/ca/ca.key
        PHAROS_CONFIG_FILE: /lab/cluster.yaml
      binds:
        - __clabDir__/.tls/ca:/lab/ca:ro # containerlab generates this CA for each lab, and its key serves as the secret
        - anycast/cluster.yaml:/lab/cluster.yaml:ro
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
      binds:
        - anycast/zebra.conf:/etc/frr/zebra.conf
        - anycast/bgpd.conf:/etc/frr/bgpd.conf
        - anycast/bfdd.conf:/etc/frr/bfdd.conf
        - anycast/vtysh.conf:/etc/frr/vtysh.conf
      sysctls:
        net.ipv4.ip_forward: 1
        net.ipv6.conf.all.forwarding: 1
        # ECMP by the flow's addresses and ports. Over veth the kernel takes the sending socket's own hash for that:
        # see net.core.txrehash of the client.
        net.ipv4.fib_multipath_hash_policy: 1
        net.ipv6.fib_multipath_hash_policy: 1
      exec:
        - ip addr add 10.0.1.1/24 dev eth1
        - ip addr add 2001:db8:1::1/64 dev eth1 nodad
        - ip addr add 10.0.2.1/24 dev eth2
        - ip addr add 2001:db8:2::1/64 dev eth2 nodad
        - ip addr add 10.0.3.1/24 dev eth3
        - ip addr add 2001:db8:3::1/64 dev eth3 nodad
        - ip addr add 10.0.21.1/24 dev eth4
        - ip addr add 2001:db8:21::1/64 dev eth4 nodad
        - ip addr add 10.0.22.1/24 dev eth5
        - ip addr add 2001:db8:22::1/64 dev eth5 nodad
        - ip addr add 10.0.23.1/24 dev eth6
        - ip addr add 2001:db8:23::1/64 dev eth6 nodad
        - ip addr add 10.0.31.1/24 dev eth7
        - ip addr add 2001:db8:31::1/64 dev eth7 nodad

    n1:
      group: nodes
      exec:
        - ip addr add 10.0.1.2/24 dev eth1
        - ip addr add 2001:db8:1::2/64 dev eth1 nodad
        - ip route add default via 10.0.1.1
        - ip route add default via 2001:db8:1::1

    n2:
      group: nodes
      exec:
        - ip addr add 10.0.2.2/24 dev eth1
        - ip addr add 2001:db8:2::2/64 dev eth1 nodad
        - ip route add default via 10.0.2.1
        - ip route add default via 2001:db8:2::1

    n3:
      group: nodes
      exec:
        - ip addr add 10.0.3.2/24 dev eth1
        - ip addr add 2001:db8:3::2/64 dev eth1 nodad
        - ip route add default via 10.0.3.1
        - ip route add default via 2001:db8:3::1

    b1:
      kind: linux
      labels: {pharos.role: backend}
      cmd: lab backend --listen :8080 --tcp :8081 --name b1
      exec:
        - ip addr add 10.0.21.2/24 dev eth1
        - ip addr add 2001:db8:21::2/64 dev eth1 nodad
        - ip route add default via 10.0.21.1
        - ip route add default via 2001:db8:21::1

    b2:
      kind: linux
      labels: {pharos.role: backend}
      cmd: lab backend --listen :8080 --tcp :8081 --name b2
      exec:
        - ip addr add 10.0.22.2/24 dev eth1
        - ip addr add 2001:db8:22::2/64 dev eth1 nodad
        - ip route add default via 10.0.22.1
        - ip route add default via 2001:db8:22::1

    b3:
      kind: linux
      labels: {pharos.role: backend}
      cmd: lab backend --listen :8080 --tcp :8081 --name b3
      exec:
        - ip addr add 10.0.23.2/24 dev eth1
        - ip addr add 2001:db8:23::2/64 dev eth1 nodad
        - ip route add default via 10.0.23.1
        - ip route add default via 2001:db8:23::1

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
    - endpoints: ["tor1:eth1", "n1:eth1"]
    - endpoints: ["tor1:eth2", "n2:eth1"]
    - endpoints: ["tor1:eth3", "n3:eth1"]
    - endpoints: ["tor1:eth4", "b1:eth1"]
    - endpoints: ["tor1:eth5", "b2:eth1"]
    - endpoints: ["tor1:eth6", "b3:eth1"]
    - endpoints: ["tor1:eth7", "client:eth1"]
