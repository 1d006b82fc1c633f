# Coordinator 1 of three on separate machines. With gateway.yaml and worker.yaml of this folder,
# every link between the processes is encrypted. It needs no environment variables.
# `zkpnet cluster init` writes such files for your hosts (docs/production.md). By hand, run this once
# for all machines, because each run creates its own authority, and copy the files named below:
#
#   zkpnet tls init --out tls --host 192.168.1.10 --host 192.168.1.11 --host 192.168.1.12 --host 192.168.1.13
#
# docs/tls.md says what a certificate from your own authority needs.

coordinator:
  id: "coordinator-1"

cluster:
  # For the admin routes of the HTTP port. Create the file once with `zkpnet tls token --out token`,
  # and copy it to all machines.
  token_file: /etc/zkp/token

# Gateways and commands send private inputs and API keys to this port. The certificate must name
# this coordinator's host in raft.peers.
http:
  tls_cert_file: "/etc/zkp/tls/coordinator.pem"
  tls_key_file: "/etc/zkp/tls/coordinator-key.pem"

raft:
  node_id: "coordinator-1"
  raft_port: 7000
  # True on one coordinator. The others wait until it contacts them.
  bootstrap: true
  # The same list on all three. The other machines must be able to reach each address.
  peers:
    - id: "coordinator-1"
      address: "192.168.1.10:7000"
    - id: "coordinator-2"
      address: "192.168.1.11:7000"
    - id: "coordinator-3"
      address: "192.168.1.12:7000"
  tls_enabled: true
  cert_file: "/etc/zkp/tls/coordinator.pem"
  key_file: "/etc/zkp/tls/coordinator-key.pem"
  ca_file: "/etc/zkp/tls/ca.pem"

storage:
  data_dir: /var/lib/zkp
  # The same file on all three. Create it once with `zkpnet tls data-key --out data.key`.
  key_file: /etc/zkp/data.key

# Finished tasks are archived in PostgreSQL (docs/archive.md). Use the same block on all three. Put
# the password into /etc/zkp/coordinator.env, as COORDINATOR_DATABASE_PASSWORD=…. systemd passes
# that file to the service, and only root may read it.
# database:
#   host: "192.168.1.30"
#   port: 5432
#   user: zkp_user
#   name: zkp_network
#   ssl_mode: "verify-full"
#   ca_file: "/etc/zkp/tls/postgres-ca.pem"

log:
  format: json
