# Alerts for Prometheus: name this file in `rule_files`. The Helm chart has it as a PrometheusRule.
# To limit the rules to some servers, replace each `job!=""` with your own labels, as the chart does.
groups:
  - name: reprise
    rules:
      - alert: RepriseDown
        expr: up{job!=""} == 0 and on (job, instance) max_over_time(redis_up{job!=""}[1d])
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} does not answer Prometheus"}
      - alert: RepriseRestarting
        expr: changes(redis_start_time_seconds{job!=""}[30m]) > 2
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} has restarted more than twice in half an hour"}
      - alert: RepriseMemoryNearlyFull
        expr: >-
          redis_memory_used_bytes{job!=""} / (redis_memory_max_bytes{job!=""} > 0) > 0.9
          and on (job, instance) redis_instance_info{job!="",maxmemory_policy="noeviction"}
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} uses more than 90 % of maxmemory, and evicts nothing"}
      - alert: RepriseWritesRefused
        expr: rate(redis_errors_total{job!="",err=~"OOM|MISCONF|NOREPLICAS"}[2m]) > 0
        for: 3m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} refuses writes with {{ $labels.err }}"}
      - alert: RepriseConnectionsNearLimit
        expr: redis_connected_clients{job!=""} / redis_max_clients{job!=""} > 0.9
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} has more than 90 % of maxclients"}
      - alert: RepriseConnectionsRejected
        expr: increase(redis_rejected_connections_total{job!=""}[5m]) > 0
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} has rejected connections"}
      - alert: RepriseSnapshotFailed
        expr: redis_rdb_last_bgsave_status{job!=""} == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} could not write its last snapshot"}
      - alert: RepriseAppendOnlyFileFailed
        expr: redis_aof_last_write_status{job!=""} == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} cannot write its append-only file"}
      - alert: RepriseRewriteFailed
        expr: redis_aof_last_bgrewrite_status{job!=""} == 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} cannot rewrite its append-only file, which keeps growing"}
      - alert: RepriseDiskSlow
        expr: increase(redis_aof_delayed_fsync{job!=""}[10m]) > 3
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} has syncs that take more than two seconds"}
      - alert: RepriseRecordingStopped
        expr: redis_record_running{job!=""} == 0 and on (job, instance) redis_record_enabled{job!=""} == 1
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} is not recording, so its changes cannot be undone: INFO recording says why"}
      - alert: RepriseReplicaDisconnected
        expr: redis_master_link_up{job!=""} == 0 unless on (job, instance) redis_replication_group_has_leader{job!=""} == 0
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} has no link to its primary {{ $labels.master_host }}"}
      - alert: RepriseReplicaIncomplete
        expr: redis_replica_incomplete{job!=""} == 1
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} lacks data of its primary: INFO replication says why"}
      - alert: RepriseDataSetAside
        expr: redis_set_aside_files{job!=""} > 0
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} has set its data aside: its primary may have lost data"}
      - alert: RepriseReplicaLagging
        expr: redis_connected_slave_lag_seconds{job!="",slave_state="online"} > 10
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} has a replica, {{ $labels.slave_ip }}, that is more than 10 seconds behind"}
      - alert: RepriseFullSyncsRepeat
        expr: increase(redis_replica_resyncs_full{job!=""}[30m]) > 5
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} sends all its data again and again; see last_full_sync_reason in INFO"}
      - alert: RepriseGroupHasNoLeader
        expr: redis_replication_group_has_leader{job!=""} == 0 unless on (job, instance) redis_loading_dump_file{job!=""} == 1
        for: 2m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} has no leader in its group: GROUP STATUS says why"}
      - alert: RepriseGroupFailsCommands
        expr: >-
          rate(redis_errors_total{job!="",err=~"MASTERDOWN|IOERR"}[2m]) > 0
          and on (job, instance) redis_replication_group_has_leader{job!=""} == 1
        for: 3m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} has a leader, but commands keep failing with {{ $labels.err }}"}
      - alert: RepriseGroupMemberAbsent
        expr: redis_replication_group_absent_members{job!=""} > 0 and on (job, instance) redis_replication_group_is_leader{job!=""} == 1
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} leads a group in which a member is absent or has not caught up: see GROUP STATUS"}
      # An update may hand over once for each member.
      - alert: RepriseGroupElectionsRepeat
        expr: changes(redis_replication_group_term{job!=""}[30m]) > 8
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} has seen more than eight elections in half an hour"}
      # Only the leader reports it.
      - alert: RepriseGroupHasNoSpare
        expr: redis_replication_group_spare_members{job!=""} == 0 unless on (job, instance) redis_replication_group_is_leader{job!=""} == 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} is in a replication group that cannot lose another member"}
      - alert: RepriseClusterDown
        expr: redis_cluster_state{job!=""} == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} finds that the cluster is down"}
      - alert: RepriseClusterSlotsUnreachable
        expr: redis_cluster_slots_fail{job!=""} + redis_cluster_slots_pfail{job!=""} > 0
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} cannot reach the owners of some slots"}
      - alert: RepriseClusterPrimaryAlone
        expr: >-
          redis_connected_slaves{job!=""} == 0
          and on (job, instance) redis_instance_info{job!="",redis_mode="cluster",role="master"}
          and on (job, namespace) redis_connected_slaves{job!=""} > 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} has no replica, although other primaries have one"}
      - alert: RepriseCertificateExpiring
        expr: (redis_tls_cert_expires_in_seconds{job!=""} > 0) < 14 * 24 * 3600
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} has a {{ $labels.cert }} certificate that expires within two weeks"}
      # A file of authorities may keep one that has expired.
      - alert: RepriseCertificateExpired
        expr: redis_tls_cert_expires_in_seconds{job!="",cert!="ca"} == 0
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} has a {{ $labels.cert }} certificate that has expired"}
