neighbors:
  - name: tor
    address: fe80::1
    asn: 1
    local_asn: 2
    nodes: [n1, n2, n3, n/4]
    next_hops:
      n1: [10.0.0.1, 10.0.0.2]
      n2: [127.0.0.1, "::"]
      n3: 10.0.0.3
      n3: [10.0.0.3]
