# promtool test rules cluster.yml: each alert of its group, firing and quiet. One sample a minute.

rule_files: [../alerts.yml]
evaluation_interval: 1m

tests:
  # A leader for five minutes, then none.
  - interval: 1m
    input_series:
      - series: 'zkpnet_raft_is_leader{job="zkpnet-coordinator",instance="coordinator-1:8090"}'
        values: '1x5 0x10'
      - series: 'zkpnet_raft_is_leader{job="zkpnet-coordinator",instance="coordinator-2:8090"}'
        values: '0x15'
    alert_rule_test:
      - eval_time: 5m
        alertname: ZkpnetNoLeader
        exp_alerts: []
      - eval_time: 6m
        alertname: ZkpnetNoLeader
        exp_alerts: []
      - eval_time: 8m
        alertname: ZkpnetNoLeader
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: 'The cluster has no leader; nothing is taken or proved.'

  # No coordinator answers, which also counts as no leader.
  - interval: 1m
    input_series:
      - series: 'up{job="prometheus"}'
        values: '1x10'
    alert_rule_test:
      - eval_time: 2m
        alertname: ZkpnetNoLeader
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: 'The cluster has no leader; nothing is taken or proved.'

  # One election, and later five within a quarter of an hour.
  - interval: 1m
    input_series:
      - series: 'zkpnet_raft_leader_changes_total{job="zkpnet-coordinator",instance="coordinator-1:8090"}'
        values: '1x5 2x25 3 4 5 6 7x10'
    alert_rule_test:
      - eval_time: 12m
        alertname: ZkpnetLeaderFlapping
        exp_alerts: []
      - eval_time: 36m
        alertname: ZkpnetLeaderFlapping
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: 'The leader changed 5 times within 15 minutes.'

  # One coordinator goes and comes back.
  - interval: 1m
    input_series:
      - series: 'up{job="zkpnet-coordinator",instance="coordinator-1:8090"}'
        values: '1x20'
      - series: 'up{job="zkpnet-coordinator",instance="coordinator-2:8090"}'
        values: '1x5 0x5 1x10'
    alert_rule_test:
      - eval_time: 5m
        alertname: ZkpnetCoordinatorDown
        exp_alerts: []
      - eval_time: 8m
        alertname: ZkpnetCoordinatorDown
        exp_alerts:
          - exp_labels: {severity: critical, job: zkpnet-coordinator, instance: coordinator-2:8090}
            exp_annotations:
              summary: 'Coordinator coordinator-2:8090 does not answer.'
      - eval_time: 15m
        alertname: ZkpnetCoordinatorDown
        exp_alerts: []

  # A member that one of two others reaches is not down; one that neither reaches is.
  - interval: 1m
    input_series:
      - series: 'zkpnet_raft_peer_up{job="zkpnet-coordinator",instance="coordinator-1:8090",peer="coordinator-2"}'
        values: '0x20'
      - series: 'zkpnet_raft_peer_up{job="zkpnet-coordinator",instance="coordinator-3:8090",peer="coordinator-2"}'
        values: '1x10 0x10'
    alert_rule_test:
      - eval_time: 9m
        alertname: ZkpnetMemberDown
        exp_alerts: []
      - eval_time: 15m
        alertname: ZkpnetMemberDown
        exp_alerts:
          - exp_labels: {severity: critical, peer: coordinator-2}
            exp_annotations:
              summary: 'No other member reaches coordinator-2; one more loss may cost the majority.'

  # A follower that stops applying, and one that keeps up.
  - interval: 1m
    input_series:
      - series: 'zkpnet_raft_commit_index{job="zkpnet-coordinator",instance="coordinator-1:8090"}'
        values: '0+2000x30'
      - series: 'zkpnet_raft_commit_index{job="zkpnet-coordinator",instance="coordinator-2:8090"}'
        values: '0+2000x30'
      - series: 'zkpnet_raft_applied_index{job="zkpnet-coordinator",instance="coordinator-1:8090"}'
        values: '0+2000x30'
      - series: 'zkpnet_raft_applied_index{job="zkpnet-coordinator",instance="coordinator-2:8090"}'
        values: '0+2000x5 10000x25'
    alert_rule_test:
      - eval_time: 8m
        alertname: ZkpnetFollowerBehind
        exp_alerts: []
      - eval_time: 20m
        alertname: ZkpnetFollowerBehind
        exp_alerts:
          - exp_labels: {severity: warning, job: zkpnet-coordinator, instance: coordinator-2:8090}
            exp_annotations:
              summary: 'Coordinator coordinator-2:8090 lacks 30000 committed entries.'

  # A fast disk, and one of which five in a hundred fsyncs take half a second or more.
  - interval: 1m
    input_series:
      - series: 'zkpnet_raft_log_fsync_duration_seconds_bucket{job="zkpnet-coordinator",instance="coordinator-1:8090",le="0.01"}'
        values: '0+100x20'
      - series: 'zkpnet_raft_log_fsync_duration_seconds_bucket{job="zkpnet-coordinator",instance="coordinator-1:8090",le="0.5"}'
        values: '0+100x20'
      - series: 'zkpnet_raft_log_fsync_duration_seconds_bucket{job="zkpnet-coordinator",instance="coordinator-1:8090",le="+Inf"}'
        values: '0+100x20'
      - series: 'zkpnet_raft_log_fsync_duration_seconds_bucket{job="zkpnet-coordinator",instance="coordinator-2:8090",le="0.01"}'
        values: '0+95x20'
      - series: 'zkpnet_raft_log_fsync_duration_seconds_bucket{job="zkpnet-coordinator",instance="coordinator-2:8090",le="0.5"}'
        values: '0+95x20'
      - series: 'zkpnet_raft_log_fsync_duration_seconds_bucket{job="zkpnet-coordinator",instance="coordinator-2:8090",le="+Inf"}'
        values: '0+100x20'
    alert_rule_test:
      - eval_time: 3m
        alertname: ZkpnetFsyncSlow
        exp_alerts: []
      - eval_time: 15m
        alertname: ZkpnetFsyncSlow
        exp_alerts:
          - exp_labels: {severity: warning, instance: coordinator-2:8090}
            exp_annotations:
              summary: 'One in a hundred fsyncs of coordinator-2:8090 takes longer than 0.50 s.'

  # A quorum that is slow, and one that is not.
  - interval: 1m
    input_series:
      - series: 'zkpnet_raft_commit_duration_seconds_bucket{job="zkpnet-coordinator",instance="coordinator-1:8090",le="0.05"}'
        values: '0+100x20'
      - series: 'zkpnet_raft_commit_duration_seconds_bucket{job="zkpnet-coordinator",instance="coordinator-1:8090",le="2.5"}'
        values: '0+100x20'
      - series: 'zkpnet_raft_commit_duration_seconds_bucket{job="zkpnet-coordinator",instance="coordinator-1:8090",le="+Inf"}'
        values: '0+100x20'
      - series: 'zkpnet_raft_commit_duration_seconds_bucket{job="zkpnet-coordinator",instance="coordinator-2:8090",le="0.05"}'
        values: '0+90x20'
      - series: 'zkpnet_raft_commit_duration_seconds_bucket{job="zkpnet-coordinator",instance="coordinator-2:8090",le="2.5"}'
        values: '0+90x20'
      - series: 'zkpnet_raft_commit_duration_seconds_bucket{job="zkpnet-coordinator",instance="coordinator-2:8090",le="+Inf"}'
        values: '0+100x20'
    alert_rule_test:
      - eval_time: 3m
        alertname: ZkpnetCommitSlow
        exp_alerts: []
      - eval_time: 15m
        alertname: ZkpnetCommitSlow
        exp_alerts:
          - exp_labels: {severity: warning, instance: coordinator-2:8090}
            exp_annotations:
              summary: 'One in a hundred commits takes longer than 2.50 s.'

  # A member hangs for five minutes. Only another member can say so.
  - interval: 1m
    input_series:
      - series: 'zkpnet_raft_member_hangs{job="zkpnet-coordinator",instance="coordinator-1:8090",member="coordinator-2"}'
        values: '0x4 1x4 0x5'
      - series: 'zkpnet_raft_member_hangs{job="zkpnet-coordinator",instance="coordinator-2:8090",member="coordinator-2"}'
        values: '0x4 _x5 0x5'
    alert_rule_test:
      - eval_time: 5m
        alertname: ZkpnetMemberHangs
        exp_alerts: []
      - eval_time: 7m
        alertname: ZkpnetMemberHangs
        exp_alerts:
          - exp_labels: {severity: critical, member: coordinator-2}
            exp_annotations:
              summary: 'Coordinator coordinator-2 hangs; its log names the part that makes no progress.'
      - eval_time: 12m
        alertname: ZkpnetMemberHangs
        exp_alerts: []
