# The configuration with which the cluster of site west starts.
vips:
  - name: web
    addresses: [198.51.100.1, "2001:db8:100::1"]
    site: active

neighbors:
  - {name: tor2-n4, address: 10.2.1.1, asn: 65002, local_asn: 65020, bfd: {}, nodes: [n4]}
  - {name: tor2-n5, address: 10.2.2.1, asn: 65002, local_asn: 65020, bfd: {}, nodes: [n5]}
  - {name: tor2-n6, address: 10.2.3.1, asn: 65002, local_asn: 65020, bfd: {}, nodes: [n6]}

listeners:
  - {name: web, vip: web, port: 80, protocol: http, pool: web}
  - {name: echo, vip: web, port: 81, protocol: tcp, pool: echo}

pools:
  - name: web
    health_check: {http: /healthz, interval: 500ms, fall: 3, rise: 2}
    servers:
      - {name: b4, address: "10.2.21.2:8080"}
      - {name: b5, address: "10.2.22.2:8080"}
      - {name: b6, address: "10.2.23.2:8080"}
  - name: echo
    health_check: {interval: 500ms, fall: 3, rise: 2}
    servers:
      - {name: b4, address: "10.2.21.2:8081"}
      - {name: b5, address: "10.2.22.2:8081"}
      - {name: b6, address: "10.2.23.2:8081"}
