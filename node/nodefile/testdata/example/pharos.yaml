# Every key that there is.
name: n1
address: 10.0.1.2:7443
gossip: 10.0.1.2:7946
addresses: [10.0.1.2, "2001:db8:1::2"]
extra_source_addresses: [10.0.1.3, 10.0.1.4]
peers: [10.0.2.2:7443, 10.0.3.2:7443]
secret_file: /etc/pharos/secret
config_file: /etc/pharos/cluster.yaml
drain_timeout: 30s
upgrade_timeout: 2h
access_log: /var/log/pharos/access.log
access_log_file_mb: 200
access_log_file_age: 12h
access_log_total_mb: 8000
access_log_syslog: {to: "tls://logs.example.com:6514", format: rfc5424, facility: local3, ca: /etc/pharos/logs-ca.pem, certificate: /etc/pharos/logs.pem, key: /etc/pharos/logs.key}
access_log_journald: true
engine: auto
metrics: 10.0.1.2:9090
metrics_from: [10.0.9.0/24]
forward_flows: 1000000
forward_ports: 10000-29999
forward_native: true
check_commands: /etc/pharos/checks
vip_hooks: {command: /etc/pharos/vip-hook, user: keepalived_script, webhook: "https://alerts.example.com/vips", timeout: 30s}
server_hooks: {command: /etc/pharos/server-hook, user: keepalived_script, webhook: "https://alerts.example.com/servers", timeout: 30s}
acme_dns: {command: /etc/pharos/acme-dns, user: pharos-dns, timeout: 2m}
drills: true
