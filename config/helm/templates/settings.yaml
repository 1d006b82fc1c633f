{{- $all := include "zkpnet.pools" . | fromYaml | merge (dict "coordinator" .Values.coordinators "gateway" .Values.gateways) }}
{{- range $name, $own := $all }}
{{- $role := splitList "-" $name | first }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
data:
  {{ $role }}.yaml: |
    {{- include "zkpnet.settings" (dict "root" $ "role" $role "own" $own) | nindent 4 }}
{{- end }}
