vips:
  - {name: office, addresses: [192.0.2.1], mode: arp}
neighbors:
  - {name: tor, address: 10.0.0.1, asn: 65000, local_asn: 65010, slow_start: 1m}
nodes:
  - {name: n1, weight: 4}
  - {name: n2, weight: 0}
  - {name: n3, weight: 101}
  - {name: n4}
  - {name: n1, weight: 2}
steering: {enabled: false}
