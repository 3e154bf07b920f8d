vips:
  - name: web
    addresses: [198.51.100.1, "2001:db8:100::1"]
    mode: bgp
    nodes: [n1, n2]
    neighbors: [tor1, reflector]
    communities: ["65000:100", no-export]
    large_communities: ["4200000001:1:2"]
    med: 5
    as_path_prepend: 1
    local_preference: 50
    site: standby
    min_healthy: 1
    fail_open: false
    probe: {interval: 200ms, timeout: 150ms, fall: 4}
  - name: plain
    addresses: [198.51.100.2]
    mode: bgp
  - name: office
    addresses: [10.0.50.100, "2001:db8:50::100"]
    mode: arp
    nodes: [n1, n2]
    arp:
      interface: eth1
      priority: 50
      nodes:
        - {name: n1, interface: bond0.50, priority: 150}
        - {name: n2, priority: 120}
      preempt: false
      preempt_delay: 30s
      takeover: strict
      lease: 500ms
  - name: home
    addresses: [10.0.60.100]
    mode: arp
    arp: {interface: eth2, priority: 60}
  - name: gateway
    addresses: [10.0.60.1, 198.51.100.9]
    mode: arp
    without_listener: true
  - name: outside
    addresses: [198.51.100.10]
    mode: arp
    group: site
    without_listener: true
  - name: inside
    addresses: [10.0.60.102]
    mode: arp
    group: site
    without_listener: true
  - name: database
    addresses: [10.0.60.101]
    mode: arp
    check: {postgres: {user: monitor}, port: 5432, interval: 1s, timeout: 1s, fall: 3, rise: 5}
    fail_open: false
  - name: media
    addresses: [198.51.100.77]
    mode: bgp
  - name: teams
    addresses: [198.51.100.80]
    mode: bgp
  - name: prod.203.0.113.65
    owner: kubernetes-prod
    addresses: [203.0.113.65]
    mode: arp
    without_listener: true
neighbors:
  - name: tor1
    address: 10.0.0.1
    port: 1179
    asn: 65000
    local_asn: 65010
    nodes: [n1, n2]
    hold_time: 9s
    connect_retry: 2s
    communities: ["65000:200"]
    large_communities: ["65000:1:200"]
    med: 0
    as_path_prepend: 2
    next_hops: {n1: [10.0.0.11]}
    password: "correct horse battery staple"
    ttl_security: 1
    local_role: customer
    bfd: {interval: 100ms, multiplier: 5}
  - name: reflector
    address: 10.0.0.2
    port: 179
    asn: 65010
    local_asn: 65010
    nodes: [n1]
    hold_time: 3s
    connect_retry: 1s
    local_preference: 200
  - name: tor2
    address: 10.0.1.1
    port: 179
    asn: 65000
    local_asn: 65010
    nodes: [n1]
    hold_time: 3s
    connect_retry: 1s
    multihop: 2
    passive: true
    source: 10.0.1.11
  - name: tor3
    address: "2001:db8:3::1"
    port: 179
    asn: 65000
    local_asn: 65010
    nodes: [n1, n2, n3]
    hold_time: 3s
    connect_retry: 1s
    source: {n1: "2001:db8:3::11", n2: "2001:db8:3::12"}
    announce_node: true
    slow_start: 1m
  - name: uplink1
    interface: eth1
    port: 179
    asn: external
    hold_time: 3s
    connect_retry: 1s
  - name: uplink2
    gateway: ipv4
    port: 179
    asn: 65002
    local_asn: 65010
    hold_time: 3s
    connect_retry: 1s
nodes:
  - name: n1
    zone: east
    weight: 4
    asn: 65011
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
    ocsp: "MAkKAQCgBDACBQA="
  - name: www
    chain: |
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
    key: "sealed:v1:c2VhbGVk"
  - name: shop
    acme:
      domains: [shop.example.com, "*.shop.example.com"]
      terms_agreed: true
      email: "admin@example.com"
      directory: "https://acme.example.com/directory"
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
      account: {id: kid-1, hmac: c2VjcmV0}
      challenge: dns-01
      dns:
        server: "10.0.0.53:5353"
        zone: example.com
        key: pharos-key
        algorithm: hmac-sha512
        secret: c2VjcmV0
        wait: 30s
      key_type: p384
      renew_before: 240h
  - name: mail
    files:
      chain: /etc/letsencrypt/live/mail.example.com/fullchain.pem
      key: /etc/letsencrypt/live/mail.example.com/privkey.pem
  - name: others
    files: {directory: /etc/letsencrypt/live}
  - name: checkout
    owner: shop
    acme: {domains: [shop.example.com], terms_agreed: true}
listeners:
  - name: https
    vip: web
    port: 443
    protocol: https
    pool: app
    tls:
      certificates: [api, www]
      strict_sni: true
      min_version: "1.2"
      ciphers: [TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256]
      post_quantum: false
      client_auth: optional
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
      ignore_client_errors: [expired, revoked]
    hsts: {max_age: 8760h, include_subdomains: true, preload: true}
    http2: false
    http3: true
    trusted_sources: ["10.0.0.0/8", "2001:db8::/32"]
    client_address_header: X-Real-IP
    forwarded: true
    via: pharos
    underscores: refuse
    limits: {header_fields: 50, header_line: 4096, header_size: 8192, body: 1048576}
    half_close: true
    wait_for_body: always
    add_content_length: true
    greedy_clients: serve
    utf8_targets: true
    accept_proxy: ["10.0.0.0/8"]
    allow: ["192.0.2.0/24", "2001:db8::/32"]
    deny: ["192.0.2.7/32"]
    allow_files: [/etc/pharos/office.txt]
    deny_files: [/etc/pharos/blocked.txt]
    client_limit:
      key: header
      name: X-User
      without_key: unlimited
      rate: 100
      burst: 200
      ban: 1m
      refusal_status: 403
      connections: 50
      connection_rate: 10
      connection_burst: 30
      ipv6_prefix: 56
      exempt: ["10.9.0.0/16"]
    accept_rates:
      - {zone: handshakes, rate: 500, burst: 100, timeout: 5s}
    timeouts: {header: 5s, idle: 30s, exchange: 2m, tunnel: 30m}
    access_log: false
    error_pages:
      - status: [502, 503]
        content_type: "text/html; charset=utf-8"
        body: |
          <h1>Sorry</h1>
          <p>We are back soon.</p>
    failure_headers: {Access-Control-Allow-Origin: "https://www.example.com"}
    unreachable_status: 503
    path_normalization: merge_slashes
    route_order: listed
    routes:
      - name: payments
        hosts: [api.example.com, "*.example.com"]
        path: /v1/payments
        methods: [GET, POST]
        headers:
          - {name: X-Version, value: "2"}
          - {name: X-Beta, regex: "a+"}
          - {name: X-Old, absent: true}
          - {name: X-Any}
        cookies:
          - {name: beta, value: "1"}
        query:
          - {name: q, value: "a b"}
        sources: ["10.0.0.0/8"]
        split:
          - {pool: app, weight: 90}
          - {pool: shadow, weight: 0}
        mirror: {pool: shadow, percent: 12.5}
        rewrite:
          path: /v2
          host: "backend.internal:8080"
          request_headers: {set: {X-A: b}, add: {X-B: c}, remove: [X-C]}
          response_headers: {set: {X-D: e}, add: {X-E: f}, remove: [Server]}
          success_headers: {set: {Cache-Control: "max-age=3600"}, add: {X-F: g}, remove: [Expires]}
      - {name: exact, path_exact: /, pool: app}
      - {name: regex, path_regex: "/u/([0-9]+)", pool: app, rewrite: {path: "/user/$1"}}
      - name: moved
        hosts: [old.example.com]
        redirect:
          scheme: https
          host: www.example.com
          port: 8443
          path: /new
          prefix: true
          status: 301
          headers: {X-Moved: "yes"}
      - name: closed
        path: /closed
        respond: {status: 403, content_type: text/plain, body: "no", headers: {X-Why: maintenance}}
  - name: http
    vip: web
    port: 80
    protocol: http
    redirect_https: {port: 8443, status: 307}
    trusted_sources: ["10.0.0.0/8"]
    direct_clients: refuse
  - name: passthrough
    vip: web
    port: 8443
    protocol: tls
    pool: plain
    server_names:
      - {names: [a.example.com, "*.b.example.com"], pool: forwarded}
    without_tls: serve
    others:
      server_names:
        - {names: [mqtt.example.com], listener: mqtt}
      alpn:
        - {protocols: [mqtt], listener: mqtt}
      http: http
      tcp: dns-tcp
  - name: dns-tcp
    vip: web
    port: 53
    protocol: tcp
    pool: plain
    others: {tls: mqtt}
    client_limit: {rate: 0.5}
  - name: mqtt
    vip: web
    port: 8883
    protocol: tcp
    pool: plain
    connection_routes:
      - {not_sources: ["10.0.0.0/8"], name_regex: "admin\\..*", close: true}
      - {sources: ["10.1.0.0/16"], not_name_regex: "www\\..*", pool: plain}
      - {when: [{pool: plain, servers: 2, not: true}], close: true}
    first_bytes:
      wait: 2s
      rules:
        - {paths: [/mqtt], path_prefixes: [/ws/], ignore_case: true, pool: plain}
        - {hex: ["4d515454"], offset: 4, pool: plain}
        - {headers: {Upgrade: websocket}, alpn: [mqtt], pool: plain}
        - {path_regex: ".*\\.js", header_regexes: {Host: "static\\..*"}, pool: plain}
        - {http: true, pool: plain}
    tls: {certificates: [www], alpn: [mqtt]}
  - name: dns-udp
    vip: web
    port: 53
    protocol: udp
    pool: plain
    datagrams: {requests: 2, responses: 1}
    timeouts: {idle: 10s}
    access_log: true
  - name: syslog
    vip: web
    port: 514
    protocol: tcp
    pool: syslog
    dataplane: kernel
    forward: {mode: tunnel, server_down: reset, max_opening: 5000}
  - name: media
    vip: media
    port: 5060
    protocol: udp
    pool: media
    dataplane: kernel
    forward: {mode: dsr, count_flows: true, all_ports: true}
  - name: content
    vip: web
    port: 8080
    protocol: http
    pool: app
    auth:
      enabled: true
      basic: {realm: staff, users: ["alice:$2y$05$MkPnIP1jx0j6Xm8RKzXQxOR05CJR6bj6l29yx96i/6qFG5vCEcyNW"]}
      user_header: X-User
    compress: {enabled: true, encodings: [gzip, br], types: ["text/*", application/json], min_size: 2048}
    waf:
      enabled: true
      mode: block
      paranoia: 2
      exclude:
        - {rules: ["942100", "941100-941199"], parameter: "content[*]", path: "/admin/*"}
        - {tags: [attack-sqli], cookie: prefs}
        - {rules: ["920300"], header: Accept}
      applications: [wordpress, mediawiki]
      rules: "SecRule REQUEST_FILENAME \"@beginsWith /old\" \"id:1,phase:1,deny,status:410,msg:'Gone'\"\n"
      rules_files: [/etc/pharos/waf.conf]
      responses: true
      max_body: 262144
      max_time: 500ms
      beyond_limits: pass
    routes:
      - name: login
        path: /app
        pool: app
        auth:
          forward:
            url: "http://10.0.0.5:9091/verify"
            headers: [Remote-Groups]
            timeout: 2s
            request_headers: {X-Original-URI: "${target}"}
            server_headers: {Authorization: "Bearer ${auth.X-Access-Token}"}
            client_headers: [Set-Cookie]
            sign_in: "https://login.example.com/?next=${path}"
      - name: api
        path: /api
        pool: app
        auth:
          jwt:
            keys: "https://login.example.com/keys"
            issuer: "https://login.example.com"
            audience: [api]
            claim: email
      - {name: internal, path: /internal, pool: app, auth: {jwt: {keys: "http://10.0.0.5/keys", allow_http: true}}}
      - name: partners
        path: /partners
        pool: app
        auth:
          jwt:
            public_keys: |
              -----BEGIN PUBLIC KEY-----
              MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAE+1Hf+GyAsagdwKvAt4vhbbfoVKDn
              KLHZqILo0ClKlGwjrh5/a4pJnsDirdjjR/L8krK6gSM4+BDkCH38JcKMwQ==
              -----END PUBLIC KEY-----
      - name: account
        path: /account
        pool: app
        auth:
          jwt:
            secrets: "replace this text by the secret of the issuer"
            cookie: session
            claim_headers: {X-Roles: realm_access.roles}
      - name: files
        path: /docs
        files:
          root: /srv/www
          index: index.htm
          fallback: /index.html
          precompressed: [br, gzip]
          hidden: true
          headers: {Cache-Control: "max-age=3600"}
          fallback_headers: {Cache-Control: no-cache}
        compress: {encodings: [gzip]}
      - name: downloads
        path: /downloads
        files: {root: /srv/downloads, not_found: /404.html, endings: [".html"], first: /maintenance.html, list: true}
      - name: notice
        path: /notice
        files: {root: /srv/www, first: /notice.html, first_only: true, default_type: text/plain}
      - name: blog
        path: /blog
        pool: php
        files: {root: /srv/blog, index: index.php, other_indexes: [index.html], scripts: [".php"]}
        fastcgi:
          root: /srv/blog
          prefix: /blog
          index: index.php
          path_info: "(.+?\\.php)(/.*)"
          local_root: /srv/blog
          fallback: /blog/index.php
          real_path: true
          parameters: {APP_ENV: production}
      - {name: legacy, path: /legacy, pool: perl, uwsgi: {modifier: 5, parameters: {SCRIPT_NAME: /legacy}}}
      - name: robots
        path_exact: /robots.txt
        files:
          content:
            - path: /robots.txt
              body: |
                User-agent: *
                Disallow: /
      - {name: as-it-is, path: /secret, pool: app, compress: {enabled: false}, waf: {enabled: false}}
  - name: variables
    vip: web
    port: 8444
    protocol: https
    tls: {certificates: [www]}
    routes:
      - name: profile
        path_regex: "/u/([0-9]+)"
        pool: app
        variables: true
        rewrite:
          path: "/user?id=$1&${query}"
          host: "${host}:${port}"
          request_headers:
            set:
              X-Arrival: "${date.iso} ${date.decimal} ${http.version}"
              X-Browser: "${header.User-Agent}"
              X-Client: "${client.address}:${client.port}"
              X-First-CN: "${certificate.first_common_name}"
              X-Hops: "${header.X-Forwarded-For | count} ${header.X-Forwarded-For | item -1 | address}"
              X-Original-Port: "${vip.port}"
              X-Original-To: "${vip.address}"
              X-Price: "5 $$"
              X-Received: "${date.http} (${date.unix})"
              X-Request: "${request.id} ${method} ${scheme} ${path} ${path.normalized}"
              X-Request-Start: "t=${date.unix_ms}"
              X-Search: "${query.q | url_decode | replace_all ' +' ' ' | url_encode}"
              X-Session: "${cookie.session}"
              X-Shop: "${host | field 1 '.' | upper} ${path.decoded | word 2 '/' | lower | default 'home'}"
              X-TLS: "${tls.version} ${tls.cipher}"
              X-Tenant: "${query.tenant}"
              X-Token: "${header.Authorization | replace '^Bearer ' '' | base64}"
              X-User: "${certificate.subject}"
              X-User-Certificate: "${certificate.pem}"
              X-User-DER: "${certificate.der}"
              X-User-Fingerprint: "${certificate.fingerprint}"
              X-User-Issuer: "${certificate.issuer} ${certificate.serial}"
              X-User-Name: "${certificate.common_name}"
              X-User-Names: "${certificate.subject_slashes} ${certificate.issuer_slashes}"
              X-User-SHA1: "${certificate.sha1} ${certificate.sha1_upper}"
              X-User-Valid-From: "${certificate.not_before} ${certificate.not_before_short}"
              X-User-Valid-Until: "${certificate.not_after} ${certificate.not_after_short}"
              X-User-Verified: "${certificate.status} ${certificate.error} ${certificate.used}"
          response_headers:
            set:
              X-Served-By: "${node} ${listener} ${route} ${pool} ${server} ${server.name} ${server.address} ${server.port}"
              X-Timing: "${request.seconds} ${server.seconds} ${server.connect_seconds} ${server.connect_ms} ${server.wait_ms}"
              X-Upstream: "${server.status} ${response.Server}"
      - {name: without-www, host_regex: "www[.](.+)", redirect: {host: "${host.1}"}, variables: true}
      - {name: hung-up, path: /wp-login.php, respond: {status: 444, close: true}}
      - name: limited
        host_regex: "www\\..*"
        path: /shop
        pool: app
        log_fields: {tls: "${tls.version}", user: "${header.X-User}"}
        limits:
          - {key: token, without_key: unlimited, rate: 10, burst: 20, status: [401, 403], ban: 10m, refusal_status: 503}
          - {key: header, name: X-User, requests: 5, ipv6_prefix: 56}
          - {zone: pages, key: all, per: [host, path], rate: 500}
        ban: 1h
        max_body: 104857600
        add_content_length: false
        error_pages:
          - {status: [500], content_type: text/html, body: "<h1>Sorry</h1>"}
        failure_pages:
          - status: [502, 503]
            content_type: text/html
            body: "<h1>The shop is back soon</h1>"
            new_status: 503
            headers: {Retry-After: "120"}
        failure_headers: {X-Route: "${route}"}
        retry_on: [502, 503]
        error_pools:
          - {status: [404], pool: shadow, path: /index.html}
        rewrite: {path: /, reverse: true, title_case: true}
  - name: cached
    vip: web
    port: 8081
    protocol: http
    pool: app
    routes:
      - name: shop
        path: /shop
        pool: app
        cache: {max_size: 268435456, max_object: 1048576, default_ttl: 10s, needs_validator: true, max_ttl: 5m}
      - name: news
        path: /news
        pool: app
        cache: {status_ttls: [{status: [200, 302], ttl: 10m}], stale_if_error: 1h, stale_while_revalidate: 1m}
      - name: offers
        path: /offers
        pool: app
        cache:
          default_ttl: 1m
          key_headers: [X-Tenant]
          key_cookies: [language]
          ignore: [cache_control, expires, cookie]
      - {name: ready, path: /ready, query_regex: "deep(&.*)?", respond: {status: 200}, needs: [{pool: app, servers: 2}]}
      - {name: videos, path: /videos, pool: app, bandwidth: {rate: 512000, after: 1048576}}
      - name: beta
        when:
          - {text: "${cookie.user}", percent: 5}
          - {text: "${http.version}", regex: "HTTP/2.*"}
        pool: plain
      - {name: sorry, when: [{pool: app, servers: 2, not: true}], pool: plain, rewrite: {path: /sorry.html}}
      - name: foreign
        methods: [POST]
        when:
          - {text: "${header.Origin}", equals: "https://${host}", not: true}
        respond: {status: 403}
      - {name: escapes, raw: [{path_regex: ".*/\\.\\./.*"}, {target_regex: ".*%00.*"}], respond: {status: 403}}
      - {name: robots, headers: [{name: User-Agent, regex: ".*bot.*", compare: any}], respond: {status: 403}}
      - name: cart
        path: /cart
        pool: app
        needs:
          - {pool: app, servers: 2, spare_pool: plain}
          - pool: plain
            respond: {status: 503, content_type: text/html, body: "<p>Back soon.</p>", headers: {Retry-After: "60"}}
      - {name: feed, path: /feed, pool: app, needs: [{pool: plain, below: true, respond: {status: 503, close: true}}]}
      - name: moved
        path: /blog
        pool: app
        rewrite:
          response_rules:
            - {status: ["500-599"], set: {Cache-Control: no-store}, remove: [ETag]}
            - headers:
                - {name: Content-Type, regex: "text/html.*"}
                - {name: X-Frame-Options, absent: true}
                - {name: X-Area, value: shop}
              add: {X-Frame-Options: DENY}
            - unless:
                - {name: Set-Cookie, regex: "(?i).*; *secure.*"}
                - {name: X-Area, value: test}
                - {name: Content-Type, absent: true}
              replace:
                - {field: Set-Cookie, regex: "(.*)", with: "$1; Secure"}
          response_body:
            replace:
              - {from: "http://old.example.com/", to: "https://www.example.com/"}
              - {from: "</head>", to: "<script src=/notice.js></script></head>", ignore_case: true, once: true}
            types: [text/html, text/css]
  - name: partners
    vip: web
    port: 8446
    protocol: https
    pool: app
    tls:
      certificates: [api]
      client_auth: require
      client_ca: |
        -----BEGIN CERTIFICATE-----
        MIIBRDCB6qADAgECAgEBMAoGCCqGSM49BAMCMBIxEDAOBgNVBAMTB2NsaWVudHMw
        IBcNMjYxMjAxMDAwMDAwWhgPMjEyNTEyMDEwMDAwMDBaMBIxEDAOBgNVBAMTB2Ns
        aWVudHMwWTATBgcqhkjOPQIBBggqhkjOPQMBBwNCAASaSQ+IKz58sa9hTlOad8CI
        HShgR6IpXF9FTWzXBZSJEsb4qsEpVlFPJScICzlYpcASDPVs/Ac24aDhZX0mpIL7
        oy8wLTAOBgNVHQ8BAf8EBAMCAQYwDwYDVR0TAQH/BAUwAwEB/zAKBgNVHQ4EAwQB
        ATAKBggqhkjOPQQDAgNJADBGAiEAxN6B5cG2hPaizC01810b92mA9fkYf58hDpS3
        cb62UpwCIQDn/zttoe1DqOQsMzd+FdzYD+GeVSbmllsRzNAvQ4Y26w==
        -----END CERTIFICATE-----
      client_crl: |
        -----BEGIN X509 CRL-----
        MIHOMHcCAQEwCgYIKoZIzj0EAwIwEjEQMA4GA1UEAxMHY2xpZW50cxcNMjYxMjAx
        MDAwMDAwWhgPMjEyNTEyMDEwMDAwMDBaMBQwEgIBBxcNMjYxMjAxMDAwMDAwWqAc
        MBowDAYDVR0jBAUwA4ABATAKBgNVHRQEAwIBATAKBggqhkjOPQQDAgNHADBEAiBz
        gOO4/QHGIby6eiSyxw4o4glyoNMf1IOAtEFZUVg+0gIgTI6MNK7KHZN0XgAo/Cfr
        Y8hJmhsNaJmYVyO21ZspiRI=
        -----END X509 CRL-----
      client_crl_files: [/etc/pharos/partners.crl]
    auth: {certificate: {common_names: ["*.partner.example"], organizations: ["Partner Inc."]}}
    routes:
      - name: orders
        path: /orders
        pool: app
        auth:
          certificate:
            names: ["spiffe://example.com/orders/*"]
            fingerprints: ["9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08"]
  - name: traced
    vip: web
    port: 8085
    protocol: http
    pool: app
    request_id: keep
    tracing: {enabled: true, sample: 0.1}
    routes:
      - {name: login, path: /login, pool: app, log_fields: {trace: "${trace.id}"}, tracing: {sample: 1}}
      - {name: health, path: /health, pool: app, tracing: {enabled: false}}
  - name: teams
    vip: teams
    port: 80
    protocol: http
    routes:
      - {name: checkout, owner: shop, hosts: [shop.example.com], pool: checkout}
  - name: checkout
    owner: shop
    vip: teams
    port: 8000
    protocol: tcp
    pool: checkout
pools:
  - name: app
    balance: header_hash
    hash: {name: X-User, by_machine: true, bound: 1.5}
    health_check:
      http: /healthz
      method: GET
      host: app.internal
      headers: {X-Probe: "1"}
      expect_status: [204, "200-202", 301]
      body: "^ok$"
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
    persistence:
      cookie: SERVERID
      format: hidden
      preserve: true
      max_idle: 30m
      max_life: 8h
      secure: true
      http_only: false
      same_site: none
      domain: example.com
      path: /app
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
      - {name: node_01, address: "10.0.1.10:8080", weight: 3, zone: east, max_requests: 20}
      - {name: node_02, address: "unix:/run/app.sock", weight: 0, backup: true, unchecked: true}
      - {name: node_03, address: "app.internal:8080", weight: 1, check_port: 8009}
      - {name: node_04, address: "10.0.1.11:8080", weight: 1, connection: {send_proxy: v1}}
      - name: node_05
        address: "10.0.2.10:8443"
        weight: 1
        connection: {tls: {server_name: far.internal}, http2: true}
  - name: shadow
    balance: round_robin
    health_check: {grpc: "", interval: 2s, timeout: 2s, fall: 3, rise: 5}
    slow_start: 30s
    tls: {insecure_skip_verify: true, send_host: true}
    send_proxy: v2
    servers:
      - {name: a, address: "10.0.1.20:80", weight: 1}
  - name: broker
    balance: round_robin
    tls: {server_name: mqtt.internal, alpn: [mqtt]}
    servers:
      - {name: a, address: "10.0.1.50:8883", weight: 1}
  - name: plain
    balance: round_robin
    health_check: {interval: 2s, timeout: 2s, fall: 3, rise: 5}
    servers:
      - {name: a, address: "10.0.1.30:53", weight: 1}
  - name: forwarded
    balance: round_robin
    all_backups: true
    tls_sessions: 30000
    servers:
      - {name: a, address: "10.0.1.60:443", weight: 1}
  - name: media
    balance: least_conn
    servers:
      - {name: a, address: "10.0.1.41:5060", weight: 1}
  - name: php
    balance: round_robin
    servers:
      - {name: a, address: "10.0.1.42:9000", weight: 1}
  - name: perl
    balance: round_robin
    servers:
      - {name: a, address: "10.0.1.42:3031", weight: 1}
  - name: syslog
    balance: round_robin
    servers:
      - {name: a, address: "10.0.1.40:514", weight: 1}
  - name: albums
    balance: uri_hash
    hash: {ignore_query: true, segments: 2, length: 64}
    servers:
      - {name: albums-1, address: "10.0.9.10:8080", weight: 1}
  - name: patroni
    balance: round_robin
    health_check:
      http: /primary
      expect_status: [200]
      port: 8008
      address: 10.0.2.1
      interval: 2s
      timeout: 2s
      fall: 3
      rise: 5
      on_down: close
      on_failback: close
    fail_open: false
    servers:
      - {name: a, address: "10.0.2.10:5432", weight: 1}
  - name: shop
    balance: round_robin
    health_check:
      http: /alive
      expect_status: [200]
      drain_on: [404, 410, 411]
      interval: 2s
      timeout: 2s
      fall: 3
      rise: 5
    agent: {port: 9999, interval: 5s, send: "shop\n"}
    servers:
      - {name: a, address: "10.0.2.20:80", weight: 1, agent_port: 9998}
  - name: chain
    balance: round_robin
    health_check:
      http: /
      method: POST
      headers: {Content-Type: application/json}
      send: "{\"jsonrpc\":\"2.0\",\"method\":\"eth_syncing\",\"id\":1}"
      expect_status: [200]
      expect_headers:
        - {name: Content-Type, regex: "application/json.*"}
      not_body: currentBlock
      keep_alive: 1m
      interval: 2s
      timeout: 2s
      fall: 3
      rise: 5
    servers:
      - {name: a, address: "10.0.2.21:8545", weight: 1, check_address: 10.0.3.21}
      - {name: b, address: "10.0.2.22:8545", weight: 1, check_host: monitor.internal}
  - name: postgres
    balance: round_robin
    health_check:
      postgres: {user: pharos, password: example-password, database: app, role: primary}
      interval: 2s
      timeout: 2s
      fall: 3
      rise: 5
    servers:
      - {name: a, address: "10.0.2.30:5432", weight: 1}
  - name: mysql
    balance: round_robin
    health_check: {mysql: {user: pharos, role: primary}, interval: 2s, timeout: 2s, fall: 3, rise: 5}
    servers:
      - {name: a, address: "10.0.2.31:3306", weight: 1}
  - name: redis
    balance: round_robin
    health_check: {redis: {role: master, password: example-password}, interval: 2s, timeout: 2s, fall: 3, rise: 5}
    servers:
      - {name: a, address: "10.0.2.32:6379", weight: 1}
  - name: smtp
    balance: round_robin
    health_check: {smtp: {hello: lb.example.com}, interval: 2s, timeout: 2s, fall: 3, rise: 5}
    servers:
      - {name: a, address: "10.0.2.33:25", weight: 1}
  - name: ldap
    balance: round_robin
    health_check: {ldap: {}, interval: 2s, timeout: 2s, fall: 3, rise: 5}
    servers:
      - {name: a, address: "10.0.2.34:389", weight: 1}
  - name: dns
    balance: round_robin
    health_check: {dns: {name: www.example.com, type: AAAA, rcode: NXDOMAIN}, interval: 2s, timeout: 2s, fall: 3, rise: 5}
    servers:
      - {name: a, address: "10.0.2.35:53", weight: 1}
  - name: imap
    balance: round_robin
    health_check:
      dialogue:
        - {expect: "^[*] OK"}
        - {send: "a LOGOUT\u000D\n"}
        - {expect: "^a OK"}
      interval: 2s
      timeout: 2s
      fall: 3
      rise: 5
    servers:
      - {name: a, address: "10.0.2.36:143", weight: 1}
  - name: binary
    balance: round_robin
    health_check: {dialogue: [{send_hex: "00 01 ff"}, {expect_hex: "0001"}], interval: 2s, timeout: 2s, fall: 3, rise: 5}
    servers:
      - {name: a, address: "10.0.2.37:9000", weight: 1}
  - name: replica
    balance: round_robin
    health_check: {command: [check_lag, "--warn", "5", "--crit", "5"], interval: 2s, timeout: 2s, fall: 3, rise: 5}
    servers:
      - {name: a, address: "10.0.2.38:5432", weight: 1}
  - name: found
    balance: round_robin
    health_check: {interval: 2s, timeout: 2s, fall: 3, rise: 5}
    servers: []
    servers_from: {dns: "_http._tcp.app.internal", max: 20}
    servers_by_dns:
      - {name: east, dns: "_http._tcp.east.internal", max: 10, weight: 2, zone: east, max_requests: 50}
      - {name: sorry, dns: "sorry.internal:8080", backup: true, unchecked: true, connection: {send_proxy: v2}}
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
    balance: round_robin
    servers: []
    servers_from: {file: /etc/pharos/servers}
  - name: pods
    balance: round_robin
    servers: []
    services:
      - {cluster: prod, service: default/shop, port: 80, protocol: tcp, weight: 9}
  - name: checkout
    owner: shop
    balance: round_robin
    servers:
      - {name: a, address: "10.20.0.1:8080", weight: 1}
  - name: rows
    balance: round_robin
    servers: []
    servers_from: {rows: payments, table: inventory.upstream_servers}
owners:
  - name: shop
    listeners: [teams]
    hosts: [shop.example.com, "*.shop.example.com"]
    ports:
      - {vip: teams, port: 8000, to: 8099}
    networks: ["10.20.0.0/16"]
  - name: kubernetes-prod
    networks: ["0.0.0.0/0", "::/0"]
kubernetes:
  - name: prod
    kubeconfig: /etc/pharos/prod.kubeconfig
    addresses: ["203.0.113.64/26", "2001:db8:100:1::/112"]
    mode: arp
    default_class: true
    targets: pods
steering: {enabled: true, port: 7500}
history: {versions: 500, age: 720h}
registry:
  mode: source
  postgres: "postgres://pharos:secret@db.internal/inventory?sslmode=verify-full"
  table: upstream_servers
  max_removal: 0.3
access_log:
  format: json
  fields: [time, client, method, host, target, status, bytes_out, total_ms, why]
  add: {http.version: "${protocol}", referer: "${header.Referer}"}
tracing:
  otlp: "https://collector.internal:4318"
  sample: 0.01
  callers: all
  service: shop-edge
  attributes: {deployment.environment.name: production}
  headers: {Authorization: "Basic c2hvcDpzZWNyZXQ="}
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
