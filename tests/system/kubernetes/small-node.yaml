# For one node with two cores.
coordinators:
  onePerNode: false
  resources: &small
    requests: { cpu: 50m, memory: 128Mi, ephemeral-storage: 100Mi }
gateways:
  resources: *small
workers:
  resources: *small
  maxReplicas: 2
  # A few small tasks ask for both workers.
  target: 0.1
autoscaling:
  scaleDownSeconds: 20
