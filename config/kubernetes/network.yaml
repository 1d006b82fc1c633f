# Rendered from config/helm by scripts/manifests.sh.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: coordinator
spec:
  podSelector:
    matchLabels: { app: zkpnet, role: coordinator }
  ingress:
    - from:
        - podSelector: { matchLabels: { app: zkpnet, role: coordinator } }
      ports: [{ port: raft }, { port: http }]
    - from:
        - podSelector: { matchLabels: { app: zkpnet }, matchExpressions: [{ key: role, operator: In, values: [worker] }] }
      ports: [{ port: grpc }]
    - from:
        - podSelector: { matchLabels: { app: zkpnet, role: gateway } }
        - namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: "monitoring" } }
      ports: [{ port: http }]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: worker
spec:
  podSelector: { matchLabels: { app: zkpnet }, matchExpressions: [{ key: role, operator: In, values: [worker] }] }
  ingress:
    - from:
        - namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: "monitoring" } }
      ports: [{ port: http }]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: gateway
spec:
  podSelector:
    matchLabels: { app: zkpnet, role: gateway }
  ingress:
    - ports: [{ port: http }]
