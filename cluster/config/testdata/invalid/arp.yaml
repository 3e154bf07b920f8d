vips:
  - name: web
    addresses: [198.51.100.1]
    mode: arp
    neighbors: [tor1]
    communities: [65000:1]
    large_communities: [65000:1:1]
    med: 0
    as_path_prepend: 1
    local_preference: 1
    site: standby
  - name: bgp
    addresses: [198.51.100.2]
    arp: {}
  - name: office
    addresses: [198.51.100.3]
    mode: arp
    nodes: [n1]
    arp:
      interface: a/b
      priority: 255
      nodes: [{name: n2, priority: 1}, {name: n1}, {name: n1, interface: lo, priority: 0}]
      preempt: maybe
      preempt_delay: 2h
      takeover: never
      lease: 20ms
      leases: 50ms
  - name: home
    addresses: [198.51.100.4]
    mode: vrrp
    arp:
      interface: interface-too-long
neighbors:
  - {name: tor1, address: 10.0.0.1, asn: 65000, local_asn: 65010, nodes: [n1]}
