pools:
  - name: app
    balance: header_hash
    hash: {name: X-User, bound: 1.5, by_machine: true}
    health_check:
      http: /healthz
      method: GET
      host: app.internal
      headers: {X-Probe: "1"}
      expect_status: [204, "200-202", 301]
      body: ^ok$
      tls: {server_name: app.internal, insecure_skip_verify: true}
      interval: 3s
      timeout: 1s
      fall: 2
      rise: 4
      fast_interval: 500ms
      down_interval: 10s
    max_fails: 3
    fail_timeout: 20s
    outlier: {consecutive_5xx: 10, consecutive_errors: -1, base_ejection: 10s, max_ejection: 1m, max_share: 0.25}
    slow_start: 0s
    fail_open: false
    max_requests: 1000
    max_requests_per_server: 100
    queue: 50
    queue_timeout: 2s
    adaptive: {min: 5, max: 500, tolerance: 2}
    retry: {budget: 0.1, min_per_second: 5}
    persistence: {cookie: SERVERID, format: hidden, preserve: true, max_idle: 30m, max_life: 8h, secure: true, http_only: false, same_site: none, domain: example.com, path: /app}
    tls:
      server_name: app.internal
      ca: |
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
      certificate: www
    http2: true
    timeouts: {connect: 1s, response: 30s, idle: 2s}
    servers:
      - {name: node_01, address: 10.0.1.10:8080, weight: 3, zone: east, max_requests: 20}
      - {name: node_02, address: "unix:/run/app.sock", weight: 0, backup: true, unchecked: true}
      - {name: node_03, address: "app.internal:8080", check_port: 8009}
      - {name: node_04, address: 10.0.1.11:8080, connection: {send_proxy: v1}}
      - {name: node_05, address: 10.0.2.10:8443, connection: {tls: {server_name: far.internal}, http2: true}}
  - name: shadow
    slow_start: 30s
    health_check: {grpc: ""}
    tls: {insecure_skip_verify: true, send_host: true}
    send_proxy: v2
    servers: [{name: a, address: 10.0.1.20:80}]
  - name: broker
    tls: {server_name: mqtt.internal, alpn: [mqtt]}
    servers: [{name: a, address: 10.0.1.50:8883}]
  - name: plain
    health_check: {}
    servers: [{name: a, address: 10.0.1.30:53}]
  - name: forwarded
    tls_sessions: 30000
    all_backups: true
    servers: [{name: a, address: 10.0.1.60:443}]
  - name: media
    balance: least_conn
    servers: [{name: a, address: 10.0.1.41:5060}]
  - name: php
    servers: [{name: a, address: 10.0.1.42:9000}]
  - name: perl
    servers: [{name: a, address: 10.0.1.42:3031}]
  - name: syslog
    servers: [{name: a, address: 10.0.1.40:514}]
  - name: albums
    balance: uri_hash
    hash: {ignore_query: true, segments: 2, length: 64}
    servers:
      - {name: albums-1, address: 10.0.9.10:8080}
