  - name: teams
    vip: teams
    port: 80
    protocol: http
    routes:
      - {name: checkout, owner: shop, hosts: [shop.example.com], pool: checkout}
  - {name: checkout, owner: shop, vip: teams, port: 8000, protocol: tcp, pool: checkout}
