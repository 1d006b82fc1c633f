# Rendered from config/helm by scripts/manifests.sh.
log:
  format: json
shutdown:
  grace: 840s
worker:
  ca_file: /run/zkp/ca.pem
  cert_file: /run/zkp/worker.pem
  circuit_files_bytes_max: 8GiB
  coordinator_address:
  - coordinator-0.coordinator:9090
  - coordinator-1.coordinator:9090
  - coordinator-2.coordinator:9090
  key_file: /run/zkp/worker-key.pem
  tls_enabled: true
