# promtool test rules backups.yml: each alert of its group, firing and quiet. The series begin at
# the time 0, so the time of a backup is the number of seconds since the test began.

rule_files: [../alerts.yml]
# Each evaluation runs the rules of all groups, and the tests span weeks.
evaluation_interval: 30m

tests:
  # One backup an hour from coordinator-2, up to the tenth. Then none. After half a day,
  # coordinator-2 restarts and knows of no backup. At the end, a backup is taken from another
  # coordinator.
  - interval: 1h
    input_series:
      - series: 'zkpnet_backup_taken_timestamp_seconds{job="zkpnet-coordinator",instance="coordinator-2:8090"}'
        values: '0+3600x10 36000x12 0x30'
      - series: 'zkpnet_backup_taken_timestamp_seconds{job="zkpnet-coordinator",instance="coordinator-3:8090"}'
        values: '0x40 147600x12'
    alert_rule_test:
      - eval_time: 10h
        alertname: ZkpnetBackupOld
        exp_alerts: []
      - eval_time: 34h
        alertname: ZkpnetBackupOld
        exp_alerts: []
      - eval_time: 36h
        alertname: ZkpnetBackupOld
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: 'The newest backup was taken 1d 2h 0m 0s ago.'
      - eval_time: 42h
        alertname: ZkpnetBackupOld
        exp_alerts: []

  # While Prometheus knows the last backup, the alert is about its age. Afterwards, it is that there
  # is no backup.
  - interval: 1h
    input_series:
      - series: 'zkpnet_backup_taken_timestamp_seconds{job="zkpnet-coordinator",instance="coordinator-2:8090"}'
        values: '0+3600x10 36000x12 0x400'
    alert_rule_test:
      - eval_time: 350h
        alertname: ZkpnetBackupOld
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: 'The newest backup was taken 14d 4h 0m 0s ago.'
      - eval_time: 350h
        alertname: ZkpnetBackupMissing
        exp_alerts: []
      - eval_time: 370h
        alertname: ZkpnetBackupOld
        exp_alerts: []
      - eval_time: 370h
        alertname: ZkpnetBackupMissing
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: 'No backup was taken within 14 days.'

  # No backup was ever taken, in two weeks and later.
  - interval: 1h
    input_series:
      - series: 'zkpnet_backup_taken_timestamp_seconds{job="zkpnet-coordinator",instance="coordinator-1:8090"}'
        values: '0x350'
    alert_rule_test:
      - eval_time: 50h
        alertname: ZkpnetBackupOld
        exp_alerts: []
      - eval_time: 330h
        alertname: ZkpnetBackupMissing
        exp_alerts: []
      - eval_time: 340h
        alertname: ZkpnetBackupMissing
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: 'No backup was taken within 14 days.'
