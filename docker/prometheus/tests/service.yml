# promtool test rules service.yml: each alert of its group, firing and quiet. One sample a minute.

rule_files: [../alerts.yml]
evaluation_interval: 1m

tests:
  # The gateway goes and comes back.
  - interval: 1m
    input_series:
      - series: 'up{job="zkpnet-gateway",instance="gateway:8080"}'
        values: '1x5 0x5 1x10'
    alert_rule_test:
      - eval_time: 5m
        alertname: ZkpnetGatewayDown
        exp_alerts: []
      - eval_time: 8m
        alertname: ZkpnetGatewayDown
        exp_alerts:
          - exp_labels: {severity: critical, job: zkpnet-gateway, instance: gateway:8080}
            exp_annotations:
              summary: 'Gateway gateway:8080 does not answer.'
      - eval_time: 15m
        alertname: ZkpnetGatewayDown
        exp_alerts: []

  # Refusals are not failures, nor are probes of a gateway that is not ready. The alert fires when
  # every tenth submission fails.
  - interval: 1m
    input_series:
      - series: 'zkpnet_http_requests_total{job="zkpnet-gateway",instance="gateway:8080",method="POST",route="/api/v1/tasks/merkle",status="202"}'
        values: '0+90x60'
      - series: 'zkpnet_http_requests_total{job="zkpnet-gateway",instance="gateway:8080",method="POST",route="/api/v1/tasks/merkle",status="422"}'
        values: '0+10x60'
      - series: 'zkpnet_http_requests_total{job="zkpnet-gateway",instance="gateway:8080",method="POST",route="/api/v1/tasks/merkle",status="503"}'
        values: '0x30 0+10x30'
      - series: 'zkpnet_http_requests_total{job="zkpnet-gateway",instance="gateway:8080",method="GET",route="/readyz",status="503"}'
        values: '0+500x60'
    alert_rule_test:
      - eval_time: 25m
        alertname: ZkpnetHttpErrors
        exp_alerts: []
      - eval_time: 50m
        alertname: ZkpnetHttpErrors
        exp_alerts:
          - exp_labels: {severity: critical, job: zkpnet-gateway}
            exp_annotations:
              summary: '9.091% of the requests to zkpnet-gateway are answered with 5xx.'

  # The database is away for the leader; what a follower last saw of it does not matter.
  - interval: 1m
    input_series:
      - series: 'zkpnet_archive_up{job="zkpnet-coordinator",instance="coordinator-1:8090"}'
        values: '1x10 0x20'
      - series: 'zkpnet_raft_is_leader{job="zkpnet-coordinator",instance="coordinator-1:8090"}'
        values: '1x30'
      - series: 'zkpnet_archive_up{job="zkpnet-coordinator",instance="coordinator-2:8090"}'
        values: '0x30'
      - series: 'zkpnet_raft_is_leader{job="zkpnet-coordinator",instance="coordinator-2:8090"}'
        values: '0x30'
    alert_rule_test:
      - eval_time: 9m
        alertname: ZkpnetArchiveDown
        exp_alerts: []
      - eval_time: 12m
        alertname: ZkpnetArchiveDown
        exp_alerts: []
      - eval_time: 20m
        alertname: ZkpnetArchiveDown
        exp_alerts:
          - exp_labels: {severity: warning, job: zkpnet-coordinator, instance: coordinator-1:8090}
            exp_annotations:
              summary: 'The archive''s database does not take what coordinator-1:8090 writes; proving goes on.'

  # A lag that is caught up, and one that is not.
  - interval: 1m
    input_series:
      - series: 'zkpnet_archive_lag_items{job="zkpnet-coordinator",instance="coordinator-1:8090"}'
        values: '0x5 20000x5 0x20 0+2000x30'
    alert_rule_test:
      - eval_time: 10m
        alertname: ZkpnetArchiveBehind
        exp_alerts: []
      - eval_time: 30m
        alertname: ZkpnetArchiveBehind
        exp_alerts: []
      - eval_time: 57m
        alertname: ZkpnetArchiveBehind
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: '48000 items wait to be archived and fill the coordinators’ disks.'

  # A failure now and then, and one with every try.
  - interval: 1m
    input_series:
      - series: 'zkpnet_archive_upkeep_errors_total{job="zkpnet-coordinator",instance="coordinator-1:8090"}'
        values: '0x10 1x20 2x30'
      - series: 'zkpnet_archive_upkeep_errors_total{job="zkpnet-coordinator",instance="coordinator-2:8090"}'
        values: '0x10 0+1x50'
    alert_rule_test:
      - eval_time: 15m
        alertname: ZkpnetArchiveUpkeepFails
        exp_alerts: []
      - eval_time: 50m
        alertname: ZkpnetArchiveUpkeepFails
        exp_alerts:
          - exp_labels: {severity: warning, job: zkpnet-coordinator, instance: coordinator-2:8090}
            exp_annotations:
              summary: 'coordinator-2:8090 cannot remove old tasks from the archive, or record the coordinators in it.'

  # A disk with a fifth left, and one with a twentieth.
  - interval: 1m
    input_series:
      - series: 'zkpnet_storage_free_bytes{job="zkpnet-coordinator",instance="coordinator-1:8090"}'
        values: '20e9x20'
      - series: 'zkpnet_storage_size_bytes{job="zkpnet-coordinator",instance="coordinator-1:8090"}'
        values: '100e9x20'
      - series: 'zkpnet_storage_free_bytes{job="zkpnet-coordinator",instance="coordinator-2:8090"}'
        values: '5e9x20'
      - series: 'zkpnet_storage_size_bytes{job="zkpnet-coordinator",instance="coordinator-2:8090"}'
        values: '100e9x20'
    alert_rule_test:
      - eval_time: 4m
        alertname: ZkpnetDiskNearlyFull
        exp_alerts: []
      - eval_time: 10m
        alertname: ZkpnetDiskNearlyFull
        exp_alerts:
          - exp_labels: {severity: critical, job: zkpnet-coordinator, instance: coordinator-2:8090}
            exp_annotations:
              summary: 'The disk of coordinator-2:8090 has 5% left.'

  # Two disks that fill at the same pace. One of them is still nearly empty.
  - interval: 1m
    input_series:
      - series: 'zkpnet_storage_free_bytes{job="zkpnet-coordinator",instance="coordinator-1:8090"}'
        values: '45e9-200e6x120'
      - series: 'zkpnet_storage_size_bytes{job="zkpnet-coordinator",instance="coordinator-1:8090"}'
        values: '100e9x120'
      - series: 'zkpnet_storage_free_bytes{job="zkpnet-coordinator",instance="coordinator-2:8090"}'
        values: '90e9-400e6x60 66e9x60'
      - series: 'zkpnet_storage_size_bytes{job="zkpnet-coordinator",instance="coordinator-2:8090"}'
        values: '100e9x120'
    alert_rule_test:
      - eval_time: 10m
        alertname: ZkpnetDiskFullSoon
        exp_alerts: []
      - eval_time: 100m
        alertname: ZkpnetDiskFullSoon
        exp_alerts:
          - exp_labels: {severity: warning, job: zkpnet-coordinator, instance: coordinator-1:8090}
            exp_annotations:
              summary: 'The disk of coordinator-1:8090 will be full within four hours.'

  # One member cannot fetch two files, one keeps a damaged file, and a new one fetches all of them.
  - interval: 1m
    input_series:
      - series: 'zkpnet_files{job="zkpnet-coordinator",instance="coordinator-1:8090",state="missing"}'
        values: '2x20'
      - series: 'zkpnet_files{job="zkpnet-coordinator",instance="coordinator-1:8090",state="needed"}'
        values: '40x20'
      - series: 'zkpnet_files{job="zkpnet-coordinator",instance="coordinator-2:8090",state="damaged"}'
        values: '1x20'
      - series: 'zkpnet_files{job="zkpnet-coordinator",instance="coordinator-3:8090",state="missing"}'
        values: '40 30 20 10 0x16'
    alert_rule_test:
      - eval_time: 9m
        alertname: ZkpnetFilesLacking
        exp_alerts: []
      - eval_time: 15m
        alertname: ZkpnetFilesLacking
        exp_alerts:
          - exp_labels: {severity: critical, job: zkpnet-coordinator, instance: coordinator-1:8090, state: missing}
            exp_annotations:
              summary: 'Required files are missing on coordinator-1:8090: 2. `zkpnet cluster files` names them.'
          - exp_labels: {severity: critical, job: zkpnet-coordinator, instance: coordinator-2:8090, state: damaged}
            exp_annotations:
              summary: 'Required files are damaged on coordinator-2:8090: 1. `zkpnet cluster files` names them.'

  # The bucket is down for a quarter of an hour, and lacks two files for good.
  - interval: 1m
    input_series:
      - series: 'zkpnet_bucket_up{job="zkpnet-coordinator",instance="coordinator-1:8090"}'
        values: '0x15 1x60'
      - series: 'zkpnet_bucket_lacking_files{job="zkpnet-coordinator",instance="coordinator-1:8090"}'
        values: '2x75'
    alert_rule_test:
      - eval_time: 10m
        alertname: ZkpnetBucketDown
        exp_alerts:
          - exp_labels: {severity: warning, job: zkpnet-coordinator, instance: coordinator-1:8090}
            exp_annotations:
              summary: 'coordinator-1:8090 cannot use the bucket. `zkpnet cluster files` names the cause.'
      - eval_time: 20m
        alertname: ZkpnetBucketDown
        exp_alerts: []
      - eval_time: 50m
        alertname: ZkpnetBucketLacksFiles
        exp_alerts: []
      - eval_time: 70m
        alertname: ZkpnetBucketLacksFiles
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: 'Required files are not in the bucket: 2. `zkpnet cluster files` names them.'

  # A file is found damaged once.
  - interval: 1m
    input_series:
      - series: 'zkpnet_files_damaged_total{job="zkpnet-coordinator",instance="coordinator-1:8090"}'
        values: '0x5 1x80'
    alert_rule_test:
      - eval_time: 4m
        alertname: ZkpnetFileDamaged
        exp_alerts: []
      - eval_time: 10m
        alertname: ZkpnetFileDamaged
        exp_alerts:
          - exp_labels: {severity: warning, job: zkpnet-coordinator, instance: coordinator-1:8090}
            exp_annotations:
              summary: 'coordinator-1:8090 found a damaged file on its disk within the last hour.'
      - eval_time: 80m
        alertname: ZkpnetFileDamaged
        exp_alerts: []

  # A certificate whose last 30 days begin, and one that was renewed.
  - interval: 1m
    input_series:
      - series: 'zkpnet_certificate_left_seconds{job="zkpnet-coordinator",instance="coordinator-1:8090",file="/c.pem"}'
        values: '2592060-60x20'
      - series: 'zkpnet_certificate_left_seconds{job="zkpnet-worker",instance="worker-1:8070",file="/w.pem"}'
        values: '71280000-60x20'
    alert_rule_test:
      - eval_time: 1m
        alertname: ZkpnetCertificateEnds
        exp_alerts: []
      - eval_time: 10m
        alertname: ZkpnetCertificateEnds
        exp_alerts:
          - exp_labels: {severity: warning, job: zkpnet-coordinator, instance: coordinator-1:8090, file: /c.pem}
            exp_annotations:
              summary: 'The certificate /c.pem of coordinator-1:8090 ends in 29d 23h 51m 0s.'

  # One clock is an hour behind, and one some seconds ahead.
  - interval: 1m
    input_series:
      - series: 'zkpnet_clock_offset_seconds{job="zkpnet-coordinator",instance="coordinator-1:8090"}'
        values: '-3600x10'
      - series: 'zkpnet_clock_offset_seconds{job="zkpnet-coordinator",instance="coordinator-2:8090"}'
        values: '9x10'
    alert_rule_test:
      - eval_time: 4m
        alertname: ZkpnetClockWrong
        exp_alerts: []
      - eval_time: 10m
        alertname: ZkpnetClockWrong
        exp_alerts:
          - exp_labels: {severity: warning, job: zkpnet-coordinator, instance: coordinator-1:8090}
            exp_annotations:
              summary: 'The clock of coordinator-1:8090 is 1h 0m 0s off the cluster''s time.'

  # Half of the files open, and nearly all of them; other jobs' are not looked at.
  - interval: 1m
    input_series:
      - series: 'process_open_fds{job="zkpnet-gateway",instance="gateway:8080"}'
        values: '500x10'
      - series: 'process_max_fds{job="zkpnet-gateway",instance="gateway:8080"}'
        values: '1000x10'
      - series: 'process_open_fds{job="zkpnet-coordinator",instance="coordinator-1:8090"}'
        values: '900x10'
      - series: 'process_max_fds{job="zkpnet-coordinator",instance="coordinator-1:8090"}'
        values: '1000x10'
      - series: 'process_open_fds{job="other",instance="x"}'
        values: '1000x10'
      - series: 'process_max_fds{job="other",instance="x"}'
        values: '1000x10'
    alert_rule_test:
      - eval_time: 4m
        alertname: ZkpnetFilesNearlyExhausted
        exp_alerts: []
      - eval_time: 8m
        alertname: ZkpnetFilesNearlyExhausted
        exp_alerts:
          - exp_labels: {severity: warning, job: zkpnet-coordinator, instance: coordinator-1:8090}
            exp_annotations:
              summary: 'coordinator-1:8090 has 90% of its files and sockets open.'

  # Lines are dropped once, and none of the audit log.
  - interval: 1m
    input_series:
      - series: 'zkpnet_log_lines_dropped_total{job="zkpnet-gateway",instance="gateway:8080",log="service"}'
        values: '0x5 300x25'
      - series: 'zkpnet_log_lines_dropped_total{job="zkpnet-gateway",instance="gateway:8080",log="audit"}'
        values: '0x31'
    alert_rule_test:
      - eval_time: 5m
        alertname: ZkpnetLogLinesDropped
        exp_alerts: []
      - eval_time: 8m
        alertname: ZkpnetLogLinesDropped
        exp_alerts:
          - exp_labels: {severity: warning, job: zkpnet-gateway, instance: gateway:8080, log: service}
            exp_annotations:
              summary: 'gateway:8080 dropped lines of its service log: the reader stalls, or the disk is full.'
      - eval_time: 30m
        alertname: ZkpnetLogLinesDropped
        exp_alerts: []
