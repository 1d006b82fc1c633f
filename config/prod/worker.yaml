# A worker of the coordinators in this folder, with mutual TLS. coordinator-1.yaml says how to make
# the certificates. All workers can share this file, because each is named after its host. A worker
# with a certificate needs no token.

worker:
  # The coordinators' certificates must name these hosts.
  coordinator_address:
    - "192.168.1.10:9090"
    - "192.168.1.11:9090"
    - "192.168.1.12:9090"
  tls_enabled: true
  cert_file: "/etc/zkp/tls/worker.pem"
  key_file: "/etc/zkp/tls/worker-key.pem"
  ca_file: "/etc/zkp/tls/ca.pem"

# This port has only health and metrics, and no inputs or secrets. For HTTPS, set tls_cert_file and
# tls_key_file to a certificate that names this host.
http:
  port: 8070

storage:
  data_dir: /var/lib/zkp

log:
  format: json
