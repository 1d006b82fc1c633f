# Appended to a kustomization.yaml, for one node with two cores.
patches:
  - target: { kind: Deployment|StatefulSet }
    patch: |
      - { op: replace, path: /spec/template/spec/containers/0/resources/requests, value: { cpu: 50m, memory: 128Mi } }
  - target: { kind: StatefulSet }
    patch: |
      - { op: remove, path: /spec/template/spec/affinity }
