{{/* A role's configuration file. Takes `root`, `role`, and its values `own`. */}}
{{- define "zkpnet.settings" -}}
{{- $base := include (print "zkpnet.settings." .role) . | fromYaml }}
{{- mergeOverwrite $base (deepCopy .root.Values.settings) (deepCopy (.own.settings | default dict)) | toYaml }}
{{- end }}

{{/* The first coordinators at a port. They name the others, so a larger cluster restarts no pod. */}}
{{- define "zkpnet.addresses" -}}
[{{ range until (min 3 (first .).Values.coordinators.replicas | int) }}"coordinator-{{ . }}.coordinator:{{ last $ }}", {{ end }}]
{{- end }}

{{/* The variables that coordinators take from the secret `database`, as a JSON list. */}}
{{- define "zkpnet.databaseVariables" -}}
{{- $keys := list "HOST" "PORT" "USER" "PASSWORD" "NAME" "SSL_MODE" "CA_FILE" "CONNECTIONS_MAX" "CONNECT_TIMEOUT" "STATEMENT_TIMEOUT" "BACKLOG_MAX" "RETENTION_COUNT" }}
{{- range list "COMPLETED" "FAILED" "CANCELLED" }}{{ $keys = concat $keys (list (print "RETENTION_" .) (print "RETENTION_COUNT_" .)) }}{{ end }}
{{- $names := list }}
{{- range $keys }}{{ $names = concat $names (list (print "COORDINATOR_DATABASE_" .) (print "ZKPNET_DATABASE__" .)) }}{{ end }}
{{- /* Where Helm can look into the secret, our other settings in it count, too. */}}
{{- range lookup "v1" "Secret" .Release.Namespace "database" | dig "data" dict | keys }}
{{- if regexMatch "^(COORDINATOR_|ZKPNET_[A-Z]+__)" . }}{{ $names = append $names . }}{{ end }}
{{- end }}
{{- /* The pod's own variables override the secret. Server-side apply refuses a repeated name. */}}
{{- $names = without (uniq $names) "COORDINATOR_COORDINATOR_ID" "COORDINATOR_RAFT_ADVERTISE_ADDRESS" "ZKPNET_CLUSTER__TOKEN_FILE" }}
{{- if .Values.postgresql.existingSecret }}{{ $names = without $names "COORDINATOR_DATABASE_PASSWORD" }}{{ end }}
{{- range .Values.coordinators.env }}{{ $names = without $names .name }}{{ end }}
{{- sortAlpha $names | toJson }}
{{- end }}

{{- define "zkpnet.settings.coordinator" -}}
http:
  # Gateways send secret inputs and API keys to this port.
  tls_cert_file: /run/zkp/coordinator.pem
  tls_key_file: /run/zkp/coordinator-key.pem
raft:
  # A coordinator with an empty volume joins the others. One that is a member ignores this.
  join: {{ include "zkpnet.addresses" (list .root 7000) }}
  tls_enabled: true
  cert_file: /run/zkp/coordinator.pem
  key_file: /run/zkp/coordinator-key.pem
  ca_file: /run/zkp/ca.pem
storage:
  data_dir: /var/lib/zkp
  key_file: /run/zkp/data.key
{{- with .root.Values.bucket }}{{ if .url }}
bucket:
  url: {{ quote .url }}
  # The default would fill the volume.
  cache_bytes_max: 10GiB
  {{ with .endpoint }}endpoint: {{ quote . }}{{ end }}
  {{ with .region }}region: {{ quote . }}{{ end }}
  {{ if .caSecret }}ca_file: /run/bucket/ca.crt{{ end }}
{{- end }}{{ end }}
{{- with .root.Values.postgresql }}{{ if .host }}
database:
  host: {{ quote .host }}
  port: {{ .port }}
  name: {{ quote .database }}
  user: {{ quote .user }}
  ssl_mode: {{ .sslMode }}
  {{ if .caSecret }}ca_file: /run/postgresql/ca.crt{{ end }}
{{- end }}{{ end }}
{{- end }}

{{- define "zkpnet.settings.worker" -}}
worker:
  coordinator_address: {{ include "zkpnet.addresses" (list .root 9090) }}
  tls_enabled: true
  cert_file: /run/zkp/worker.pem
  key_file: /run/zkp/worker-key.pem
  ca_file: /run/zkp/ca.pem
  circuit_files_bytes_max: 8GiB
  {{- with .own.dedicatedTo }}
  tenants: {{ keys . | sortAlpha | toJson }}
  {{- end }}
shutdown:
  grace: {{ .own.graceSeconds }}s
{{- if .root.Values.bucket.caSecret }}
bucket:
  ca_file: /run/bucket/ca.crt
{{- end }}
{{- end }}

{{- define "zkpnet.settings.gateway" -}}
gateway:
  coordinators: {{ include "zkpnet.addresses" (list .root 8090) }}
  ca_file: /run/zkp/ca.pem
{{- if .own.tls }}
http:
  tls_cert_file: /run/https/tls.crt
  tls_key_file: /run/https/tls.key
{{- end }}
{{- end }}
