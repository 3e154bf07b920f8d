vips:
  - {name: web, addresses: [198.51.100.1]}
certificates:
  - name: api
    chain: |
      -----BEGIN CERTIFICATE-----
      MIIBijCCATGgAwIBAgIUO39YM0FLzS4jh5KzSsFUKKMJPh8wCgYIKoZIzj0EAwIw
      GjEYMBYGA1UEAwwPYXBpLmV4YW1wbGUuY29tMCAXDTI2MTEyNDIxMjYyMloYDzIx
      MjYxMDMxMjEyNjIyWjAaMRgwFgYDVQQDDA9hcGkuZXhhbXBsZS5jb20wWTATBgcq
      hkjOPQIBBggqhkjOPQMBBwNCAAQNjujoQszXP0MSoFvXvpUnSe4GgzgQStxo+pg2
      9Jlvx2CUOX0ebOGUp506yNq3CeIyZUpvjRjpY2wPrrX+mNzNo1MwUTAdBgNVHQ4E
      FgQUr0jUqL3CwPaoKCyMNf8rnty2vlMwHwYDVR0jBBgwFoAUr0jUqL3CwPaoKCyM
      Nf8rnty2vlMwDwYDVR0TAQH/BAUwAwEB/zAKBggqhkjOPQQDAgNHADBEAiBT7LzA
      QL51vfchjWhuULL51eVAHB4wERyOpz5L+dd1yQIgF0+PIExgejnDoVWNJoYH4ku8
      jTc5Rm3iEnEk+LTMG7Q=
      -----END CERTIFICATE-----
    key: |
      -----BEGIN EC PRIVATE KEY-----
      MHcCAQEEIJUPApQumXxsdNAiEwuwqenGfsFa7JYwkfeoWGeTkVl4oAoGCCqGSM49
      AwEHoUQDQgAEDY7o6ELM1z9DEqBb176VJ0nuBoM4EErcaPqYNvSZb8dglDl9Hmzh
      lKedOsjatwniMmVKb40Y6WNsD661/pjczQ==
      -----END EC PRIVATE KEY-----
listeners:
  - name: a
    vip: web
    port: 1
    protocol: https
    pool: p
    tls:
      certificates: [api, api, wwww]
      min_version: 1.1
      ciphers: [TLS_AES_128_GCM_SHA256, TLS_RSA_WITH_RC4_128_SHA, TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA265, ECDHE-ECDSA-AES128]
      client_auth: maybe
      client_ca: not PEM
    hsts: {max_age: 1h, preload: true}
    trusted_sources: [10.0.0.1/8, 0.0.0.0,  "::ffff:10.0.0.0/104", ten, 10.0.0.0/8, 10.0.0.0/8]
    via: pharos proxy
    underscores: perhaps
    limits: {header_fields: 0, header_line: 10, header_size: 1000000, body: -1}
    accept_proxy: []
    client_limit: {key: cookie, connections: 1, ipv6_prefix: 129}
    timeouts: {header: 1ms, idle: 0s, exchange: 169h, tunnel: 5}
    error_pages:
      - {status: [200, 503, 503], content_type: html}
      - {status: [503]}
      - {body: x}
  - name: b
    vip: web
    port: 2
    protocol: https
    pool: p
    tls: {certificates: [api], min_version: "1.3", ciphers: [TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256], client_auth: require}
    hsts: {max_age: 1500ms}
    client_limit: {name: X-User, burst: 5}
  - {name: bb, vip: web, port: 22, protocol: tcp, pool: p, client_limit: {rate: 0.001, burst: 100}}
  - name: c
    vip: web
    port: 3
    protocol: https
    pool: p
    tls: {certificates: [], client_ca: ""}
    hsts:
    client_limit: {}
  - name: d
    vip: web
    port: 4
    protocol: http
    redirect_https: {port: 0, status: 302.5}
    client_limit: {key: header, rate: -1}
  - name: e
    vip: web
    port: 5
    protocol: http
    redirect_https: {port: 65536, status: 303}
    client_limit: {key: header, rate: many}
  - name: f
    vip: web
    port: 6
    protocol: tls
    server_names:
      - {names: [A.example.com, a.example.com., "*", "a.*.com", "*.com", 10.0.0.1, "a:443", münchen.example], pool: p}
      - {names: ["*.com", "-a", "a..b", a_b, "*.com"], pool: q}
      - {}
  - {name: g, vip: web, port: 7, protocol: http, routes: []}
  - {name: untrusting, vip: web, port: 7001, protocol: http, redirect_https: {}, client_address_header: X-Real-IP}
  - {name: forwarded, vip: web, port: 7002, protocol: http, redirect_https: {}, trusted_sources: [10.0.0.0/8], client_address_header: forwarded}
pools:
  - name: p
