# The configuration with which the lab's cluster starts.
vips:
  - name: web
    addresses: [198.51.100.1, "2001:db8:100::1"]

nodes:
  - {name: n1, asn: 65011}
  - {name: n2, asn: 65012}
  - {name: n3, asn: 65013}

neighbors:
  - {name: uplink1, interface: eth1, asn: external, bfd: {}}
  - {name: uplink2, interface: eth2, asn: external, bfd: {}}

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
