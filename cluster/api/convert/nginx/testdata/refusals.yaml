# A return comes before all limits.
# (not needed: limit_req_zone $binary_remote_addr zone=slow:1m rate=1r/m)
vips:
  - name: vip-1
    addresses: [203.0.113.1]
    mode: arp
listeners:
  # What nginx refuses by itself can lead on to another place.
  - name: http-8241
    vip: vip-1
    port: 8241
    protocol: http
    limits: {body: 1048576}
    route_order: listed
    routes:
      - {name: shop-slash, path_exact: /shop, redirect: {path: /shop/, status: 301}}
      - name: shop
        path_regex: "(?s)/shop/.*"
        query:
          - {name: beta, regex: "(?:[^0]|0.).*"}
        pool: beta
        rewrite: {host: "beta:8080", reverse: true}
      - {name: shop-2, path: /shop/, pool: shop, rewrite: {host: "shop:8080", reverse: true}}
      - {name: staff-denied, path_regex: "(?s)/staff.*", redirect: {path: "/login?", status: 302}, variables: true}
      # Ask 8241: / /shop/a /shop/a?beta=1 /staff /gone
      - name: gone
        path_regex: "(?s)/gone.*"
        redirect: {scheme: https, host: www.example.com, path: "/search?", status: 302}
        variables: true
      - {name: rest, redirect: {scheme: https, host: www.example.com, path: "/search?", status: 302}, variables: true}
  - name: http-8242
    vip: vip-1
    port: 8242
    protocol: http
    limits: {body: 1048576}
    routes:
      # Ask 8242: /a.js /app/a
      - {name: rest, files: {root: /srv/refusals, fallback: /index.html}}
  - name: http-8243
    vip: vip-1
    port: 8243
    protocol: http
    limits: {body: 1048576}
    routes:
      # Ask 8243: /health /health?again /health?more
      - {name: health, path_exact: /health, respond: {status: 200, content_type: text/plain, body: ok}}
  # Without $uri/, try_files looks into no directory.
  - name: http-8244
    vip: vip-1
    port: 8244
    protocol: http
    limits: {body: 1048576}
    routes:
      # Ask 8244: / /a.js /assets/
      - {name: root, files: {root: /srv/refusals, index: none}}
  # The order of try_files counts.
  - name: http-8245
    vip: vip-1
    port: 8245
    protocol: http
    limits: {body: 1048576}
    routes:
      # Ask 8245: / /a.js /assets/a.css /orders/1
      - {name: root, files: {root: /srv/refusals, index: none, fallback: /missing.html}}
pools:
  - name: beta
    servers:
      - {name: beta, address: "beta:8080"}
  - name: shop
    servers:
      - {name: shop, address: "shop:8080"}
