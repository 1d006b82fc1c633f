{{- /* Refuses what the schema cannot. It renders nothing. */}}
{{- with .Values.existingSecrets }}
{{- if and (or .coordinator .worker) (not (and .coordinator .worker (or .gateway (not $.Values.gateways.tls)))) }}
{{- fail "existingSecrets needs coordinator and worker together, and then gateway unless gateways.tls is false" }}
{{- end }}
{{- end }}
{{- with .Values.bucket }}{{ if and (or .endpoint .region .existingSecret .caSecret) (not .url) }}
{{- fail "bucket.url is missing" }}
{{- end }}{{ end }}
{{- with .Values.postgresql }}{{ if and (or .existingSecret .caSecret) (not .host) }}
{{- fail "postgresql.host is missing" }}
{{- end }}{{ end }}
{{- range $name, $own := include "zkpnet.pools" . | fromYaml }}
{{- $_ := dig "resources" "requests" "cpu" "" $own | required (print $name ": resources needs requests.cpu, which sets the threads") }}
{{- if gt $own.minReplicas $own.maxReplicas }}{{ fail (print $name ": minReplicas exceeds maxReplicas") }}{{ end }}
{{- if or (hasKey $own.settings "shutdown") (hasKey $.Values.settings "shutdown") }}
{{- fail "set workers.graceSeconds instead of settings.shutdown, so that Kubernetes waits as long" }}
{{- end }}
{{- end }}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace "coordinator" | dig "spec" "replicas" 0 }}
{{- if gt (int $running) (int .Values.coordinators.replicas) }}
{{- fail (print "the cluster has " $running " coordinators, and fewer could lose the majority: set coordinators.replicas, or remove members first (docs/kubernetes.md)") }}
{{- end }}
