# The configuration of all gateways on Kubernetes.

gateway:
  coordinators:
    - "coordinator-0.coordinator:8090"
    - "coordinator-1.coordinator:8090"
    - "coordinator-2.coordinator:8090"
  ca_file: /run/zkp/ca.pem

log:
  format: json
