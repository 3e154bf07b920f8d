# The configuration with which the cluster of site east starts.
vips:
  - name: web
    addresses: [198.51.100.1, "2001:db8:100::1"]
    site: active

neighbors:
  - {name: tor1-n1, address: 10.1.1.1, asn: 65001, local_asn: 65010, bfd: {}, nodes: [n1]}
  - {name: tor1-n2, address: 10.1.2.1, asn: 65001, local_asn: 65010, bfd: {}, nodes: [n2]}
  - {name: tor1-n3, address: 10.1.3.1, asn: 65001, local_asn: 65010, bfd: {}, nodes: [n3]}

listeners:
  - {name: web, vip: web, port: 80, protocol: http, pool: web}
  - {name: echo, vip: web, port: 81, protocol: tcp, pool: echo}

pools:
  - name: web
    health_check: {http: /healthz, interval: 500ms, fall: 3, rise: 2}
    servers:
      - {name: b1, address: "10.1.21.2:8080"}
      - {name: b2, address: "10.1.22.2:8080"}
      - {name: b3, address: "10.1.23.2:8080"}
  - name: echo
    health_check: {interval: 500ms, fall: 3, rise: 2}
    servers:
      - {name: b1, address: "10.1.21.2:8081"}
      - {name: b2, address: "10.1.22.2:8081"}
      - {name: b3, address: "10.1.23.2:8081"}
