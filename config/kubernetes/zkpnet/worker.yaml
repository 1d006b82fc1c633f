# The configuration of all workers on Kubernetes. A worker's name is that of its pod.

worker:
  # One address is enough: the worker learns the others, and follows the leader.
  coordinator_address:
    - "coordinator-0.coordinator:9090"
    - "coordinator-1.coordinator:9090"
    - "coordinator-2.coordinator:9090"
  tls_enabled: true
  cert_file: /run/zkp/worker.pem
  key_file: /run/zkp/worker-key.pem
  ca_file: /run/zkp/ca.pem
  circuit_files_bytes_max: 8GiB

shutdown:
  # Proofs in progress get three quarters of this, which covers `tasks.attempt_time_max` (10m). An
  # idle worker ends at once.
  grace: 14m

log:
  format: json
