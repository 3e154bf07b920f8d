# Three nodes share VIPs in ARP mode on one switch, without a router.
#
#   n1, n2, n3 ---\
#   b1, b2, b3 --- sw1   one segment: 10.0.50.0/24, 2001:db8:50::/64
#   client     ---/
#
# containerlab creates the bridge sw1 on the host. Its ports are interfaces of the host, so their names start with sw1.
#
# Start it with `containerlab deploy -t l2.clab.yml`, or without containers with `pharos lab up --topology FILE`.
# See `pharos docs labs`.
name: l2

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
        PHAROS_PEERS: 10.0.50.11,10.0.50.12,10.0.50.13
        PHAROS_SECRET_FILE: /lab/ca/ca.key
        PHAROS_CONFIG_FILE: /lab/cluster.yaml
      binds:
        - __clabDir__/.tls/ca:/lab/ca:ro # containerlab generates this CA for each lab, and its key serves as the secret
        - l2/cluster.yaml:/lab/cluster.yaml:ro
      cap-add: [SYS_ADMIN] # to load the eBPF programs for steering; Docker 20.10 does not support CAP_BPF
      sysctls:
        net.ipv4.ip_local_port_range: 10000 65535
        # The kernel must not answer ARP for VIPs. A node sets these itself, except in a container, where it cannot.
        net.ipv4.conf.all.arp_ignore: 1
        net.ipv4.conf.all.arp_announce: 2
        net.ipv4.conf.lo.arp_ignore: 1
        net.ipv4.conf.lo.arp_announce: 2
  nodes:
    sw1:
      kind: bridge
      labels: {pharos.role: switch}

    n1:
      group: nodes
      env: {PHAROS_NODE_ADDRESS: "10.0.50.11,2001:db8:50::11"}
      exec:
        - ip addr add 10.0.50.11/24 dev eth1
        - ip addr add 2001:db8:50::11/64 dev eth1 nodad

    n2:
      group: nodes
      env: {PHAROS_NODE_ADDRESS: "10.0.50.12,2001:db8:50::12"}
      exec:
        - ip addr add 10.0.50.12/24 dev eth1
        - ip addr add 2001:db8:50::12/64 dev eth1 nodad

    n3:
      group: nodes
      env: {PHAROS_NODE_ADDRESS: "10.0.50.13,2001:db8:50::13"}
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
