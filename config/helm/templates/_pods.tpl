{{/* What the pods of all roles share. */}}

{{- define "zkpnet.image" -}}
{{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) }}
{{- end }}

{{/* The name of a role's secret. Takes the root and the role. */}}
{{- define "zkpnet.secret" -}}
{{ get (first .).Values.existingSecrets (last .) | default (last .) | quote }}
{{- end }}

{{/* The values of each pool of workers, by the name of its Deployment. */}}
{{- define "zkpnet.pools" -}}
{{- $pools := dict "worker" .Values.workers }}
{{- range $name, $own := .Values.pools }}
{{- $pool := deepCopy $.Values.workers }}
{{- range $key, $value := $own }}{{ $_ := set $pool $key $value }}{{ end }}
{{- $_ := set $pools (print "worker-" $name) $pool }}
{{- end }}
{{- toYaml $pools }}
{{- end }}

{{/* Not empty if a pool takes only some tasks. Takes the root and the pool. */}}
{{- define "zkpnet.isRestricted" -}}
{{- $worker := (include "zkpnet.settings" (dict "root" (first .) "role" "worker" "own" (last .)) | fromYaml).worker }}
{{- if or $worker.tenants $worker.circuits }}true{{ end }}
{{- end }}

{{/* Not empty if a pool has an autoscaler. No metric has the work of other restricted pools. */}}
{{- define "zkpnet.isScaled" -}}
{{- if and (ne (first .).Values.autoscaling.kind "none") (or (last .).dedicatedTo (not (include "zkpnet.isRestricted" .))) }}true{{ end }}
{{- end }}

{{/* A job cannot be changed, so its name ends differently in each revision. */}}
{{- define "zkpnet.jobSuffix" -}}
{{ list .Values .Chart.Version .Release.Revision | toJson | sha256sum | trunc 8 }}
{{- end }}

{{/* A pod up to its container's name. Takes `root`, `role`, its values `own`, its `settings`, and
`usesApi` if it calls Kubernetes. */}}
{{- define "zkpnet.pod" -}}
metadata:
  labels:
    {{- merge (dict "app" "zkpnet" "role" .role) (.own.podLabels | default dict) | toYaml | nindent 4 }}
  annotations:
    {{- /* Changed settings restart the pods, one after the other. */}}
    {{- $annotations := dict "zkpnet/settings" (.settings | sha256sum | trunc 16) }}
    {{- if .own.tls }}{{ $_ := set $annotations "zkpnet/scheme" "https" }}{{ end }}
    {{- merge $annotations (.own.podAnnotations | default dict) | toYaml | nindent 4 }}
spec:
  {{- with pick .own "nodeSelector" "tolerations" "affinity" "topologySpreadConstraints" "priorityClassName" "runtimeClassName" "serviceAccountName" }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
  {{- with .root.Values.image.pullSecrets }}
  imagePullSecrets:
    {{- range . }}
    - name: {{ quote . }}
    {{- end }}
  {{- end }}
  automountServiceAccountToken: {{ .usesApi | default false }}
  # These variables would have the prefixes of our settings.
  enableServiceLinks: false
  securityContext:
    runAsNonRoot: true
    {{- /* `--reuse-values` from an older chart leaves the value unset. */}}
    {{- $user := .root.Values.runAsUser | default 10001 }}
    {{- if ne (toString $user) "auto" }}
    runAsUser: {{ int $user }}
    runAsGroup: {{ int $user }}
    fsGroup: {{ int $user }}
    {{- end }}
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile: { type: RuntimeDefault }
  containers:
    - image: {{ .own.image | default (include "zkpnet.image" .root) | quote }}
      imagePullPolicy: {{ .root.Values.image.pullPolicy }}
      resources:
        {{- toYaml .own.resources | nindent 8 }}
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: { drop: [ALL] }
{{- end }}

{{/* A container's mounts, and its pod's volumes. Takes `own`, `config`, and `authorities`. */}}
{{- define "zkpnet.volumes" }}
            - { name: config, mountPath: /etc/zkp, readOnly: true }
            {{- range $name, $service := .authorities }}{{ if $service.caSecret }}
            - { name: {{ $name }}-ca, mountPath: /run/{{ $name }}, readOnly: true }
            {{- end }}{{ end }}
            {{- with .own.volumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: config
          configMap: { name: {{ .config }} }
        {{- range $name, $service := .authorities }}{{ with $service.caSecret }}
        - name: {{ $name }}-ca
          secret: { secretName: {{ quote . }}, items: [{ key: ca.crt, path: ca.crt }] }
        {{- end }}{{ end }}
        {{- with .own.volumes }}{{ toYaml . | nindent 8 }}{{ end }}
{{- end }}

{{/* Draining nodes never stops two pods of a role at once. Takes the root and the role. */}}
{{- define "zkpnet.budget" -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ last . }}
  namespace: {{ (first .).Release.Namespace | quote }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: zkpnet, role: {{ last . }} }
{{- end }}
