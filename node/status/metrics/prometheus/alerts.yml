# Alerts for a Pharos cluster. Put this file where rule_files of prometheus.yml finds it. The nodes must be
# scraped by a job with the name pharos. Thresholds are meant to be changed to what suits your services.
groups:
  - name: pharos
    rules:
      - alert: PharosNodeDown
        expr: up{job="pharos"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer. The other nodes serve its VIPs."
          runbook: "Run `pharos status` on another node; on this one, `systemctl status pharos` and `journalctl -u pharos`."

      - alert: PharosVIPDown
        expr: max by (vip) (pharos_vip_announced{job="pharos"}) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "No node announces the VIP {{ $labels.vip }}: clients cannot reach it."
          runbook: "Run `pharos explain vip {{ $labels.vip }}`. It says for each node why it does not announce it."

      - alert: PharosVIPWithoutReserve
        expr: sum by (vip) (pharos_vip_announced{job="pharos"}) == 1 unless on (vip) pharos_vip_held{job="pharos"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Only one node announces the VIP {{ $labels.vip }}: if it fails, clients cannot reach it."
          runbook: "Run `pharos explain vip {{ $labels.vip }}`, and bring the others back. `pharos undrain NODE` ends a drain."

      - alert: PharosVIPConflict
        expr: increase(pharos_vip_conflicts_total{job="pharos"}[5m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "Another machine answers for the VIP {{ $labels.vip }}, so clients may get to it."
          runbook: "The log of {{ $labels.instance }} has the other machine's hardware address (`journalctl -u pharos`). Take the VIP from that machine."

      - alert: PharosBGPSessionDown
        expr: pharos_bgp_session_established{job="pharos"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no BGP session with {{ $labels.neighbor }}, so that router sends it nothing."
          runbook: "Run `pharos status` on the node: it has the reason. Compare the addresses, ASNs and password with those of the router."

      - alert: PharosBFDDown
        expr: pharos_bfd_session_up{job="pharos"} == 0 and pharos_bgp_session_established{job="pharos"} == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "BFD between {{ $labels.instance }} and {{ $labels.neighbor }} is down, so a failover takes 3 s or more."
          runbook: "Run `pharos get bfd`: it has the reason. Enable BFD for the node on the router, and allow UDP port 3784 in both directions."

      - alert: PharosNoLeader
        expr: pharos_raft_has_leader{job="pharos"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} knows no leader. It serves on, but the configuration cannot be changed there."
          runbook: "Bring back enough nodes for a majority, and the connections between them (TCP 7443). If nodes are lost permanently, see `pharos recover --help`."

      - alert: PharosConfigurationNotApplied
        expr: pharos_configuration_failed{job="pharos"} == 1 or pharos_needs_upgrade{job="pharos"} == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} runs an older configuration than the cluster has."
          runbook: "Run `pharos status`: it says what the node cannot do. Free the port, mend the document, or upgrade the node."

      - alert: PharosKubernetesNotRead
        expr: max by (kubernetes) (pharos_kubernetes_current{job="pharos"}) == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Pharos cannot read the Kubernetes cluster {{ $labels.kubernetes }}. Its Services keep their last known endpoints."
          runbook: "Run `pharos status`: it says why. Check the API server, and the kubeconfig on the leader."

      - alert: PharosPoolDown
        expr: max by (pool) (pharos_pool_healthy_servers{job="pharos"}) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "No node finds a healthy server in the pool {{ $labels.pool }}."
          runbook: "Run `pharos server list`: it has the answer to each server's last check. Mend the servers, or the pool's health_check."

      - alert: PharosPoolUnreachable
        expr: pharos_pool_healthy_servers{job="pharos"} == 0 and on (pool) max by (pool) (pharos_pool_healthy_servers{job="pharos"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no healthy server in the pool {{ $labels.pool }}, but other nodes do."
          runbook: "Run `pharos server list --node NODE`, and check that node's routes and firewalls to the servers. `pharos explain vip NAME` shows whether it has withdrawn."

      - alert: PharosServerDown
        expr: min by (pool, server) (pharos_server_state{job="pharos", state="UNHEALTHY"}) == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "All nodes find the server {{ $labels.server }} of {{ $labels.pool }} unhealthy."
          runbook: "Run `pharos server list`: it has the answer to the last check. `pharos server maintenance` silences a server that is away on purpose."

      - alert: PharosErrors
        expr: |
          sum by (listener) (rate(pharos_listener_responses_total{job="pharos", status="5xx"}[2m]))
            / sum by (listener) (rate(pharos_listener_responses_total{job="pharos"}[2m])) > 0.05
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests to the listener {{ $labels.listener }} end with a status of 5xx."
          runbook: "The panel \"Errors by server\" of the dashboard shows whose they are. If it shows none, they are the proxy's own: see \"Ended early, by reason\"."

      - alert: PharosServerErrors
        expr: |
          sum by (pool, server) (rate(pharos_server_responses_total{job="pharos", status=~"5xx|none"}[2m]))
            / sum by (pool, server) (rate(pharos_server_responses_total{job="pharos"}[2m])) > 0.05
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests to the server {{ $labels.server }} of {{ $labels.pool }} fail."
          runbook: "Read that server's log. `pharos server drain` takes it out of work, and `outlier` of the pool does so by itself."

      - alert: PharosSlow
        expr: histogram_quantile(0.95, sum by (listener, le) (rate(pharos_listener_first_byte_seconds_bucket{job="pharos"}[5m]))) > 2.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "5 % of the requests to the listener {{ $labels.listener }} wait longer than {{ $value | humanizeDuration }} for their response."
          runbook: "Compare \"Until the first byte\" of the pools in the dashboard. If the pools are quick, requests wait in their queues."

      - alert: PharosOverload
        expr: sum by (listener, reason) (rate(pharos_listener_ended_total{job="pharos", reason=~"pool-full|queue-full|queue-timeout|servers-full"}[2m])) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The listener {{ $labels.listener }} turns clients away, since a pool takes no more ({{ $labels.reason }})."
          runbook: "Add servers to the pool, or raise its limits if the servers have room: see `pharos_pool_in_flight_limit`."

      - alert: PharosCertificateEnds
        expr: min by (certificate) (pharos_certificate_expiry_timestamp_seconds{job="pharos"}) - time() < 3 * 86400
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "The certificate {{ $labels.certificate }} ends in {{ $value | humanizeDuration }}. Then browsers refuse the site."
          runbook: "Run `pharos certificate list`: it says why an order has failed. `pharos certificate renew` orders one now; your own certificates are replaced by `pharos apply`."

      - alert: PharosWarnings
        expr: pharos_proxy_warnings{job="pharos"} > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has warnings, such as of certificates that end soon."
          runbook: "Run `pharos status`: it shows them, each with what to do."

      - alert: PharosFileDescriptors
        # A process that can open no file at all cannot read its limit, and leaves that metric out.
        expr: |
          process_open_fds{job="pharos"} / process_max_fds{job="pharos"} > 0.9
            or (up{job="pharos"} == 1 and max_over_time(process_max_fds{job="pharos"}[1h]) unless process_max_fds{job="pharos"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has used up {{ $value | humanizePercentage }} of its file descriptors, and will refuse connections."
          runbook: "Raise LimitNOFILE of the service, or limit the connections of a client in the listener (`client_limit.connections`)."

      - alert: PharosBudgetUsedUp
        expr: sum by (job, instance, resource) (increase(pharos_budget_events_total{job="pharos", reason=~"accept_paused|open_refused|request_refused|connection_reset|body_not_buffered"}[5m])) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} lets clients wait or fail, since it is short of {{ $labels.resource }}."
          runbook: "Read the warning in `pharos status`. Raise LimitNOFILE or the memory of the service, or add a node."

      - alert: PharosKernelOutOfRoom
        expr: increase(pharos_forwarding_refused_total{job="pharos", reason=~"ports|table"}[5m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "The kernel of {{ $labels.instance }} has no room for new flows of listener {{ $labels.listener }}: it is out of {{ if eq $labels.reason \"ports\" }}source ports{{ else }}flow table entries{{ end }}."
          runbook: "Run `pharos status` on that node. Add servers, raise `forward_ports` or `forward_flows` in the node file, or lower `timeouts.idle`."
