# The alerts that no recording raises. Run: promtool test rules alerts.yml
rule_files: [../../examples/monitoring/alerts.yml]
evaluation_interval: 10s
tests:
  - name: one of three members is left
    interval: 10s
    input_series:
      - {series: 'up{job="etcd-a",instance="m1"}', values: "1x12"}
      - {series: 'up{job="etcd-a",instance="m2"}', values: "1 1 0x10"}
      - {series: 'up{job="etcd-a",instance="m3"}', values: "1 1 0x10"}
      - {series: 'etcd_server_has_leader{job="etcd-a",instance="m1"}', values: "1 1 1 0x9"}
      - {series: 'etcd_server_has_leader{job="etcd-a",instance="m2"}', values: "1 1 stale"}
      - {series: 'etcd_server_has_leader{job="etcd-a",instance="m3"}', values: "1 1 stale"}
      # Another cluster is well
      - {series: 'up{job="etcd-b",instance="m1"}', values: "1x12"}
      - {series: 'etcd_server_has_leader{job="etcd-b",instance="m1"}', values: "1x12"}
    alert_rule_test:
      - {eval_time: 10s, alertname: EtcdQuorumLost, exp_alerts: []}
      - eval_time: 1m
        alertname: EtcdQuorumLost
        exp_alerts:
          - exp_labels: {severity: critical, job: etcd-a}
            exp_annotations: {summary: "etcd-a: 0 members follow a leader, too few for writes"}

  - name: no member answers
    interval: 10s
    input_series:
      - {series: 'up{job="etcd",instance="m1"}', values: "0x12"}
      - {series: 'up{job="etcd",instance="m2"}', values: "0x12"}
      - {series: 'up{job="etcd",instance="m3"}', values: "0x12"}
    alert_rule_test:
      - eval_time: 1m
        alertname: EtcdQuorumLost
        exp_alerts:
          - exp_labels: {severity: critical, job: etcd}
            exp_annotations: {summary: "etcd: 0 members follow a leader, too few for writes"}

  - name: a member after the other wins an election, and writes fail meanwhile
    interval: 1m
    input_series:
      - {series: 'etcd_server_leader_changes_seen_total{job="etcd",instance="m1"}', values: "1 1 2 3 3 4 5 5 5"}
      - {series: 'etcd_server_proposals_failed_total{job="etcd",instance="m1"}', values: "0 0 9 20 20 31 40 40 40"}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 1m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 8m
        exp_samples:
          - {labels: '{alertname="EtcdLeaderChangesOften"}', value: 1}
          - {labels: '{alertname="EtcdProposalsFail"}', value: 1}

  - name: clients open ever more connections
    interval: 1m
    input_series:
      - {series: 'os_fd_used{job="etcd",instance="m1"}', values: "100+100x10"}
      - {series: 'os_fd_limit{job="etcd",instance="m1"}', values: "1000x10"}
    alert_rule_test:
      - {eval_time: 7m, alertname: EtcdFileDescriptorsRunOut, exp_alerts: []}
      - eval_time: 9m
        alertname: EtcdFileDescriptorsRunOut
        exp_alerts:
          - exp_labels: {severity: warning, job: etcd, instance: m1}
            exp_annotations: {summary: "etcd: m1 uses 100% of its file descriptors"}
