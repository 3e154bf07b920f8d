# Thirty small sites, each with a port of its own. One nginx serves them all when they are compared.
vips:
  - name: vip-1
    addresses: [203.0.113.1]
    mode: arp
certificates:
  - name: secure
    chain: |
      (CERTIFICATE)
    key: |
      (PRIVATE KEY)
listeners:
  # Accounts need a password, but for the page that says how to get one.
  - name: http-8101
    vip: vip-1
    port: 8101
    protocol: http
    limits: {header_size: 32768, body: 1048576}
    add_content_length: true
    utf8_targets: true
    path_normalization: merge_slashes
    route_order: listed
    routes:
      - name: help
        path_exact: /help
        pool: accounts
        variables: true
        retry_on: [504]
        rewrite:
          host: "${host}"
          response_rules:
            - {replace: [{field: Location, regex: "http://accounts:8000/[/\\\\\\s]*(.*)", with: "/$1"}]}
        auth: {enabled: false}
      - name: root
        pool: accounts
        variables: true
        retry_on: [504]
        rewrite:
          host: "${host}"
          response_rules:
            - {replace: [{field: Location, regex: "http://accounts:8000/[/\\\\\\s]*(.*)", with: "/$1"}]}
        auth: {basic: {realm: Accounts, users: ["ops:$apr1$salt$xxxxxxxxxxxxxxxxxxxxxx"]}}
  - name: http-8102
    vip: vip-1
    port: 8102
    protocol: http
    limits: {header_size: 32768, body: 1048576}
    utf8_targets: true
    path_normalization: merge_slashes
    route_order: listed
    routes:
      - name: well-known-acme-challenge
        path_regex: "/\\.well-known/acme-challenge/.*"
        files: {root: /srv/acme, default_type: text/plain}
      - {name: root, redirect: {scheme: https, host: pay.example, status: 301}}
  - name: http-8103
    vip: vip-1
    port: 8103
    protocol: http
    limits: {header_size: 32768, body: 1048576}
    add_content_length: true
    utf8_targets: true
    path_normalization: merge_slashes
    route_order: listed
    routes:
      # the office
      - name: admin
        path_regex: "/admin.*"
        sources: ["10.0.0.0/8", "192.0.2.200/32"]
        pool: shop-admin
        retry_on: [504]
        rewrite: {host: "shop-admin:3001", reverse: true}
      - {name: admin-denied, path_regex: "/admin.*", respond: {status: 403, body: "403 Forbidden\n"}}
      - {name: root, pool: shop-web, retry_on: [504], rewrite: {host: "shop-web:3000", reverse: true}}
  # Testers have a cookie, and get the next version.
  - name: http-8104
    vip: vip-1
    port: 8104
    protocol: http
    limits: {header_size: 32768, body: 1048576}
    add_content_length: true
    utf8_targets: true
    path_normalization: merge_slashes
    route_order: listed
    routes:
      - name: root
        cookies:
          - {name: beta, value: "1"}
        pool: next
        retry_on: [504]
        rewrite: {request_headers: {set: {X-Version: next}}}
      - {name: root-2, pool: stable, retry_on: [504], rewrite: {request_headers: {set: {X-Version: stable}}}}
  - name: http-8105
    vip: vip-1
    port: 8105
    protocol: http
    limits: {header_size: 32768, body: 1048576}
    add_content_length: true
    utf8_targets: true
    path_normalization: merge_slashes
    route_order: listed
    routes:
      - name: root
        headers:
          - {name: User-Agent, regex: "(?i).*?(semrush|ahrefs|mj12).*"}
        respond: {status: 403, body: "403 Forbidden\n"}
      - name: robots.txt
        path_exact: /robots.txt
        respond:
          status: 200
          content_type: text/plain
          body: |
            User-agent: *
            Disallow: /cart
      - name: root-2
        pool: news
        retry_on: [504]
        rewrite:
          response_rules:
            - {replace: [{field: Location, regex: "http://news:4000/[/\\\\\\s]*(.*)", with: "/$1"}]}
  - name: http-8106
    vip: vip-1
    port: 8106
    protocol: http
    limits: {header_size: 32768, body: 1048576}
    add_content_length: true
    utf8_targets: true
    path_normalization: merge_slashes
    route_order: listed
    routes:
      - name: api-slash
        path_exact: /api
        redirect: {path: /api/, status: 301, headers: {Access-Control-Allow-Origin: "*"}}
      - name: api
        path_regex: "/api/.*"
        methods: [OPTIONS]
        respond:
          status: 204
          headers:
            Access-Control-Allow-Methods: "GET, POST, OPTIONS"
            Access-Control-Allow-Origin: "*"
            Access-Control-Max-Age: "86400"
      - name: api-2
        path: /api/
        pool: catalog
        failure_headers: {Access-Control-Allow-Origin: "*"}
        retry_on: [504]
        rewrite:
          path: /
          host: "catalog:8080"
          response_headers: {add: {Access-Control-Allow-Origin: "*"}}
          response_rules:
            - {replace: [{field: Location, regex: "http://catalog:8080/(.*)", with: "/api/$1"}]}
  - name: http-8107
    vip: vip-1
    port: 8107
    protocol: http
    limits: {header_size: 32768, body: 52428800}
    add_content_length: true
    utf8_targets: true
    path_normalization: merge_slashes
    route_order: listed
    routes:
      - {name: root, path_exact: /static, pool: django, retry_on: [504]}
      - name: static
        path: /static/
        files: {root: /srv/django/static, headers: {Cache-Control: "max-age=2592000, public, immutable"}}
      - {name: root-2, path_exact: /media, pool: django, retry_on: [504]}
      - {name: media, path: /media/, files: {root: /srv/django/media}}
      - {name: root-3, pool: django, retry_on: [504]}
  # Everybody may look around here.
  - name: http-8108
    vip: vip-1
    port: 8108
    protocol: http
    limits: {header_size: 32768, body: 1048576}
    utf8_targets: true
    path_normalization: merge_slashes
    route_order: listed
    routes:
      - {name: private, path_regex: "/private/.*", files: {root: /srv/downloads}}
      - {name: rest, files: {root: /srv/downloads, list: true}}
  # A site that a generator has written: /about is about.html.
  - name: http-8109
    vip: vip-1
    port: 8109
    protocol: http
    limits: {header_size: 32768, body: 1048576}
    utf8_targets: true
    path_normalization: merge_slashes
    routes:
      - {name: root, files: {root: /srv/exported, not_found: /missing.html, endings: [".html"]}}
  # What the new shop does not have yet, the old one has.
  - name: http-8110
    vip: vip-1
    port: 8110
    protocol: http
    limits: {header_size: 32768, body: 1048576}
    add_content_length: true
    utf8_targets: true
    path_normalization: merge_slashes
    routes:
      - name: root
        pool: new-shop
        retry_on: [504]
        error_pools:
          - {status: [404, 410], pool: old-shop}
        rewrite:
          response_rules:
            - {replace: [{field: Location, regex: "http://new-shop:8080/[/\\\\\\s]*(.*)", with: "/$1"}]}
  - name: http-8111
    vip: vip-1
    port: 8111
    protocol: http
    limits: {header_size: 32768, body: 1048576}
    add_content_length: true
    utf8_targets: true
    path_normalization: merge_slashes
    route_order: listed
    routes:
      - {name: healthz, path_exact: /healthz, respond: {status: 200, content_type: text/plain, body: ok}}
      - name: payments
        path_regex: "/payments.*"
        pool: payments
        retry_on: [504]
        rewrite: {host: "payments:3003", reverse: true}
      - {name: orders-slash, path_exact: /orders, redirect: {path: /orders/, status: 301}}
      - name: orders
        path: /orders/
        pool: orders
        retry_on: [504]
        rewrite:
          path: /api/v1/
          host: "orders:3002"
          response_rules:
            - {replace: [{field: Location, regex: "http://orders:3002/api/v1/(.*)", with: "/orders/$1"}]}
      - {name: users-slash, path_exact: /users, redirect: {path: /users/, status: 301}}
      - name: users
        path: /users/
        pool: users
        retry_on: [504]
        rewrite:
          path: /
          host: "users:3001"
          response_rules:
            - {replace: [{field: Location, regex: "http://users:3001/(.*)", with: "/users/$1"}]}
  - name: http-8112
    vip: vip-1
    port: 8112
    protocol: http
    limits: {header_size: 32768, body: 1048576}
    add_content_length: true
    utf8_targets: true
    path_normalization: merge_slashes
    route_order: listed
    routes:
      - {name: grafana, path_exact: /grafana, redirect: {path: "/grafana/?", status: 302}, variables: true}
      - name: grafana-2
        path: /grafana/
        pool: grafana
        retry_on: [504]
        rewrite:
          path: /grafana/
          response_rules:
            - {replace: [{field: Location, regex: "http://grafana:3000/grafana/(.*)", with: "/grafana/$1"}]}
  - name: http-8113
    vip: vip-1
    port: 8113
    protocol: http
    limits: {header_size: 32768, body: 1048576}
    utf8_targets: true
    path_normalization: merge_slashes
    route_order: listed
    routes:
      - name: well-known-denied
        path_regex: ".*/\\.(?:$|[^w]|w(?:$|[^e]|e(?:$|[^l]|l(?:$|[^l]|l(?:$|[^\\-]|\\-(?:$|[^k]|k(?:$|[^n]|n(?:$|[^o]|o(?:$|[^w]|w(?:$|[^n])))))))))).*"
        respond: {status: 403, body: "403 Forbidden\n"}
      - {name: bak-old-sql, path_regex: "(?i).*?\\.(bak|old|sql)\\n?", respond: {status: 404, body: "404 Not Found\n"}}
      - {name: root, files: {root: /srv/hidden}}
  - name: http-8114
    vip: vip-1
    port: 8114
    protocol: http
    limits: {header_size: 32768, body: 1048576}
    add_content_length: true
    utf8_targets: true
    path_normalization: merge_slashes
    route_order: listed
    routes:
      - name: www.wood.example-root
        hosts: [www.wood.example]
        redirect: {scheme: http, host: wood.example, port: 8114, status: 301}
      - name: wood.example-root
        hosts: [wood.example]
        pool: wood
        retry_on: [504]
        rewrite: {host: "wood:7000", reverse: true}
  - name: http-8115
    vip: vip-1
    port: 8115
    protocol: http
    limits: {header_size: 32768, body: 1048576}
    utf8_targets: true
    timeouts: {exchange: 1m30s}
    path_normalization: merge_slashes
    routes:
      - {name: root, pool: jenkins, retry_on: [504], rewrite: {reverse: true}}
  - name: http-8116
    vip: vip-1
    port: 8116
    protocol: http
    limits: {header_size: 32768, body: 1048576}
    add_content_length: true
    utf8_targets: true
    path_normalization: merge_slashes
    route_order: listed
    routes:
      - name: root
        path_exact: /
        headers:
          - {name: Accept-Language, regex: "(?i)de.*"}
        redirect: {path: "/de/?", status: 302}
        variables: true
      - name: root-2
        path_exact: /
        headers:
          - {name: Accept-Language, regex: "(?i)fr.*"}
        redirect: {path: "/fr/?", status: 302}
        variables: true
      - {name: root-3, path_exact: /, redirect: {path: "/en/?", status: 302}, variables: true}
      - name: root-4
        pool: pages
        retry_on: [504]
        rewrite:
          response_rules:
            - {replace: [{field: Location, regex: "http://pages:8080/[/\\\\\\s]*(.*)", with: "/$1"}]}
  - name: http-8117
    vip: vip-1
    port: 8117
    protocol: http
    limits: {header_size: 32768, body: 1048576}
    add_content_length: true
    utf8_targets: true
    path_normalization: merge_slashes
    route_order: listed
    routes:
      - name: login
        path_regex: "/login.*"
        pool: login
        limits:
          - {zone: login, rate: 5000, burst: 2001, refusal_status: 503}
        retry_on: [504]
        rewrite: {host: "login:9000", reverse: true}
      - {name: root, pool: login, retry_on: [504], rewrite: {host: "login:9000", reverse: true}}
  # As long as the page is there, it is all that clients see.
  - name: http-8118
    vip: vip-1
    port: 8118
    protocol: http
    limits: {header_size: 32768, body: 1048576}
    add_content_length: true
    utf8_targets: true
    path_normalization: merge_slashes
    routes:
      - name: root
        pool: rails
        files: {root: /srv/maintenance, index: none, first: /system/maintenance.html}
        retry_on: [504]
        rewrite:
          response_rules:
            - {replace: [{field: Location, regex: "http://rails:3000/[/\\\\\\s]*(.*)", with: "/$1"}]}
  - name: http-8119
    vip: vip-1
    port: 8119
    protocol: http
    limits: {header_size: 32768, body: 1048576}
    add_content_length: true
    utf8_targets: true
    path_normalization: merge_slashes
    route_order: listed
    routes:
      - name: root
        methods: [GET, HEAD, POST]
        pool: forms
        retry_on: [504]
        rewrite:
          response_rules:
            - {replace: [{field: Location, regex: "http://forms:8080/[/\\\\\\s]*(.*)", with: "/$1"}]}
      - {name: root-2, respond: {status: 405, body: "405 Method Not Allowed\n"}}
  - name: http-8120
    vip: vip-1
    port: 8120
    protocol: http
    limits: {header_size: 32768, body: 1048576}
    add_content_length: true
    utf8_targets: true
    path_normalization: merge_slashes
    route_order: listed
    routes:
      - name: blog-0-9
        path_regex: "/blog/([0-9]+)/(.*)"
        redirect: {path: "/articles/$2?year=$1&${query}", status: 301}
        variables: true
      - {name: index-html, path_regex: "/(.+)/index\\.html", redirect: {path: "/$1/", status: 302}, variables: true}
      - name: articles
        path_regex: "/articles.*"
        pool: articles
        retry_on: [504]
        rewrite:
          response_rules:
            - {replace: [{field: Location, regex: "http://articles:8080/[/\\\\\\s]*(.*)", with: "/$1"}]}
      - {name: root, respond: {status: 410, body: "410 Gone\n"}}
  - name: http-8121
    vip: vip-1
    port: 8121
    protocol: http
    limits: {header_size: 32768, body: 1048576}
    add_content_length: true
    utf8_targets: true
    path_normalization: merge_slashes
    route_order: listed
    routes:
      - {name: reports-slash, path_exact: /reports, redirect: {path: /reports/, status: 301}}
      - name: reports
        path_regex: "/reports/(.*)"
        pool: reports
        retry_on: [504]
        rewrite:
          path: "/$1"
          request_headers: {set: {X-Forwarded-Prefix: /reports}}
          response_rules:
            - {replace: [{field: Location, regex: "http://reports:8080/[/\\\\\\s]*(.*)", with: "/$1"}]}
  - name: http-8122
    vip: vip-1
    port: 8122
    protocol: http
    limits: {header_size: 32768, body: 1048576}
    add_content_length: true
    utf8_targets: true
    path_normalization: merge_slashes
    route_order: listed
    routes:
      - name: v-12-items
        path_regex: "/v([12])/items/(.+)"
        pool: items
        variables: true
        retry_on: [504]
        rewrite: {path: "/$2?${query}", request_headers: {set: {X-Version: "$1"}}}
      - name: png-jpe-g
        path_regex: "(?i).*?\\.(png|jpe?g)"
        pool: pictures
        retry_on: [504]
        rewrite: {host: "pictures:8080", reverse: true, success_headers: {set: {Cache-Control: "max-age=604800, public"}}}
  # The names of containers change their addresses.
  - name: http-8123
    vip: vip-1
    port: 8123
    protocol: http
    limits: {header_size: 32768, body: 1048576}
    add_content_length: true
    utf8_targets: true
    path_normalization: merge_slashes
    route_order: listed
    routes:
      - {name: api-slash, path_exact: /api, redirect: {path: /api/, status: 301}}
      - {name: api, path: /api/, pool: backend, retry_on: [504]}
      - {name: root, pool: ui, retry_on: [504]}
  - name: https-8124
    vip: vip-1
    port: 8124
    protocol: https
    tls: {certificates: [secure]}
    hsts: {max_age: 17520h}
    limits: {header_size: 32768, body: 1048576}
    add_content_length: true
    utf8_targets: true
    failure_headers: {X-Content-Type-Options: nosniff}
    path_normalization: merge_slashes
    routes:
      - name: root
        pool: origin
        retry_on: [504]
        rewrite:
          response_headers: {add: {X-Content-Type-Options: nosniff}}
          response_rules:
            - {replace: [{field: Location, regex: "https://origin:8443/[/\\\\\\s]*(.*)", with: "/$1"}]}
  # An application of one page, behind a server of its own.
  - name: http-8125
    vip: vip-1
    port: 8125
    protocol: http
    limits: {header_size: 32768, body: 1048576}
    add_content_length: true
    utf8_targets: true
    path_normalization: merge_slashes
    routes:
      - name: root
        pool: frontend
        retry_on: [504]
        error_pools:
          - {status: [404], pool: frontend, path: /index.html}
        rewrite:
          response_rules:
            - {replace: [{field: Location, regex: "http://frontend:8080/[/\\\\\\s]*(.*)", with: "/$1"}]}
  - name: http-8126
    vip: vip-1
    port: 8126
    protocol: http
    limits: {header_size: 32768, body: 1048576}
    add_content_length: true
    utf8_targets: true
    timeouts: {exchange: 24h, tunnel: 24h}
    path_normalization: merge_slashes
    route_order: listed
    routes:
      - {name: socket.io-slash, path_exact: /socket.io, redirect: {path: /socket.io/, status: 301}}
      - name: socket.io
        path: /socket.io/
        pool: chat
        retry_on: [504]
        rewrite: {response_rules: [{replace: [{field: Location, regex: "http://chat/[/\\\\\\s]*(.*)", with: "/$1"}]}]}
  - name: http-8127
    vip: vip-1
    port: 8127
    protocol: http
    limits: {header_size: 32768, body: 1048576}
    utf8_targets: true
    path_normalization: merge_slashes
    route_order: listed
    routes:
      - {name: index.html, path_exact: /index.html, files: {root: /srv/spa, headers: {Cache-Control: no-cache}}}
      - name: assets
        path_regex: "/assets/.*"
        files: {root: /srv/spa, index: none, headers: {Cache-Control: "max-age=31536000, public, immutable"}}
      - {name: root, files: {root: /srv/spa, fallback: /index.html, fallback_headers: {Cache-Control: no-cache}}}
  - name: http-8128
    vip: vip-1
    port: 8128
    protocol: http
    limits: {header_size: 32768, body: 1048576}
    add_content_length: true
    utf8_targets: true
    path_normalization: merge_slashes
    routes:
      - name: root
        pool: primary
        retry_on: [504, 502, 503]
        rewrite: {response_rules: [{replace: [{field: Location, regex: "http://primary/[/\\\\\\s]*(.*)", with: "/$1"}]}]}
  # Names without www, and tenants whose names stand in their hosts.
  - name: http-8131
    vip: vip-1
    port: 8131
    protocol: http
    limits: {header_size: 32768, body: 1048576}
    add_content_length: true
    utf8_targets: true
    path_normalization: merge_slashes
    route_order: listed
    routes:
      - name: default-root
        host_regex: "(?i)www\\.(?<domain>.+)"
        redirect: {scheme: http, host: "${host.1}", status: 301}
        variables: true
      - name: default-old
        host_regex: "(?i)(?<tenant>[a-z]+)\\.tenants\\.example"
        path_regex: "/old/(.+)"
        redirect: {scheme: http, host: "${host.1}.archive.example", path: "/$1?", status: 302}
        variables: true
      - name: default-root-2
        host_regex: "(?i)(?<tenant>[a-z]+)\\.tenants\\.example"
        pool: tenants
        variables: true
        retry_on: [504]
        rewrite:
          host: "${host}"
          request_headers: {set: {X-Tenant: "${host.1}"}}
          response_rules:
            - {replace: [{field: Location, regex: "http://tenants:8000/[/\\\\\\s]*(.*)", with: "/$1"}]}
      - {name: default-root-3, respond: {status: 410, body: "410 Gone\n"}}
  - name: http-8132
    vip: vip-1
    port: 8132
    protocol: http
    limits: {header_size: 32768, body: 1048576}
    utf8_targets: true
    path_normalization: merge_slashes
    route_order: listed
    routes:
      - name: unnamed
        host_regex: "(?i)www\\.(.*).*"
        path_regex: "(/.*)"
        redirect: {scheme: http, host: "${host.1}", path: "$1", status: 301}
        variables: true
      - {name: root, respond: {status: 200, content_type: text/plain, body: "${host}\n"}, variables: true}
  - name: http-8129
    vip: vip-1
    port: 8129
    protocol: http
    limits: {header_size: 32768, body: 2147483648}
    utf8_targets: true
    timeouts: {exchange: 10m}
    path_normalization: merge_slashes
    route_order: listed
    routes:
      - name: upload
        path_regex: "/upload.*"
        pool: uploads
        retry_on: [504]
        rewrite:
          response_rules:
            - {replace: [{field: Location, regex: "http://uploads:9000/[/\\\\\\s]*(.*)", with: "/$1"}]}
      - name: small
        path_regex: "/small.*"
        pool: uploads
        max_body: 1048576
        add_content_length: true
        retry_on: [504]
        rewrite:
          response_rules:
            - {replace: [{field: Location, regex: "http://uploads:9000/[/\\\\\\s]*(.*)", with: "/$1"}]}
  - name: http-8130
    vip: vip-1
    port: 8130
    protocol: http
    limits: {header_size: 32768, body: 1048576}
    add_content_length: true
    utf8_targets: true
    path_normalization: merge_slashes
    route_order: listed
    routes:
      - name: api
        path_regex: "/api.*"
        headers:
          - {name: X-Api-Version, value: "2"}
        query:
          - {name: version, value: "2"}
        pool: api-2
        retry_on: [504]
        rewrite: {host: "api-2:8080", reverse: true}
      - name: api-2
        path_regex: "/api.*"
        query:
          - {name: version, value: "2"}
        pool: api-2
        retry_on: [504]
        rewrite: {host: "api-2:8080", reverse: true}
      - name: api-3
        path_regex: "/api.*"
        headers:
          - {name: X-Api-Version, value: "2"}
        pool: api-2
        retry_on: [504]
        rewrite: {host: "api-2:8080", reverse: true}
      - {name: api-4, path_regex: "/api.*", pool: api-1, retry_on: [504], rewrite: {host: "api-1:8080", reverse: true}}
pools:
  - name: accounts
    servers:
      - {name: accounts, address: "accounts:8000"}
  - name: shop-admin
    servers:
      - {name: shop-admin, address: "shop-admin:3001"}
  - name: shop-web
    servers:
      - {name: shop-web, address: "shop-web:3000"}
  - name: next
    servers:
      - {name: next, address: "next:5000"}
  - name: stable
    servers:
      - {name: stable, address: "stable:5000"}
  - name: news
    servers:
      - {name: news, address: "news:4000"}
  - name: catalog
    servers:
      - {name: catalog, address: "catalog:8080"}
  - name: django
    servers:
      - {name: web, address: "web:8000"}
  - name: new-shop
    servers:
      - {name: new-shop, address: "new-shop:8080"}
  - name: old-shop
    servers:
      - {name: old-shop, address: "old-shop:8081"}
  - name: payments
    servers:
      - {name: payments, address: "payments:3003"}
  - name: orders
    servers:
      - {name: orders, address: "orders:3002"}
  - name: users
    servers:
      - {name: users, address: "users:3001"}
  - name: grafana
    servers:
      - {name: grafana, address: "grafana:3000"}
  - name: wood
    servers:
      - {name: wood, address: "wood:7000"}
  - name: jenkins
    timeouts: {response: 1m30s}
    servers:
      - {name: jenkins, address: "jenkins:8080"}
  - name: pages
    servers:
      - {name: pages, address: "pages:8080"}
  - name: login
    servers:
      - {name: login, address: "login:9000"}
  - name: rails
    servers:
      - {name: rails, address: "rails:3000"}
  - name: forms
    servers:
      - {name: forms, address: "forms:8080"}
  - name: articles
    servers:
      - {name: articles, address: "articles:8080"}
  - name: reports
    servers:
      - {name: reports, address: "reports:8080"}
  - name: items
    servers:
      - {name: items, address: "items:8080"}
  - name: pictures
    servers:
      - {name: pictures, address: "pictures:8080"}
  - name: backend
    servers:
      - {name: backend, address: "backend:8001"}
  - name: ui
    servers:
      - {name: ui, address: "ui:80"}
  - name: origin
    tls: {server_name: origin.example, insecure_skip_verify: true}
    servers:
      - {name: origin, address: "origin:8443"}
  - name: frontend
    servers:
      - {name: frontend, address: "frontend:8080"}
  - name: chat
    balance: source_hash
    max_fails: 1
    slow_start: 0s
    timeouts: {response: 24h}
    servers:
      - {name: chat-1, address: "chat-1:3000"}
      - {name: chat-2, address: "chat-2:3000"}
  - name: primary
    balance: least_conn
    max_fails: 2
    fail_timeout: 15s
    slow_start: 0s
    servers:
      - {name: app-1, address: "app-1:8080", weight: 3}
      - {name: app-2, address: "app-2:8080"}
      - {name: app-3, address: "app-3:8080", backup: true}
      - {name: app-4, address: "app-4:8080", weight: 0}
  - name: tenants
    servers:
      - {name: tenants, address: "tenants:8000"}
  - name: uploads
    timeouts: {response: 10m}
    servers:
      - {name: uploads, address: "uploads:9000"}
  - name: api-2
    servers:
      - {name: api-2, address: "api-2:8080"}
  - name: api-1
    servers:
      - {name: api-1, address: "api-1:8080"}
