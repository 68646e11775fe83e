# For `promtool test rules`: "sick" has every fault, and "well" comes close to some.
rule_files: [../monitoring/alerts.yaml]
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="r",instance="gone"}', values: "1 0x30"}
      - {series: 'redis_up{job="r",instance="gone"}', values: "1"}
      - {series: 'up{job="r",instance="stranger"}', values: "0x30"}
      - {series: 'redis_start_time_seconds{job="r",instance="sick"}', values: "0+1x30"}
      - {series: 'redis_start_time_seconds{job="r",instance="well"}', values: "1x10 2x20"}
      - {series: 'redis_instance_info{job="r",instance="sick",maxmemory_policy="noeviction",redis_mode="cluster",role="master"}', values: "1x30"}
      - {series: 'redis_instance_info{job="r",instance="well",maxmemory_policy="noeviction",redis_mode="cluster",role="master"}', values: "1x30"}
      - {series: 'redis_memory_used_bytes{job="r",instance="sick"}', values: "95x30"}
      - {series: 'redis_memory_max_bytes{job="r",instance="sick"}', values: "100x30"}
      - {series: 'redis_memory_used_bytes{job="r",instance="well"}', values: "95x30"}
      - {series: 'redis_memory_max_bytes{job="r",instance="well"}', values: "0x30"}
      - {series: 'redis_errors_total{job="r",instance="sick",err="OOM"}', values: "0+1x30"}
      - {series: 'redis_errors_total{job="r",instance="well",err="MOVED"}', values: "0+1x30"}
      - {series: 'redis_connected_clients{job="r",instance="sick"}', values: "95x30"}
      - {series: 'redis_max_clients{job="r",instance="sick"}', values: "100x30"}
      - {series: 'redis_rejected_connections_total{job="r",instance="sick"}', values: "0+1x30"}
      - {series: 'redis_rdb_last_bgsave_status{job="r",instance="sick"}', values: "0x30"}
      - {series: 'redis_aof_last_write_status{job="r",instance="sick"}', values: "0x30"}
      - {series: 'redis_aof_last_bgrewrite_status{job="r",instance="sick"}', values: "0x30"}
      - {series: 'redis_aof_delayed_fsync{job="r",instance="sick"}', values: "0+1x30"}
      - {series: 'redis_record_enabled{job="r",instance="sick"}', values: "1x30"}
      - {series: 'redis_record_running{job="r",instance="sick"}', values: "0x30"}
      - {series: 'redis_record_enabled{job="r",instance="well"}', values: "0x30"}
      - {series: 'redis_record_running{job="r",instance="well"}', values: "0x30"}
      - {series: 'redis_master_link_up{job="r",instance="sick"}', values: "0x30"}
      - {series: 'redis_master_link_up{job="r",instance="well"}', values: "1x18 0x12"}
      - {series: 'redis_replica_incomplete{job="r",instance="sick"}', values: "1x30"}
      - {series: 'redis_replica_incomplete{job="r",instance="well"}', values: "0x30"}
      - {series: 'redis_set_aside_files{job="r",instance="sick"}', values: "1x30"}
      - {series: 'redis_set_aside_files{job="r",instance="well"}', values: "0x30"}
      - {series: 'redis_connected_slave_lag_seconds{job="r",instance="sick",slave_state="online"}', values: "20x30"}
      - {series: 'redis_replica_resyncs_full{job="r",instance="sick"}', values: "0+1x30"}
      - {series: 'redis_replication_group_spare_members{job="r",instance="sick"}', values: "0x30"}
      - {series: 'redis_cluster_state{job="r",instance="sick"}', values: "0x30"}
      - {series: 'redis_cluster_slots_fail{job="r",instance="sick"}', values: "0x30"}
      - {series: 'redis_cluster_slots_pfail{job="r",instance="sick"}', values: "5x30"}
      - {series: 'redis_connected_slaves{job="r",instance="sick"}', values: "0x30"}
      - {series: 'redis_connected_slaves{job="r",instance="well"}', values: "1x30"}
      - {series: 'redis_tls_cert_expires_in_seconds{job="r",instance="sick",cert="ca"}', values: "86400x30"}
      - {series: 'redis_tls_cert_expires_in_seconds{job="r",instance="sick",cert="server"}', values: "0x30"}
      - {series: 'redis_tls_cert_expires_in_seconds{job="r",instance="well",cert="ca"}', values: "0x30"}
      - {series: 'redis_tls_cert_expires_in_seconds{job="r",instance="well",cert="server"}', values: "1300000x30"}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="RepriseDown",instance="gone"}', value: 1}
          - {labels: '{alertname="RepriseRestarting",instance="sick"}', value: 1}
          - {labels: '{alertname="RepriseMemoryNearlyFull",instance="sick"}', value: 1}
          - {labels: '{alertname="RepriseWritesRefused",instance="sick"}', value: 1}
          - {labels: '{alertname="RepriseConnectionsNearLimit",instance="sick"}', value: 1}
          - {labels: '{alertname="RepriseConnectionsRejected",instance="sick"}', value: 1}
          - {labels: '{alertname="RepriseSnapshotFailed",instance="sick"}', value: 1}
          - {labels: '{alertname="RepriseAppendOnlyFileFailed",instance="sick"}', value: 1}
          - {labels: '{alertname="RepriseRewriteFailed",instance="sick"}', value: 1}
          - {labels: '{alertname="RepriseDiskSlow",instance="sick"}', value: 1}
          - {labels: '{alertname="RepriseRecordingStopped",instance="sick"}', value: 1}
          - {labels: '{alertname="RepriseReplicaDisconnected",instance="sick"}', value: 1}
          - {labels: '{alertname="RepriseReplicaIncomplete",instance="sick"}', value: 1}
          - {labels: '{alertname="RepriseDataSetAside",instance="sick"}', value: 1}
          - {labels: '{alertname="RepriseReplicaLagging",instance="sick"}', value: 1}
          - {labels: '{alertname="RepriseFullSyncsRepeat",instance="sick"}', value: 1}
          - {labels: '{alertname="RepriseGroupHasNoSpare",instance="sick"}', value: 1}
          - {labels: '{alertname="RepriseClusterDown",instance="sick"}', value: 1}
          - {labels: '{alertname="RepriseClusterSlotsUnreachable",instance="sick"}', value: 1}
          - {labels: '{alertname="RepriseClusterPrimaryAlone",instance="sick"}', value: 1}
          - {labels: '{alertname="RepriseCertificateExpiring",instance="sick"}', value: 1}
          - {labels: '{alertname="RepriseCertificateExpired",instance="sick"}', value: 1}
  - name: groups
    interval: 1m
    input_series:
      # A member is gone. Only the leader reports that.
      - {series: 'redis_replication_group_has_leader{job="r",instance="leader"}', values: "1x30"}
      - {series: 'redis_replication_group_is_leader{job="r",instance="leader"}', values: "1x30"}
      - {series: 'redis_replication_group_spare_members{job="r",instance="leader"}', values: "0x30"}
      - {series: 'redis_replication_group_absent_members{job="r",instance="leader"}', values: "1x30"}
      - {series: 'redis_replication_group_has_leader{job="r",instance="follower"}', values: "1x30"}
      - {series: 'redis_replication_group_is_leader{job="r",instance="follower"}', values: "0x30"}
      - {series: 'redis_replication_group_spare_members{job="r",instance="follower"}', values: "0x30"}
      - {series: 'redis_replication_group_absent_members{job="r",instance="follower"}', values: "1x30"}
      - {series: 'redis_master_link_up{job="r",instance="follower"}', values: "1x30"}
      # The majority is gone, and with it the old leader.
      - {series: 'redis_replication_group_has_leader{job="r",instance="alone"}', values: "0x30"}
      - {series: 'redis_replication_group_is_leader{job="r",instance="alone"}', values: "0x30"}
      - {series: 'redis_replication_group_spare_members{job="r",instance="alone"}', values: "0x30"}
      - {series: 'redis_replication_group_absent_members{job="r",instance="alone"}', values: "2x30"}
      - {series: 'redis_master_link_up{job="r",instance="alone"}', values: "0x30"}
      - {series: 'redis_errors_total{job="r",instance="alone",err="MASTERDOWN"}', values: "0+1x30"}
      # No majority acknowledges its writes.
      - {series: 'redis_replication_group_has_leader{job="r",instance="stalled"}', values: "1x30"}
      - {series: 'redis_errors_total{job="r",instance="stalled",err="IOERR"}', values: "0+1x30"}
      # It hears its leader, but cannot replicate.
      - {series: 'redis_replication_group_has_leader{job="r",instance="unlinked"}', values: "1x30"}
      - {series: 'redis_master_link_up{job="r",instance="unlinked"}', values: "0x30"}
      - {series: 'redis_replication_group_term{job="r",instance="restless"}', values: "1+1x30"}
      # An update of five members, which has just had an election; and a member that starts.
      - {series: 'redis_replication_group_term{job="r",instance="updated"}', values: "7x12 8 9 0 10 11 12x13"}
      - {series: 'redis_replication_group_has_leader{job="r",instance="updated"}', values: "1x19 0 1x10"}
      - {series: 'redis_replication_group_is_leader{job="r",instance="updated"}', values: "1x30"}
      - {series: 'redis_replication_group_spare_members{job="r",instance="updated"}', values: "1x12 0x17"}
      - {series: 'redis_replication_group_absent_members{job="r",instance="updated"}', values: "0x12 1x17"}
      - {series: 'redis_errors_total{job="r",instance="updated",err="IOERR"}', values: "0x18 5x11"}
      - {series: 'redis_replication_group_has_leader{job="r",instance="starting"}', values: "0x30"}
      - {series: 'redis_loading_dump_file{job="r",instance="starting"}', values: "1x30"}
      - {series: 'redis_replication_group_is_leader{job="r",instance="starting"}', values: "0x30"}
      - {series: 'redis_replication_group_spare_members{job="r",instance="starting"}', values: "0x30"}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="RepriseGroupHasNoSpare",instance="leader"}', value: 1}
          - {labels: '{alertname="RepriseGroupMemberAbsent",instance="leader"}', value: 1}
          - {labels: '{alertname="RepriseGroupFailsCommands",instance="stalled"}', value: 1}
          - {labels: '{alertname="RepriseGroupHasNoLeader",instance="alone"}', value: 1}
          - {labels: '{alertname="RepriseReplicaDisconnected",instance="unlinked"}', value: 1}
          - {labels: '{alertname="RepriseGroupElectionsRepeat",instance="restless"}', value: 1}
