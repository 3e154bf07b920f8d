# `promtool test rules` runs these. Time begins at 0, which is 1970. The first cluster is well, the others each have one thing wrong.
rule_files: [alerts.yml]
evaluation_interval: 15s
tests:
  - name: nothing fires while all is well
    interval: 15s
    input_series:
      - {series: 'up{job="pharos", instance="n1"}', values: '1x60'}
      - {series: 'up{job="pharos", instance="n2"}', values: '1x60'}
      - {series: 'up{job="other", instance="x"}', values: '0x60'}
      - {series: 'pharos_vip_announced{job="pharos", instance="n1", vip="web"}', values: '1x60'}
      - {series: 'pharos_vip_announced{job="pharos", instance="n2", vip="web"}', values: '1x60'}
      - {series: 'pharos_vip_announced{job="pharos", instance="n1", vip="office"}', values: '1x60'} # in mode arp, one node has it
      - {series: 'pharos_vip_announced{job="pharos", instance="n2", vip="office"}', values: '0x60'}
      - {series: 'pharos_vip_held{job="pharos", instance="n1", vip="office"}', values: '1x60'}
      - {series: 'pharos_vip_held{job="pharos", instance="n2", vip="office"}', values: '0x60'}
      - {series: 'pharos_vip_conflicts_total{job="pharos", instance="n1", vip="office"}', values: '3x60'}
      - {series: 'pharos_bgp_session_established{job="pharos", instance="n1", neighbor="tor1"}', values: '1x60'}
      - {series: 'pharos_raft_has_leader{job="pharos", instance="n1"}', values: '1x60'}
      - {series: 'pharos_configuration_failed{job="pharos", instance="n1"}', values: '0x60'}
      - {series: 'pharos_needs_upgrade{job="pharos", instance="n1"}', values: '0x60'}
      - {series: 'pharos_pool_healthy_servers{job="pharos", instance="n1", pool="app"}', values: '2x60'}
      - {series: 'pharos_pool_healthy_servers{job="pharos", instance="n2", pool="app"}', values: '1x60'}
      - {series: 'pharos_bfd_session_up{job="pharos", instance="n1", neighbor="tor1"}', values: '1x60'}
      - {series: 'pharos_server_state{job="pharos", instance="n1", pool="app", server="a", state="UNHEALTHY"}', values: '0x60'}
      - {series: 'pharos_server_state{job="pharos", instance="n2", pool="app", server="a", state="UNHEALTHY"}', values: '1x60'}
      - {series: 'pharos_listener_responses_total{job="pharos", instance="n1", listener="http", method="GET", status="2xx"}', values: '0+1000x60'}
      - {series: 'pharos_listener_responses_total{job="pharos", instance="n1", listener="http", method="GET", status="5xx"}', values: '0+10x60'}
      - {series: 'pharos_server_responses_total{job="pharos", instance="n1", pool="app", server="a", status="2xx"}', values: '0+1000x60'}
      - {series: 'pharos_server_responses_total{job="pharos", instance="n1", pool="app", server="a", status="none"}', values: '0+10x60'}
      - {series: 'pharos_listener_first_byte_seconds_bucket{job="pharos", instance="n1", listener="http", le="1"}', values: '0+1000x60'}
      - {series: 'pharos_listener_first_byte_seconds_bucket{job="pharos", instance="n1", listener="http", le="5"}', values: '0+1010x60'}
      - {series: 'pharos_listener_first_byte_seconds_bucket{job="pharos", instance="n1", listener="http", le="+Inf"}', values: '0+1010x60'}
      - {series: 'pharos_listener_ended_total{job="pharos", instance="n1", listener="http", reason="client-gone"}', values: '0+5x60'}
      - {series: 'pharos_listener_ended_total{job="pharos", instance="n1", listener="http", reason="queue-full"}', values: '7x60'}
      - {series: 'pharos_proxy_warnings{job="pharos", instance="n1"}', values: '0x60'}
      - {series: 'pharos_certificate_expiry_timestamp_seconds{job="pharos", instance="n1", certificate="shop"}', values: '2592000x60'}
      - {series: 'pharos_forwarding_refused_total{job="pharos", instance="n1", listener="mqtt", reason="ports"}', values: '7x60'}
      - {series: 'pharos_forwarding_refused_total{job="pharos", instance="n1", listener="mqtt", reason="no_server"}', values: '0+5x60'}
      - {series: 'pharos_budget_events_total{job="pharos", instance="n1", resource="descriptors", reason="idle_closed"}', values: '0+5x60'}
      - {series: 'process_open_fds{job="pharos", instance="n1"}', values: '500x60'}
      - {series: 'process_max_fds{job="pharos", instance="n1"}', values: '1000x60'}
    promql_expr_test:
      - {expr: 'ALERTS', eval_time: 14m, exp_samples: []}

  - name: PharosNodeDown
    interval: 15s
    input_series:
      - {series: 'up{job="pharos", instance="n1"}', values: '0x20'}
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 4m
        exp_samples: [{labels: 'ALERTS{alertname="PharosNodeDown",alertstate="firing",instance="n1",job="pharos",severity="warning"}', value: 1}]

  - name: PharosVIPDown
    interval: 15s
    input_series:
      - {series: 'pharos_vip_announced{job="pharos", instance="n1", vip="web"}', values: '0x20'}
      - {series: 'pharos_vip_announced{job="pharos", instance="n2", vip="web"}', values: '0x20'}
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 4m
        exp_samples: [{labels: 'ALERTS{alertname="PharosVIPDown",alertstate="firing",vip="web",severity="critical"}', value: 1}]

  - name: PharosVIPWithoutReserve
    interval: 15s
    input_series:
      - {series: 'pharos_vip_announced{job="pharos", instance="n1", vip="web"}', values: '1x40'}
      - {series: 'pharos_vip_announced{job="pharos", instance="n2", vip="web"}', values: '0x40'}
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 8m
        exp_samples: [{labels: 'ALERTS{alertname="PharosVIPWithoutReserve",alertstate="firing",vip="web",severity="warning"}', value: 1}]

  - name: PharosVIPConflict
    interval: 15s
    input_series:
      - {series: 'pharos_vip_conflicts_total{job="pharos", instance="n1", vip="office"}', values: '0+1x20'}
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 4m
        exp_samples: [{labels: 'ALERTS{alertname="PharosVIPConflict",alertstate="firing",instance="n1",job="pharos",vip="office",severity="critical"}', value: 1}]

  - name: PharosBGPSessionDown
    interval: 15s
    input_series:
      - {series: 'pharos_bgp_session_established{job="pharos", instance="n1", neighbor="tor1"}', values: '0x20'}
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 4m
        exp_samples: [{labels: 'ALERTS{alertname="PharosBGPSessionDown",alertstate="firing",instance="n1",job="pharos",neighbor="tor1",severity="warning"}', value: 1}]

  - name: PharosNoLeader
    interval: 15s
    input_series:
      - {series: 'pharos_raft_has_leader{job="pharos", instance="n1"}', values: '0x20'}
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 4m
        exp_samples: [{labels: 'ALERTS{alertname="PharosNoLeader",alertstate="firing",instance="n1",job="pharos",severity="critical"}', value: 1}]

  - name: PharosConfigurationNotApplied
    interval: 15s
    input_series:
      - {series: 'pharos_configuration_failed{job="pharos", instance="n1"}', values: '1x20'}
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 4m
        exp_samples: [{labels: 'ALERTS{alertname="PharosConfigurationNotApplied",alertstate="firing",instance="n1",job="pharos",severity="warning"}', value: 1}]

  - name: PharosKubernetesNotRead
    interval: 15s
    input_series:
      - {series: 'pharos_kubernetes_current{job="pharos", instance="n1", kubernetes="prod"}', values: '0x20'}
      - {series: 'pharos_kubernetes_current{job="pharos", instance="n1", kubernetes="test"}', values: '1x20'}
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 4m
        exp_samples: [{labels: 'ALERTS{alertname="PharosKubernetesNotRead",alertstate="firing",kubernetes="prod",severity="warning"}', value: 1}]

  - name: PharosPoolDown
    interval: 15s
    input_series:
      - {series: 'pharos_pool_healthy_servers{job="pharos", instance="n1", pool="app"}', values: '0x20'}
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 4m
        exp_samples: [{labels: 'ALERTS{alertname="PharosPoolDown",alertstate="firing",pool="app",severity="critical"}', value: 1}]

  - name: PharosServerDown
    interval: 15s
    input_series:
      - {series: 'pharos_server_state{job="pharos", instance="n1", pool="app", server="a", state="UNHEALTHY"}', values: '1x20'}
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 4m
        exp_samples: [{labels: 'ALERTS{alertname="PharosServerDown",alertstate="firing",pool="app",server="a",severity="warning"}', value: 1}]

  - name: PharosErrors
    interval: 15s
    input_series:
      - {series: 'pharos_listener_responses_total{job="pharos", instance="n1", listener="http", method="GET", status="2xx"}', values: '0+90x20'}
      - {series: 'pharos_listener_responses_total{job="pharos", instance="n1", listener="http", method="GET", status="5xx"}', values: '0+10x20'}
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 4m
        exp_samples: [{labels: 'ALERTS{alertname="PharosErrors",alertstate="firing",listener="http",severity="critical"}', value: 1}]
    alert_rule_test: # and how its texts read
      - alertname: PharosErrors
        eval_time: 4m
        exp_alerts:
          - exp_labels: {listener: http, severity: critical}
            exp_annotations:
              summary: "10% of the requests to the listener http end with a status of 5xx."
              runbook: "The panel \"Errors by server\" of the dashboard shows whose they are. If it shows none, they are the proxy's own: see \"Ended early, by reason\"."

  - name: PharosServerErrors
    interval: 15s
    input_series:
      - {series: 'pharos_server_responses_total{job="pharos", instance="n1", pool="app", server="a", status="2xx"}', values: '0+90x20'}
      - {series: 'pharos_server_responses_total{job="pharos", instance="n1", pool="app", server="a", status="none"}', values: '0+10x20'}
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 4m
        exp_samples: [{labels: 'ALERTS{alertname="PharosServerErrors",alertstate="firing",pool="app",server="a",severity="warning"}', value: 1}]

  - name: PharosSlow
    interval: 15s
    input_series:
      - {series: 'pharos_listener_first_byte_seconds_bucket{job="pharos", instance="n1", listener="http", le="2.5"}', values: '0+90x40'}
      - {series: 'pharos_listener_first_byte_seconds_bucket{job="pharos", instance="n1", listener="http", le="5"}', values: '0+100x40'}
      - {series: 'pharos_listener_first_byte_seconds_bucket{job="pharos", instance="n1", listener="http", le="+Inf"}', values: '0+100x40'}
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 8m
        exp_samples: [{labels: 'ALERTS{alertname="PharosSlow",alertstate="firing",listener="http",severity="warning"}', value: 1}]

  - name: PharosOverload
    interval: 15s
    input_series:
      - {series: 'pharos_listener_ended_total{job="pharos", instance="n1", listener="http", reason="queue-full"}', values: '0+5x20'}
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 4m
        exp_samples: [{labels: 'ALERTS{alertname="PharosOverload",alertstate="firing",listener="http",reason="queue-full",severity="critical"}', value: 1}]

  - name: PharosWarnings
    interval: 15s
    input_series:
      - {series: 'pharos_proxy_warnings{job="pharos", instance="n1"}', values: '1x80'}
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 14m
        exp_samples: [{labels: 'ALERTS{alertname="PharosWarnings",alertstate="firing",instance="n1",job="pharos",severity="warning"}', value: 1}]

  - name: PharosFileDescriptors
    interval: 15s
    input_series:
      - {series: 'process_open_fds{job="pharos", instance="n1"}', values: '950x20'}
      - {series: 'process_max_fds{job="pharos", instance="n1"}', values: '1000x20'}
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 4m
        exp_samples: [{labels: 'ALERTS{alertname="PharosFileDescriptors",alertstate="firing",instance="n1",job="pharos",severity="critical"}', value: 1}]

  - name: PharosFileDescriptors, with none left to read the limit
    interval: 15s
    input_series:
      - {series: 'up{job="pharos", instance="n1"}', values: '1x20'}
      - {series: 'process_max_fds{job="pharos", instance="n1"}', values: '1000x4 stale'}
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 4m
        exp_samples: [{labels: 'ALERTS{alertname="PharosFileDescriptors",alertstate="firing",instance="n1",job="pharos",severity="critical"}', value: 1}]

  - name: PharosCertificateEnds
    interval: 15s
    input_series:
      - {series: 'pharos_certificate_expiry_timestamp_seconds{job="pharos", instance="n1", certificate="shop"}', values: '200000x80'}
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 14m
        exp_samples: [{labels: 'ALERTS{alertname="PharosCertificateEnds",alertstate="firing",certificate="shop",severity="critical"}', value: 1}]

  - name: PharosBFDDown
    interval: 15s
    input_series:
      - {series: 'pharos_bgp_session_established{job="pharos", instance="n1", neighbor="tor1"}', values: '1x20'}
      - {series: 'pharos_bfd_session_up{job="pharos", instance="n1", neighbor="tor1"}', values: '0x20'}
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 4m
        exp_samples: [{labels: 'ALERTS{alertname="PharosBFDDown",alertstate="firing",instance="n1",job="pharos",neighbor="tor1",severity="warning"}', value: 1}]

  - name: PharosPoolUnreachable
    interval: 15s
    input_series:
      - {series: 'pharos_pool_healthy_servers{job="pharos", instance="n1", pool="app"}', values: '2x20'}
      - {series: 'pharos_pool_healthy_servers{job="pharos", instance="n2", pool="app"}', values: '0x20'}
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 4m
        exp_samples: [{labels: 'ALERTS{alertname="PharosPoolUnreachable",alertstate="firing",instance="n2",job="pharos",pool="app",severity="warning"}', value: 1}]

  - name: PharosBudgetUsedUp
    interval: 15s
    input_series:
      - {series: 'pharos_budget_events_total{job="pharos", instance="n1", resource="memory", reason="request_refused"}', values: '0+5x20'}
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 4m
        exp_samples: [{labels: 'ALERTS{alertname="PharosBudgetUsedUp",alertstate="firing",instance="n1",job="pharos",resource="memory",severity="critical"}', value: 1}]

  - name: PharosKernelOutOfRoom
    interval: 15s
    input_series:
      - {series: 'pharos_forwarding_refused_total{job="pharos", instance="n1", listener="mqtt", reason="ports"}', values: '0+5x20'}
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 4m
        exp_samples: [{labels: 'ALERTS{alertname="PharosKernelOutOfRoom",alertstate="firing",instance="n1",job="pharos",listener="mqtt",reason="ports",severity="critical"}', value: 1}]
