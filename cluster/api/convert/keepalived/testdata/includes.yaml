# the whole of /etc/keepalived/keepalived.conf
# Not possible: include conf.d/missing.conf: there is no such file here: import the configuration where all its files are
vips:
  - name: shop
    addresses: [192.0.2.44]
    mode: arp
    arp: {interface: eth0, nodes: [{name: rack4, priority: 90}]}
    without_listener: true
  - name: voice
    addresses: [192.0.2.45]
    mode: arp
    arp: {interface: eth0, nodes: [{name: rack4, priority: 90}]}
    # Put /bin/systemctl into the folder that check_commands of the node file names; it runs as nobody.
    check: {command: [systemctl, is-active, "--quiet", asterisk], interval: 10s, timeout: 10s, fall: 3, rise: 1}
    fail_open: false
