# The configuration of all coordinators on Kubernetes. The StatefulSet sets what differs between them.

http:
  # Gateways send secret inputs and API keys to this port.
  tls_cert_file: /run/zkp/coordinator.pem
  tls_key_file: /run/zkp/coordinator-key.pem

raft:
  # A coordinator with an empty volume joins the others. One that is a member ignores this.
  join:
    - "coordinator-0.coordinator:7000"
    - "coordinator-1.coordinator:7000"
    - "coordinator-2.coordinator:7000"
  tls_enabled: true
  cert_file: /run/zkp/coordinator.pem
  key_file: /run/zkp/coordinator-key.pem
  ca_file: /run/zkp/ca.pem

storage:
  data_dir: /var/lib/zkp
  key_file: /run/zkp/data.key

log:
  format: json
