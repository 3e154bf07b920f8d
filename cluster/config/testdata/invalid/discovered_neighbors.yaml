neighbors:
  - {name: nowhere, asn: external, local_asn: 65010}
  - {name: both, address: 10.0.0.1, interface: eth1, gateway: ipv4, asn: 65000, local_asn: 65010}
  - {name: options, interface: eth2, asn: external, local_asn: 65010, passive: true, multihop: 2, source: "2001:db8::1", next_hops: {n1: [10.0.0.2]}, local_preference: 5}
  - {name: twice, interface: eth2, asn: external, local_asn: 65010}
  - {name: thrice, interface: eth2, asn: external, local_asn: 65010, nodes: [n1]}
  - {name: loopback, interface: lo, asn: internal, local_asn: external}
  - {name: highest, gateway: ipv6, asn: 4294967295, local_asn: 65010, source: {n1: 10.0.0.2}}
  - {name: shared, gateway: ipv4, asn: external, local_asn: 65010, source: 10.0.0.2}
  - {name: no-asn, interface: eth3, asn: external, nodes: [n3]}
  - {name: one-asn, interface: eth4, asn: 65011, nodes: [n1, n3], as_path_prepend: 1}
nodes:
  - {name: n1, asn: 65011}
  - {name: n2, asn: 65012}
