vips:
  - name: web
    addresses: [198.51.100.1, 2001:db8:100::1]
    mode: bgp
    nodes: [n1, n2]
    neighbors: [tor1, reflector]
    communities: [65000:100, no-export]
    large_communities: [4200000001:1:2]
    med: 5
    as_path_prepend: 1
    local_preference: 50
    site: standby
    min_healthy: 1
    fail_open: false
    probe: {interval: 200ms, timeout: 150ms, fall: 4}
  - {name: plain, addresses: [198.51.100.2]}
  - name: office
    addresses: [10.0.50.100, 2001:db8:50::100]
    mode: arp
    nodes: [n1, n2]
    arp:
      interface: eth1
      priority: 50
      nodes: [{name: n1, interface: bond0.50, priority: 150}, {name: n2, priority: 120}]
      preempt: false
      preempt_delay: 30s
      takeover: strict
      lease: 500ms
  - {name: home, addresses: [10.0.60.100], mode: arp, arp: {interface: eth2, priority: 60}}
  - {name: gateway, addresses: [10.0.60.1, 198.51.100.9], mode: arp, without_listener: true}
  - {name: outside, addresses: [198.51.100.10], mode: arp, group: site, without_listener: true}
  - {name: inside, addresses: [10.0.60.102], mode: arp, group: site, without_listener: true}
  - {name: database, addresses: [10.0.60.101], mode: arp, fail_open: false, check: {postgres: {user: monitor}, port: 5432, interval: 1s}}
  - {name: media, addresses: [198.51.100.77]}
  - {name: teams, addresses: [198.51.100.80]}
  - {name: prod.203.0.113.65, owner: kubernetes-prod, addresses: [203.0.113.65], mode: arp, without_listener: true}
neighbors:
  - name: tor1
    address: 10.0.0.1
    port: 1179
    asn: 65000
    local_asn: 65010
    nodes: [n1, n2]
    hold_time: 9s
    connect_retry: 2s
    communities: [65000:200]
    large_communities: [65000:1:200]
    med: 0
    as_path_prepend: 2
    next_hops: {n1: [10.0.0.11]}
    bfd: {interval: 100ms, multiplier: 5}
    password: correct horse battery staple
    ttl_security: true
    local_role: customer
  - name: reflector
    address: 10.0.0.2
    asn: 65010
    local_asn: 65010
    nodes: [n1]
    local_preference: 200
  - name: tor2
    address: 10.0.1.1
    asn: 65000
    local_asn: 65010
    nodes: [n1]
    multihop: 2
    passive: true
    source: 10.0.1.11
  - name: tor3
    address: 2001:db8:3::1
    asn: 65000
    local_asn: 65010
    nodes: [n1, n2, n3]
    source: {n1: "2001:db8:3::11", n2: "2001:db8:3::12"}
    slow_start: 1m
    announce_node: true
  - {name: uplink1, interface: eth1, asn: external}
  - {name: uplink2, gateway: ipv4, asn: 65002, local_asn: 65010}
nodes:
  - {name: n1, zone: east, weight: 4, asn: 65011}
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
    ocsp: MAkKAQCgBDACBQA=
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
      email: admin@example.com
      directory: https://acme.example.com/directory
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
      dns: {server: "10.0.0.53:5353", zone: example.com, key: pharos-key, algorithm: hmac-sha512, secret: c2VjcmV0, wait: 30s}
      key_type: p384
      renew_before: 240h
  - name: mail
    files: {chain: /etc/letsencrypt/live/mail.example.com/fullchain.pem, key: /etc/letsencrypt/live/mail.example.com/privkey.pem}
  - name: others
    files: {directory: /etc/letsencrypt/live}
  - {name: checkout, owner: shop, acme: {domains: [shop.example.com], terms_agreed: true}}
owners:
  - name: shop
    listeners: [teams]
    hosts: [shop.example.com, "*.shop.example.com"]
    ports: [{vip: teams, port: 8000, to: 8099}]
    networks: [10.20.0.0/16]
  - {name: kubernetes-prod, networks: [0.0.0.0/0, "::/0"]}
kubernetes:
  - name: prod
    kubeconfig: /etc/pharos/prod.kubeconfig
    addresses: [203.0.113.64/26, "2001:db8:100:1::/112"]
    mode: arp
    default_class: true
    targets: pods
steering: {enabled: true, port: 7500}
history: {versions: 500, age: 720h}
access_log:
  format: json
  fields: [time, client, method, host, target, status, bytes_out, total_ms, why]
  add: {referer: "${header.Referer}", http.version: "${protocol}"}
