# Alerts for etcd 3.4 and later, and for the bundled server. Each cluster is a job whose name starts with "etcd".
# docs/operations/monitoring.md lists the action for each alert.
groups:
  - name: etcd-members
    rules:
      - alert: EtcdQuorumLost
        # At most half of the members are up and have a leader
        expr: >
          (sum by (job) (etcd_server_has_leader{job=~"etcd.*"}) or sum by (job) (up{job=~"etcd.*"}))
          <= count by (job) (up{job=~"etcd.*"}) / 2
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }}: {{ $value }} members follow a leader, too few for writes"

      - alert: EtcdMemberDown
        expr: up{job=~"etcd.*"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: {{ $labels.instance }} is down or unreachable"

      - alert: EtcdMemberWithoutLeader
        expr: etcd_server_has_leader{job=~"etcd.*"} == 0
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: {{ $labels.instance }} is up but has no leader"

      - alert: EtcdLeaderChangesOften
        expr: max by (job) (increase(etcd_server_leader_changes_seen_total{job=~"etcd.*"}[15m])) >= 3
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.job }}: {{ $value | printf "%.0f" }} leader changes in 15 minutes'

  - name: etcd-writes
    rules:
      - alert: EtcdProposalsFail
        expr: sum by (job) (increase(etcd_server_proposals_failed_total{job=~"etcd.*"}[5m])) > 5
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.job }}: {{ $value | printf "%.0f" }} writes failed in 5 minutes'

      - alert: EtcdAppliesSlowly
        # A slow apply takes longer than 100 ms
        expr: increase(etcd_server_slow_apply_total{job=~"etcd.*"}[5m]) > 10
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.job }}: {{ $labels.instance }} applied {{ $value | printf "%.0f" }} requests slowly in 5 minutes'

  - name: etcd-storage
    rules:
      - alert: EtcdLogSyncSlow
        expr: >
          histogram_quantile(0.99,
          sum by (job, instance, le) (rate(etcd_disk_wal_fsync_duration_seconds_bucket{job=~"etcd.*"}[5m]))) > 0.01
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: WAL fsync takes {{ $value | humanizeDuration }} on {{ $labels.instance }} (p99)"

      - alert: EtcdCommitSlow
        expr: >
          histogram_quantile(0.99,
          sum by (job, instance, le) (rate(etcd_disk_backend_commit_duration_seconds_bucket{job=~"etcd.*"}[5m]))) > 0.025
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: a backend commit takes {{ $value | humanizeDuration }} on {{ $labels.instance }} (p99)"

      - alert: EtcdDatabaseNearQuota
        expr: etcd_mvcc_db_total_size_in_bytes{job=~"etcd.*"} / etcd_server_quota_backend_bytes > 0.8
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }}: the database of {{ $labels.instance }} is at {{ $value | humanizePercentage }} of its quota"

      - alert: EtcdFileDescriptorsRunOut
        expr: os_fd_used{job=~"etcd.*"} / os_fd_limit > 0.8
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: {{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file descriptors"
