# The lab of ARP and NDP mode: three nodes that share VIPs on one switch, without a router.
#
#   n1, n2, n3 ---\
#   b1, b2, b3 --- sw1   one segment: 10.0.50.0/24, 2001:db8:50::/64
#   client     ---/
#
# This file is containerlab's own format, and the one description of the lab: `pharos lab up --topology l2` brings it up
# with plain network namespaces, without a container engine. containerlab joins links to a bridge, and leaves its making to
# you: `ip link add sw1 type bridge && ip link set sw1 up` first. The switch's ports are interfaces of the host there, so
# their names begin with the switch's.
name: l2

topology:
  defaults:
    image-pull-policy: Never
    privileged: false
    cap-add: [NET_ADMIN, NET_RAW, SYS_NICE] # SYS_NICE: BFD is on time, whatever else runs
  kinds:
    linux:
      image: pharos:lab
      network-mode: none
      restart-policy: "no" # a machine that is dead stays so
  nodes:
    sw1:
      kind: bridge
      labels: {pharos.role: switch}

    n1:
      kind: linux
      labels: {pharos.role: node}
      cmd: serve --wait
      cap-add: [SYS_ADMIN] # to load programs into the kernel: steering. Docker 20.10 has no word for CAP_BPF
      sysctls:
        net.ipv4.ip_local_port_range: 10000 65535
        # A node sees to these by itself, but for a container's, which it cannot write: its kernel does not answer for VIPs.
        net.ipv4.conf.all.arp_ignore: 1
        net.ipv4.conf.all.arp_announce: 2
        net.ipv4.conf.lo.arp_ignore: 1
        net.ipv4.conf.lo.arp_announce: 2
      exec:
        - ip addr add 10.0.50.11/24 dev eth1
        - ip addr add 2001:db8:50::11/64 dev eth1 nodad

    n2:
      kind: linux
      labels: {pharos.role: node}
      cmd: serve --wait
      cap-add: [SYS_ADMIN]
      sysctls:
        net.ipv4.ip_local_port_range: 10000 65535
        net.ipv4.conf.all.arp_ignore: 1
        net.ipv4.conf.all.arp_announce: 2
        net.ipv4.conf.lo.arp_ignore: 1
        net.ipv4.conf.lo.arp_announce: 2
      exec:
        - ip addr add 10.0.50.12/24 dev eth1
        - ip addr add 2001:db8:50::12/64 dev eth1 nodad

    n3:
      kind: linux
      labels: {pharos.role: node}
      cmd: serve --wait
      cap-add: [SYS_ADMIN]
      sysctls:
        net.ipv4.ip_local_port_range: 10000 65535
        net.ipv4.conf.all.arp_ignore: 1
        net.ipv4.conf.all.arp_announce: 2
        net.ipv4.conf.lo.arp_ignore: 1
        net.ipv4.conf.lo.arp_announce: 2
      exec:
        - ip addr add 10.0.50.13/24 dev eth1
        - ip addr add 2001:db8:50::13/64 dev eth1 nodad

    b1:
      kind: linux
      labels: {pharos.role: backend}
      cmd: lab backend --listen :8080 --tcp :8081 --name b1
      exec:
        - ip addr add 10.0.50.21/24 dev eth1
        - ip addr add 2001:db8:50::21/64 dev eth1 nodad

    b2:
      kind: linux
      labels: {pharos.role: backend}
      cmd: lab backend --listen :8080 --tcp :8081 --name b2
      exec:
        - ip addr add 10.0.50.22/24 dev eth1
        - ip addr add 2001:db8:50::22/64 dev eth1 nodad

    b3:
      kind: linux
      labels: {pharos.role: backend}
      cmd: lab backend --listen :8080 --tcp :8081 --name b3
      exec:
        - ip addr add 10.0.50.23/24 dev eth1
        - ip addr add 2001:db8:50::23/64 dev eth1 nodad

    client:
      kind: linux
      labels: {pharos.role: client}
      cmd: lab hold
      sysctls:
        net.ipv4.ip_local_port_range: 1024 65535
      exec:
        - ip addr add 10.0.50.31/24 dev eth1
        - ip addr add 10.0.50.32/24 dev eth1 # the drill greedy-client needs a second client
        - ip addr add 2001:db8:50::31/64 dev eth1 nodad

  links:
    - endpoints: ["sw1:sw1-n1", "n1:eth1"]
    - endpoints: ["sw1:sw1-n2", "n2:eth1"]
    - endpoints: ["sw1:sw1-n3", "n3:eth1"]
    - endpoints: ["sw1:sw1-b1", "b1:eth1"]
    - endpoints: ["sw1:sw1-b2", "b2:eth1"]
    - endpoints: ["sw1:sw1-b3", "b3:eth1"]
    - endpoints: ["sw1:sw1-client", "client:eth1"]
