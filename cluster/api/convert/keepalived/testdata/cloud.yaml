# The provider moves the address: a script calls its API.
vips:
  # The node file needs vip_hooks: {command: /etc/pharos/vip-hook}. That script begins with #!/bin/sh, and has these lines:
  #   [ "$2 $3" != "floating MASTER" ] || /etc/keepalived/assign-ip.sh
  - name: floating
    # The old file has no address, only programs. Nobody connects to this one.
    addresses: [198.18.0.23]
    mode: arp
    arp: {interface: eth1, nodes: [{name: web1, priority: 200}], preempt: true}
    # No file says what listens here. Import that of the load balancer as well, or, if it stays, write check: {port: 80} in place of this.
    without_listener: true
