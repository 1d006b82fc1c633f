{{- if .Values.prometheus.operator }}
{{- $pools := include "zkpnet.pools" . | fromYaml | keys | sortAlpha }}
{{- range $role, $labels := dict "coordinator" (list "coordinator") "gateway" (list "gateway") "worker" $pools }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $role }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{ toJson $.Values.prometheus.labels }}
spec:
  selector:
    matchLabels: { app: zkpnet }
    matchExpressions: [{ key: role, operator: In, values: {{ toJson $labels }} }]
  podMetricsEndpoints:
    - port: http
      # A first task waits this long for the autoscaler to see it.
      interval: 5s
      # The alerts and the dashboards expect these names.
      relabelings:
        - { targetLabel: job, replacement: zkpnet-{{ $role }} }
        - { targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name] }
      {{- if eq $role "coordinator" }}
      scheme: https
      tlsConfig:
        serverName: coordinator-0.coordinator
        ca:
          secret: { name: {{ include "zkpnet.secret" (list $ "worker") }}, key: ca.pem }
      {{- else if and (eq $role "gateway") $.Values.gateways.tls }}
      scheme: https
      tlsConfig:
        serverName: gateway.{{ $.Release.Namespace }}.svc
        ca:
          secret: { name: {{ include "zkpnet.secret" (list $ "gateway") }}, key: ca.crt }
      {{- end }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: zkpnet
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{ toJson .Values.prometheus.labels }}
spec:
  {{- /* Each series gets the namespace, so that a healthy cluster hides no other one's fault. */}}
  {{- $rules := regexReplaceAll `\b((?:zkpnet|process)_\w+)([^{\w])` (.Files.Get "alerts.yml") "${1}{}${2}" }}
  {{- $rules = regexReplaceAll `\b((?:zkpnet|process)_\w+|up)\{` $rules (printf "${1}{namespace=%q," .Release.Namespace) }}
  {{- $rules | replace ",}" "}" | replace "labels: {" (printf "labels: {namespace: %q, " .Release.Namespace) | nindent 2 }}
{{- end }}
