# promtool test rules work.yml: each alert of its group, firing and quiet. One sample a minute.

rule_files: [../alerts.yml]
evaluation_interval: 1m

tests:
  # A long queue that stays as it is, and then grows.
  - interval: 1m
    input_series:
      - series: 'zkpnet_tasks{job="zkpnet-coordinator",instance="coordinator-1:8090",status="pending"}'
        values: '200x60 200+20x60'
      - series: 'zkpnet_tasks{job="zkpnet-coordinator",instance="coordinator-2:8090",status="pending"}'
        values: '200x60 200+20x60'
    alert_rule_test:
      - eval_time: 50m
        alertname: ZkpnetQueueGrowing
        exp_alerts: []
      - eval_time: 90m
        alertname: ZkpnetQueueGrowing
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: '780 tasks wait, and they become more.'

  # A short queue may grow.
  - interval: 1m
    input_series:
      - series: 'zkpnet_tasks{job="zkpnet-coordinator",instance="coordinator-1:8090",status="pending"}'
        values: '1+1x60'
    alert_rule_test:
      - eval_time: 55m
        alertname: ZkpnetQueueGrowing
        exp_alerts: []

  # The next task of one circuit grows old, that of another does not.
  - interval: 1m
    input_series:
      - series: 'zkpnet_queue_head_age_seconds{job="zkpnet-coordinator",instance="coordinator-1:8090",circuit="merkle-poseidon-16"}'
        values: '0+60x20'
      - series: 'zkpnet_queue_head_age_seconds{job="zkpnet-coordinator",instance="coordinator-1:8090",circuit="merkle-poseidon-4"}'
        values: '30x20'
    alert_rule_test:
      - eval_time: 9m
        alertname: ZkpnetQueueOld
        exp_alerts: []
      - eval_time: 18m
        alertname: ZkpnetQueueOld
        exp_alerts:
          - exp_labels: {severity: warning, circuit: merkle-poseidon-16}
            exp_annotations:
              summary: 'The next task of merkle-poseidon-16 has waited for 18m 0s.'

  # Open tasks of three states fill the queue.
  - interval: 1m
    input_series:
      - series: 'zkpnet_tasks{job="zkpnet-coordinator",instance="coordinator-1:8090",status="pending"}'
        values: '700x10 800x10'
      - series: 'zkpnet_tasks{job="zkpnet-coordinator",instance="coordinator-1:8090",status="assigned"}'
        values: '50x20'
      - series: 'zkpnet_tasks{job="zkpnet-coordinator",instance="coordinator-1:8090",status="in_progress"}'
        values: '40x20'
      - series: 'zkpnet_tasks{job="zkpnet-coordinator",instance="coordinator-1:8090",status="completed"}'
        values: '9999x20'
      - series: 'zkpnet_queue_limit_tasks{job="zkpnet-coordinator",instance="coordinator-1:8090"}'
        values: '1000x20'
      - series: 'zkpnet_open_input_bytes{job="zkpnet-coordinator",instance="coordinator-1:8090"}'
        values: '100x20'
      - series: 'zkpnet_open_input_limit_bytes{job="zkpnet-coordinator",instance="coordinator-1:8090"}'
        values: '1000x20'
    alert_rule_test:
      - eval_time: 9m
        alertname: ZkpnetQueueNearlyFull
        exp_alerts: []
      - eval_time: 15m
        alertname: ZkpnetQueueNearlyFull
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: 'The queue is 89% full; beyond its limit submissions are refused.'

  # Few tasks whose inputs are large.
  - interval: 1m
    input_series:
      - series: 'zkpnet_tasks{job="zkpnet-coordinator",instance="coordinator-1:8090",status="pending"}'
        values: '10x20'
      - series: 'zkpnet_queue_limit_tasks{job="zkpnet-coordinator",instance="coordinator-1:8090"}'
        values: '1000x20'
      - series: 'zkpnet_open_input_bytes{job="zkpnet-coordinator",instance="coordinator-1:8090"}'
        values: '10x20'
      - series: 'zkpnet_queued_input_bytes{job="zkpnet-coordinator",instance="coordinator-1:8090"}'
        values: '900x20'
      - series: 'zkpnet_open_input_limit_bytes{job="zkpnet-coordinator",instance="coordinator-1:8090"}'
        values: '1000x20'
    alert_rule_test:
      - eval_time: 15m
        alertname: ZkpnetQueueNearlyFull
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: 'The queue is 90% full; beyond its limit submissions are refused.'

  # Tasks of two circuits, of which one has a worker.
  - interval: 1m
    input_series:
      - series: 'zkpnet_queue_tasks{job="zkpnet-coordinator",instance="coordinator-1:8090",circuit="merkle-poseidon-16"}'
        values: '7x20'
      - series: 'zkpnet_queue_tasks{job="zkpnet-coordinator",instance="coordinator-1:8090",circuit="merkle-poseidon-4"}'
        values: '7x20'
      - series: 'zkpnet_queue_tasks{job="zkpnet-coordinator",instance="coordinator-1:8090",circuit="merkle-poseidon-8"}'
        values: '0x20'
      - series: 'zkpnet_circuit_workers{job="zkpnet-coordinator",instance="coordinator-1:8090",circuit="merkle-poseidon-16"}'
        values: '0x20'
      - series: 'zkpnet_circuit_workers{job="zkpnet-coordinator",instance="coordinator-1:8090",circuit="merkle-poseidon-4"}'
        values: '1x20'
      - series: 'zkpnet_circuit_workers{job="zkpnet-coordinator",instance="coordinator-1:8090",circuit="merkle-poseidon-8"}'
        values: '0x20'
    alert_rule_test:
      - eval_time: 4m
        alertname: ZkpnetNoWorkerForCircuit
        exp_alerts: []
      - eval_time: 10m
        alertname: ZkpnetNoWorkerForCircuit
        exp_alerts:
          - exp_labels: {severity: critical, circuit: merkle-poseidon-16}
            exp_annotations:
              summary: '7 tasks of merkle-poseidon-16 wait, and no active worker proves it.'

  # One proof in twenty fails, then every other one.
  - interval: 1m
    input_series:
      - series: 'zkpnet_prover_proofs_total{job="zkpnet-worker",instance="worker-1:8070",circuit="merkle-poseidon-4",outcome="proved"}'
        values: '0+19x40 760+10x40'
      - series: 'zkpnet_prover_proofs_total{job="zkpnet-worker",instance="worker-1:8070",circuit="merkle-poseidon-4",outcome="failed"}'
        values: '0+1x40 40+10x40'
      - series: 'zkpnet_prover_proofs_total{job="zkpnet-worker",instance="worker-1:8070",circuit="merkle-poseidon-4",outcome="stopped"}'
        values: '0+50x80'
    alert_rule_test:
      - eval_time: 35m
        alertname: ZkpnetProofsFailing
        exp_alerts: []
      - eval_time: 60m
        alertname: ZkpnetProofsFailing
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: '50% of the proofs fail on the workers.'

  # No proofs at all are no failures.
  - interval: 1m
    input_series:
      - series: 'zkpnet_prover_proofs_total{job="zkpnet-worker",instance="worker-1:8070",circuit="merkle-poseidon-4",outcome="proved"}'
        values: '5x40'
      - series: 'zkpnet_prover_proofs_total{job="zkpnet-worker",instance="worker-1:8070",circuit="merkle-poseidon-4",outcome="failed"}'
        values: '5x40'
    alert_rule_test:
      - eval_time: 30m
        alertname: ZkpnetProofsFailing
        exp_alerts: []

  # Little work: one proof fails, and later most of them.
  - interval: 1m
    input_series:
      - series: 'zkpnet_prover_proofs_total{job="zkpnet-worker",instance="worker-1:8070",circuit="merkle-poseidon-4",outcome="proved"}'
        values: '0x20 2x60'
      - series: 'zkpnet_prover_proofs_total{job="zkpnet-worker",instance="worker-1:8070",circuit="merkle-poseidon-4",outcome="failed"}'
        values: '0x20 1x20 1+1x40'
    alert_rule_test:
      - eval_time: 28m
        alertname: ZkpnetProofsFailing
        exp_alerts: []
      - eval_time: 60m
        alertname: ZkpnetProofsFailing
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: '100% of the proofs fail on the workers.'

  # Hardly a task fails, then a quarter of them.
  - interval: 1m
    input_series:
      - series: 'zkpnet_tasks_total{job="zkpnet-coordinator",instance="coordinator-1:8090",outcome="completed"}'
        values: '0+99x40 3960+30x40'
      - series: 'zkpnet_tasks_total{job="zkpnet-coordinator",instance="coordinator-1:8090",outcome="failed"}'
        values: '0+1x40 40+10x40'
    alert_rule_test:
      - eval_time: 35m
        alertname: ZkpnetTasksFailing
        exp_alerts: []
      - eval_time: 70m
        alertname: ZkpnetTasksFailing
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: '25% of the tasks fail for good.'

  # Little work: the only task of an hour fails, and later four in a row.
  - interval: 1m
    input_series:
      - series: 'zkpnet_tasks_total{job="zkpnet-coordinator",instance="coordinator-1:8090",outcome="completed"}'
        values: '7x100'
      - series: 'zkpnet_tasks_total{job="zkpnet-coordinator",instance="coordinator-1:8090",outcome="failed"}'
        values: '0x20 1x40 2 3 4 5x40'
    alert_rule_test:
      - eval_time: 28m
        alertname: ZkpnetTasksFailing
        exp_alerts: []
      - eval_time: 70m
        alertname: ZkpnetTasksFailing
        exp_alerts: []

  # As little, and nothing but failures.
  - interval: 1m
    input_series:
      - series: 'zkpnet_tasks_total{job="zkpnet-coordinator",instance="coordinator-1:8090",outcome="completed"}'
        values: '7x60'
      - series: 'zkpnet_tasks_total{job="zkpnet-coordinator",instance="coordinator-1:8090",outcome="failed"}'
        values: '0+1x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: ZkpnetTasksFailing
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: '100% of the tasks fail for good.'

  # A lease is lost now and then; then a worker after another.
  - interval: 1m
    input_series:
      - series: 'zkpnet_scheduler_assignments_ended_total{job="zkpnet-coordinator",instance="coordinator-1:8090",reason="lost"}'
        values: '0x5 1x25 1+1x20'
      - series: 'zkpnet_scheduler_assignments_ended_total{job="zkpnet-coordinator",instance="coordinator-1:8090",reason="failed"}'
        values: '0+10x50'
    alert_rule_test:
      - eval_time: 20m
        alertname: ZkpnetLeasesLost
        exp_alerts: []
      - eval_time: 50m
        alertname: ZkpnetLeasesLost
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: '15 leases were lost within 15 minutes: workers fall silent.'

  # A worker is restarted, and another one dies.
  - interval: 1m
    input_series:
      - series: 'up{job="zkpnet-worker",instance="worker-1:8070"}'
        values: '1x5 0 1x20'
      - series: 'up{job="zkpnet-worker",instance="worker-2:8070"}'
        values: '1x10 0x20'
    alert_rule_test:
      - eval_time: 7m
        alertname: ZkpnetWorkerDown
        exp_alerts: []
      - eval_time: 15m
        alertname: ZkpnetWorkerDown
        exp_alerts:
          - exp_labels: {severity: warning, job: zkpnet-worker, instance: worker-2:8070}
            exp_annotations:
              summary: 'Worker worker-2:8070 does not answer.'

  # A worker stops cleanly. It starts again, and dies.
  - interval: 1m
    input_series:
      - series: 'up{job="zkpnet-worker",instance="worker-1:8070"}'
        values: '1 0x9 1 0x9'
      - series: 'zkpnet_workers{state="dead"}'
        values: '0x11 1x9'
    alert_rule_test:
      - eval_time: 9m
        alertname: ZkpnetWorkerDown
        exp_alerts: []
      - eval_time: 18m
        alertname: ZkpnetWorkerDown
        exp_alerts:
          - exp_labels: {severity: warning, job: zkpnet-worker, instance: worker-1:8070}
            exp_annotations:
              summary: 'Worker worker-1:8070 does not answer.'

  # A worker that looks for a leader during an election, and one that finds none.
  - interval: 1m
    input_series:
      - series: 'zkpnet_worker_registered{job="zkpnet-worker",instance="worker-1:8070"}'
        values: '1x5 0 1x20'
      - series: 'zkpnet_worker_registered{job="zkpnet-worker",instance="worker-2:8070"}'
        values: '1x10 0x20'
    alert_rule_test:
      - eval_time: 7m
        alertname: ZkpnetWorkerNotRegistered
        exp_alerts: []
      - eval_time: 15m
        alertname: ZkpnetWorkerNotRegistered
        exp_alerts:
          - exp_labels: {severity: warning, job: zkpnet-worker, instance: worker-2:8070}
            exp_annotations:
              summary: 'Worker worker-2:8070 finds no coordinator that hands it work.'
