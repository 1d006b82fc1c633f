{{- if .Values.networkPolicies }}
{{- $roles := include "zkpnet.pools" . | fromYaml | keys | sortAlpha | join ", " }}
{{- $workers := printf "{ matchLabels: { app: zkpnet }, matchExpressions: [{ key: role, operator: In, values: [%s] }] }" $roles -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: coordinator
  namespace: {{ $.Release.Namespace | quote }}
spec:
  podSelector:
    matchLabels: { app: zkpnet, role: coordinator }
  ingress:
    - from:
        - podSelector: { matchLabels: { app: zkpnet, role: coordinator } }
      ports: [{ port: raft }, { port: http }]
    - from:
        - podSelector: {{ $workers }}
      ports: [{ port: grpc }]
    - from:
        - podSelector: { matchLabels: { app: zkpnet, role: gateway } }
        {{- if .Values.setup.enabled }}
        - podSelector: { matchLabels: { app: zkpnet, role: setup } }
        {{- end }}
        - namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: {{ quote .Values.prometheus.namespace }} } }
      ports: [{ port: http }]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: worker
  namespace: {{ $.Release.Namespace | quote }}
spec:
  podSelector: {{ $workers }}
  ingress:
    - from:
        - namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: {{ quote .Values.prometheus.namespace }} } }
      ports: [{ port: http }]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: gateway
  namespace: {{ $.Release.Namespace | quote }}
spec:
  podSelector:
    matchLabels: { app: zkpnet, role: gateway }
  ingress:
    - ports: [{ port: http }]
{{- end }}
