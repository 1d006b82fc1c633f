# Turns on every part of the chart. It is only rendered.
image: { repository: registry.example/zkp-coordinator, tag: "1", pullSecrets: [registry] }
runAsUser: auto
settings:
  log: { level: debug }
existingSecrets: { coordinator: own-coordinator, worker: own-worker, gateway: own-gateway }
coordinators:
  replicas: 5
  storage: { size: 100Gi, className: ssd }
  affinity: {}
  serviceAccountName: zkpnet
  env: [{ name: ZKPNET_DATABASE__PORT, value: "6432" }]
  settings:
    tasks: { queued_tasks_max: 2000000 }
gateways:
  service: { type: LoadBalancer, annotations: { internal: "true" } }
  env: [{ name: ZKPNET_HTTP__WAIT_MAX, value: 2m }]
  topologySpreadConstraints: []
workers:
  minReplicas: 1
  circuitMemoryGiB: 4
  nodeSelector: { size: small }
pools:
  large-spot:
    minReplicas: 0
    circuitMemoryGiB: 16
    graceSeconds: 110
    image: registry.example/with-programs:2
    nodeSelector: { spot: "true" }
    tolerations: [{ key: spot, operator: Exists }]
    podLabels: { team: proofs }
    resources:
      requests: { cpu: 16, memory: 32Gi }
    volumes: [{ name: shm, emptyDir: { medium: Memory } }]
    volumeMounts: [{ name: shm, mountPath: /dev/shm }]
    settings:
      prover: { keys_memory_bytes_max: 20GiB }
autoscaling: { kind: keda, prometheusUrl: "http://prometheus.monitoring:9090", authentication: prometheus }
bucket: { url: "s3://proofs/zkpnet", endpoint: "https://s3.example", region: eu-1, existingSecret: s3, caSecret: s3-ca }
postgresql: { host: db.example, sslMode: verify-full, existingSecret: db, caSecret: db-ca }
ingress: { host: zkpnet.example, className: traefik, traefik: true, tlsSecret: public }
prometheus: { operator: true, labels: { release: prometheus } }
