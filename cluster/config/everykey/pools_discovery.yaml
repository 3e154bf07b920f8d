  - name: found
    servers_from: {dns: _http._tcp.app.internal, max: 20}
    servers_by_dns:
      - {name: east, dns: _http._tcp.east.internal, max: 10, weight: 2, zone: east, max_requests: 50}
      - {name: sorry, dns: "sorry.internal:8080", backup: true, unchecked: true, connection: {send_proxy: v2}}
    health_check: {}
    resolvers:
      addresses: [10.0.0.53, "[2001:db8::53]:5353"]
      names: ["consul.internal:8600"]
      family: ipv4
      timeout: 1s
      min_ttl: 10s
      max_ttl: 5m
      hold_missing: 30s
      hold_failed: 1h
  - name: listed
    servers_from: {file: /etc/pharos/servers}
  - name: pods
    services: [{cluster: prod, service: default/shop, port: 80, protocol: tcp, weight: 9}]
