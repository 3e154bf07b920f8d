vips:
  - name: vip-1
    addresses: [203.0.113.1]
    mode: arp
certificates:
  - name: orchard.example
    chain: |
      (CERTIFICATE)
    key: |
      (PRIVATE KEY)
listeners:
  - name: https-8443
    # A rule below names a loopback address, but programs on the nodes connect from the VIP. Add the VIP there if the rule is meant for them.
    vip: vip-1
    port: 8443
    protocol: https
    tls: {certificates: [orchard.example]}
    limits: {header_size: 32768}
    add_content_length: true
    utf8_targets: true
    path_normalization: merge_slashes
    route_order: listed
    routes:
      - name: robots.txt
        path_exact: /robots.txt
        respond:
          status: 200
          content_type: text/plain
          body: |
            User-agent: *
            Disallow: /
        auth: {enabled: false}
      - {name: verify, path_exact: /verify, respond: {status: 404, body: "404 Not Found\n"}}
      - name: open
        path_regex: "/open.*"
        sources: ["127.0.0.1/32"]
        pool: wiki
        variables: true
        rewrite:
          host: "${host}"
          response_rules:
            - {replace: [{field: Location, regex: "http://wiki/[/\\\\\\s]*(.*)", with: "/$1"}]}
        auth: {enabled: false}
      - name: open-2
        path_regex: "/open.*"
        pool: wiki
        variables: true
        rewrite:
          host: "${host}"
          response_rules:
            - {replace: [{field: Location, regex: "http://wiki/[/\\\\\\s]*(.*)", with: "/$1"}]}
        auth: {basic: {realm: Wiki, users: ["ops:$apr1$salt$xxxxxxxxxxxxxxxxxxxxxx"]}}
      - {name: sso-slash, path_exact: /sso, redirect: {path: /sso/, status: 301}}
      # Not possible: auth_request /verify: the same clients are refused, but they get the auth server's whole response, where nginx sends only 401 with WWW-Authenticate, 403 or 500, and that server gets the host of auth.forward.url in Host: check that it accepts this host, and that its refusals reveal nothing
      - name: sso
        path: /sso/
        pool: wiki
        variables: true
        rewrite:
          path: /
          host: "${host}"
          response_rules:
            - {replace: [{field: Location, regex: "http://wiki/(.*)", with: "/sso/$1"}]}
        auth:
          forward:
            url: "http://192.0.2.52:9091/api/verify"
            headers: [X-User]
            request_headers: {X-Original-URI: "${path}?${query}"}
      - name: root
        pool: wiki
        variables: true
        rewrite:
          host: "${host}"
          response_rules:
            - {replace: [{field: Location, regex: "http://wiki/[/\\\\\\s]*(.*)", with: "/$1"}]}
        auth: {basic: {realm: Wiki, users: ["ops:$apr1$salt$xxxxxxxxxxxxxxxxxxxxxx"]}}
pools:
  # a site of conf.d, for staff alone
  - name: wiki
    servers:
      - {name: 192.0.2.51, address: "192.0.2.51:8090"}
