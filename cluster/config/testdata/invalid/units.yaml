vips: [{name: web, addresses: [192.0.2.1]}]
listeners:
  - name: http
    vip: web
    port: 8k
    protocol: http
    http2: yes
    limits: {body: 10Mb, header_size: 1MB, header_line: lots, header_fields: "010"}
    timeouts: {header: "5", idle: 1y, exchange: 999999d, tunnel: 2 days}
    routes:
      - {name: a, pool: app, max_body: 99999999999T, bandwidth: {rate: 10Mbit/s, after: ""}}
pools: [{name: app, slow_start: 52w, servers: [{name: a, address: "10.0.0.1:80", weight: "", backup: "null"}]}]
