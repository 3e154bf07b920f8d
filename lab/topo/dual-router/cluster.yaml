# The configuration with which the lab's cluster starts. The lab fills in the password.
vips:
  - name: web
    addresses: [198.51.100.1, "2001:db8:100::1"]

# Each node speaks with both routers, and of each family over that family.
neighbors:
  - {name: tor1-n1-ipv4, address: 10.1.11.1, asn: 65001, local_asn: 65010, password: "${PHAROS_LAB_PASSWORD}", bfd: {}, nodes: [n1]}
  - {name: tor1-n1-ipv6, address: "2001:db8:1:11::1", asn: 65001, local_asn: 65010, password: "${PHAROS_LAB_PASSWORD}", bfd: {}, nodes: [n1]}
  - {name: tor2-n1-ipv4, address: 10.2.11.1, asn: 65002, local_asn: 65010, password: "${PHAROS_LAB_PASSWORD}", bfd: {}, nodes: [n1]}
  - {name: tor2-n1-ipv6, address: "2001:db8:2:11::1", asn: 65002, local_asn: 65010, password: "${PHAROS_LAB_PASSWORD}", bfd: {}, nodes: [n1]}
  - {name: tor1-n2-ipv4, address: 10.1.12.1, asn: 65001, local_asn: 65010, password: "${PHAROS_LAB_PASSWORD}", bfd: {}, nodes: [n2]}
  - {name: tor1-n2-ipv6, address: "2001:db8:1:12::1", asn: 65001, local_asn: 65010, password: "${PHAROS_LAB_PASSWORD}", bfd: {}, nodes: [n2]}
  - {name: tor2-n2-ipv4, address: 10.2.12.1, asn: 65002, local_asn: 65010, password: "${PHAROS_LAB_PASSWORD}", bfd: {}, nodes: [n2]}
  - {name: tor2-n2-ipv6, address: "2001:db8:2:12::1", asn: 65002, local_asn: 65010, password: "${PHAROS_LAB_PASSWORD}", bfd: {}, nodes: [n2]}
  - {name: tor1-n3-ipv4, address: 10.1.13.1, asn: 65001, local_asn: 65010, password: "${PHAROS_LAB_PASSWORD}", bfd: {}, nodes: [n3]}
  - {name: tor1-n3-ipv6, address: "2001:db8:1:13::1", asn: 65001, local_asn: 65010, password: "${PHAROS_LAB_PASSWORD}", bfd: {}, nodes: [n3]}
  - {name: tor2-n3-ipv4, address: 10.2.13.1, asn: 65002, local_asn: 65010, password: "${PHAROS_LAB_PASSWORD}", bfd: {}, nodes: [n3]}
  - {name: tor2-n3-ipv6, address: "2001:db8:2:13::1", asn: 65002, local_asn: 65010, password: "${PHAROS_LAB_PASSWORD}", bfd: {}, nodes: [n3]}

listeners:
  - {name: web, vip: web, port: 80, protocol: http, pool: web}
  - {name: echo, vip: web, port: 81, protocol: tcp, pool: echo}

pools:
  - name: web
    health_check: {http: /healthz, interval: 500ms, fall: 3, rise: 2}
    servers:
      - {name: b1, address: "10.0.0.21:8080"}
      - {name: b2, address: "10.0.0.22:8080"}
      - {name: b3, address: "10.0.0.23:8080"}
  - name: echo
    health_check: {interval: 500ms, fall: 3, rise: 2}
    servers:
      - {name: b1, address: "10.0.0.21:8081"}
      - {name: b2, address: "10.0.0.22:8081"}
      - {name: b3, address: "10.0.0.23:8081"}
