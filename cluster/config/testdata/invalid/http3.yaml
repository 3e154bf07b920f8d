vips:
  - {name: web, addresses: [198.51.100.1]}
  - {name: wide, addresses: [198.51.100.2]}
certificates:
  - {name: site, files: {chain: /etc/site.pem}}
listeners:
  - {name: first, vip: web, port: 443, protocol: https, pool: app, tls: {certificates: [site]}, http3: true, http2: false}
  - {name: after, vip: web, port: 443, protocol: udp, pool: plain}
  - {name: before, vip: web, port: 444, protocol: udp, pool: plain, dataplane: kernel}
  - {name: second, vip: web, port: 444, protocol: https, pool: app, tls: {certificates: [site]}, http3: true}
  - {name: twice, vip: web, port: 443, protocol: https, pool: app, tls: {certificates: [site]}, http3: true}
  - {name: without_tls, vip: web, port: 80, protocol: http, pool: app, http3: true}
  - {name: beside_http, vip: web, port: 80, protocol: udp, pool: plain}
  - {name: proxied, vip: web, port: 445, protocol: https, pool: app, tls: {certificates: [site]}, http3: true, accept_proxy: [10.0.0.0/8], direct_clients: refuse}
  - {name: also_direct, vip: web, port: 446, protocol: https, pool: app, tls: {certificates: [site]}, http3: true, accept_proxy: [10.0.0.0/8]}
  - {name: passes_all, vip: web, port: 447, protocol: https, pool: app, tls: {certificates: [site]}, http3: true, others: {tls: first}}
  - {name: high, vip: web, port: 8443, protocol: https, pool: app, tls: {certificates: [site]}, http3: true}
  - {name: low, vip: web, port: 448, protocol: tcp, pool: plain, others: {tls: high}}
  - {name: shadowed, vip: wide, port: 443, protocol: https, pool: app, tls: {certificates: [site]}, http3: true}
  - {name: all, vip: wide, port: 53, protocol: udp, pool: plain, dataplane: kernel, forward: {mode: tunnel, all_ports: true}}
  - {name: far, vip: wide, port: 449, protocol: tcp, pool: plain, others: {tls: first}}
  - {name: guessed, vip: web, port: 450, protocol: https, pool: app, tls: {certificates: [site]}, quic: true}
pools:
  - name: app
    servers: [{name: a, address: "10.0.0.1:80"}]
  - name: plain
    servers: [{name: a, address: "10.0.0.1:53"}]
