# The gateway of the coordinators in this folder. It serves HTTPS, and uses HTTPS to reach them.
# coordinator-1.yaml says how to make the certificates. A gateway needs no token and no data key.

http:
  port: 8080
  # It must name the host that clients use. It may come from another CA than the cluster's.
  tls_cert_file: "/etc/zkp/tls/gateway.pem"
  tls_key_file: "/etc/zkp/tls/gateway-key.pem"

gateway:
  # The coordinators' certificates must name these hosts.
  coordinators:
    - "192.168.1.10:8090"
    - "192.168.1.11:8090"
    - "192.168.1.12:8090"
  ca_file: "/etc/zkp/tls/ca.pem"

log:
  format: json
