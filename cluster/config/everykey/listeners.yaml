listeners:
  - name: https
    vip: web
    port: 443
    protocol: https
    pool: app
    tls:
      certificates: [api, www]
      strict_sni: true
      min_version: 1.2
      ciphers: [TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256]
      post_quantum: false
      client_auth: optional
      ignore_client_errors: [expired, revoked]
      client_ca: |
        -----BEGIN CERTIFICATE-----
        MIIBizCCATGgAwIBAgIUWte7cVmdOs877q+r4uCH1B54fC4wCgYIKoZIzj0EAwIw
        GjEYMBYGA1UEAwwPd3d3LmV4YW1wbGUuY29tMCAXDTI2MTEyNDIxMjYyMloYDzIx
        MjYxMDMxMjEyNjIyWjAaMRgwFgYDVQQDDA93d3cuZXhhbXBsZS5jb20wWTATBgcq
        hkjOPQIBBggqhkjOPQMBBwNCAAROZ0IhiYr1Skm+4kNXpmMQjp+dj6d1NfWC6WuV
        mSMbsPDpwNBtzdb10m7xRyhnEbRJ3CR9Fw9a4Kv9bLEIIFvwo1MwUTAdBgNVHQ4E
        FgQU0bD8XNjfaEkMJ6lMASTZ+klGvaUwHwYDVR0jBBgwFoAU0bD8XNjfaEkMJ6lM
        ASTZ+klGvaUwDwYDVR0TAQH/BAUwAwEB/zAKBggqhkjOPQQDAgNIADBFAiAtZmak
        QDa0TJXG8i4yNkrNpuKViY9JDkOHoDppIHvp5QIhAIN58OUesdPGBr84MD2FOShN
        EkmgV18EpZ5pJV4qelF2
        -----END CERTIFICATE-----
    http3: true
    hsts: {max_age: 8760h, include_subdomains: true, preload: true}
    http2: false
    trusted_sources: [10.0.0.0/8, 2001:db8::/32]
    client_address_header: X-Real-IP
    forwarded: true
    via: pharos
    underscores: refuse
    half_close: true
    unreachable_status: 503
    wait_for_body: always
    add_content_length: true
    failure_headers: {Access-Control-Allow-Origin: "https://www.example.com"}
    greedy_clients: serve
    utf8_targets: true
    path_normalization: merge_slashes
    route_order: listed
    limits: {header_fields: 50, header_line: 4096, header_size: 8192, body: 1048576}
    accept_proxy: [10.0.0.0/8]
    allow: [192.0.2.0/24, 2001:db8::/32]
    deny: [192.0.2.7/32]
    allow_files: [/etc/pharos/office.txt]
    deny_files: [/etc/pharos/blocked.txt]
    client_limit: {key: header, name: X-User, without_key: unlimited, rate: 100, burst: 200, ban: 1m, refusal_status: 403, connections: 50, connection_rate: 10, connection_burst: 30, ipv6_prefix: 56, exempt: [10.9.0.0/16]}
    accept_rates: [{zone: handshakes, rate: 500, burst: 100, timeout: 5s}]
    timeouts: {header: 5s, idle: 30s, exchange: 2m, tunnel: 30m}
    access_log: false
    error_pages:
      - status: [502, 503]
        content_type: text/html; charset=utf-8
        body: |
          <h1>Sorry</h1>
          <p>We are back soon.</p>
    routes:
      - name: payments
        hosts: [api.example.com, "*.example.com"]
        path: /v1/payments
        methods: [GET, POST]
        headers: [{name: X-Version, value: "2"}, {name: X-Beta, regex: "a+"}, {name: X-Old, absent: true}, {name: X-Any}]
        cookies: [{name: beta, value: "1"}]
        query: [{name: q, value: a b}]
        sources: [10.0.0.0/8]
        split: [{pool: app, weight: 90}, {pool: shadow, weight: 0}]
        mirror: {pool: shadow, percent: 12.5}
        rewrite:
          path: /v2
          host: backend.internal:8080
          request_headers: {set: {X-A: b}, add: {X-B: c}, remove: [X-C]}
          response_headers: {set: {X-D: e}, add: {X-E: f}, remove: [Server]}
          success_headers: {set: {Cache-Control: max-age=3600}, add: {X-F: g}, remove: [Expires]}
      - {name: exact, path_exact: /, pool: app}
      - {name: regex, path_regex: "/u/([0-9]+)", pool: app, rewrite: {path: /user/$1}}
      - {name: moved, host: old.example.com, redirect: {scheme: https, host: www.example.com, port: 8443, path: /new, prefix: true, status: 301, headers: {X-Moved: "yes"}}}
      - {name: closed, path: /closed, respond: {status: 403, content_type: text/plain, body: "no", headers: {X-Why: maintenance}}}
  - name: http
    vip: web
    port: 80
    protocol: http
    redirect_https: {port: 8443, status: 307}
    trusted_sources: [10.0.0.0/8]
    direct_clients: refuse
  - name: passthrough
    vip: web
    port: 8443
    protocol: tls
    pool: plain
    without_tls: serve
    server_names:
      - {names: [a.example.com, "*.b.example.com"], pool: forwarded}
    others: {server_names: [{names: [mqtt.example.com], listener: mqtt}], alpn: [{protocols: [mqtt], listener: mqtt}], http: http, tcp: dns-tcp}
  - {name: dns-tcp, vip: web, port: 53, protocol: tcp, pool: plain, client_limit: {rate: 0.5}, others: {tls: mqtt}}
  - name: mqtt
    vip: web
    port: 8883
    protocol: tcp
    pool: plain
    tls: {certificates: [www], alpn: [mqtt]}
    connection_routes:
      - {name_regex: 'admin\..*', not_sources: [10.0.0.0/8], close: true}
      - {sources: [10.1.0.0/16], not_name_regex: 'www\..*', pool: plain}
      - {when: [{pool: plain, servers: 2, not: true}], close: true}
    first_bytes:
      wait: 2s
      rules:
        - {paths: [/mqtt], path_prefixes: [/ws/], ignore_case: true, pool: plain}
        - {hex: ["4d515454"], offset: 4, pool: plain}
        - {headers: {Upgrade: websocket}, alpn: [mqtt], pool: plain}
        - {path_regex: '.*\.js', header_regexes: {Host: 'static\..*'}, pool: plain}
        - {http: true, pool: plain}
  - {name: dns-udp, vip: web, port: 53, protocol: udp, pool: plain, datagrams: {requests: 2, responses: 1}, timeouts: {idle: 10s}, access_log: true}
  - {name: syslog, vip: web, port: 514, protocol: tcp, pool: syslog, dataplane: kernel, forward: {mode: tunnel, server_down: reset, max_opening: 5000}}
  - {name: media, vip: media, port: 5060, protocol: udp, pool: media, dataplane: kernel, forward: {mode: dsr, count_flows: true, all_ports: true}}
