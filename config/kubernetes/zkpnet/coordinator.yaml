# Rendered from config/helm by scripts/manifests.sh.
http:
  tls_cert_file: /run/zkp/coordinator.pem
  tls_key_file: /run/zkp/coordinator-key.pem
log:
  format: json
raft:
  ca_file: /run/zkp/ca.pem
  cert_file: /run/zkp/coordinator.pem
  join:
  - coordinator-0.coordinator:7000
  - coordinator-1.coordinator:7000
  - coordinator-2.coordinator:7000
  key_file: /run/zkp/coordinator-key.pem
  tls_enabled: true
storage:
  data_dir: /var/lib/zkp
  key_file: /run/zkp/data.key
