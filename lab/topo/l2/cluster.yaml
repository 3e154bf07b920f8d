# The configuration with which the lab's cluster starts. Each VIP has one holder at a time;
# several spread over the nodes.
vips:
  - {name: web, addresses: [10.0.50.100, "2001:db8:50::100"], mode: arp}
  - {name: web2, addresses: [10.0.50.101, "2001:db8:50::101"], mode: arp}
  - {name: web3, addresses: [10.0.50.102, "2001:db8:50::102"], mode: arp}

listeners:
  - {name: web, vip: web, port: 80, protocol: http, pool: web}
  - {name: echo, vip: web, port: 81, protocol: tcp, pool: echo}
  - {name: web2, vip: web2, port: 80, protocol: http, pool: web}
  - {name: echo2, vip: web2, port: 81, protocol: tcp, pool: echo}
  - {name: web3, vip: web3, port: 80, protocol: http, pool: web}
  - {name: echo3, vip: web3, port: 81, protocol: tcp, pool: echo}

pools:
  - name: web
    health_check: {http: /healthz, interval: 500ms, fall: 3, rise: 2}
    servers:
      - {name: b1, address: "10.0.50.21:8080"}
      - {name: b2, address: "10.0.50.22:8080"}
      - {name: b3, address: "10.0.50.23:8080"}
  - name: echo
    health_check: {interval: 500ms, fall: 3, rise: 2}
    servers:
      - {name: b1, address: "10.0.50.21:8081"}
      - {name: b2, address: "10.0.50.22:8081"}
      - {name: b3, address: "10.0.50.23:8081"}
