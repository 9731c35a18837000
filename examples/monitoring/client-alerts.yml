# Alerts for applications that use Client(metrics=True).
# docs/client/monitoring.md lists the action for each alert.
groups:
  - name: etcd-client
    rules:
      - alert: EtcdClientNoEndpoint
        expr: sum by (job, instance) (etcd_client_endpoints{state="ready"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }}: {{ $labels.instance }} has no usable etcd endpoint"

      - alert: EtcdClientEndpointDown
        # Not "ejected", which is the normal state of a learner
        expr: sum by (job, endpoint) (etcd_client_endpoint_addresses{state="failing"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} cannot connect to a member at {{ $labels.endpoint }}"

      - alert: EtcdClientCallsFailing
        # etcd reports a wrong or missing password as INVALID_ARGUMENT.
        # Other codes, such as NOT_FOUND, are results that applications expect.
        expr: >
          sum by (job) (rate(etcd_client_call_duration_seconds_count{
            code=~"UNAVAILABLE|DEADLINE_EXCEEDED|RESOURCE_EXHAUSTED|UNAUTHENTICATED|INVALID_ARGUMENT|PERMISSION_DENIED|DATA_LOSS|INTERNAL|UNKNOWN"}[5m]))
          / sum by (job) (rate(etcd_client_call_duration_seconds_count[5m])) > 0.05
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }}: {{ $value | humanizePercentage }} of etcd calls fail"

      - alert: EtcdClientCallsSlow
        expr: >
          sum by (job, cause) (rate(etcd_client_slow_calls_total[5m]))
          / on (job) group_left sum by (job) (rate(etcd_client_call_duration_seconds_count[5m])) > 0.01
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: {{ $value | humanizePercentage }} of etcd calls are slow ({{ $labels.cause }})"

      - alert: EtcdClientWritesHeld
        expr: sum by (job) (increase(etcd_client_held_write_timeouts_total[5m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: writes timed out while etcd had no confirmed leader"

      - alert: EtcdClientLeaseLost
        expr: sum by (job, reason) (increase(etcd_client_leases_lost_total[5m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} lost a lease ({{ $labels.reason }})"

      - alert: EtcdClientLockLost
        expr: sum by (job, reason) (increase(etcd_client_locks_lost_total[5m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} lost a lock, leadership or job ({{ $labels.reason }})"
