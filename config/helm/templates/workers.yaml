{{- range $name, $own := include "zkpnet.pools" . | fromYaml }}
{{- $settings := include "zkpnet.settings" (dict "root" $ "role" "worker" "own" $own) }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
spec:
  {{- if not (include "zkpnet.isScaled" (list $ $own)) }}
  replicas: {{ $own.replicas }}
  {{- end }}
  {{- /* Each pool has a role of its own, because autoscalers refuse selectors that overlap. */}}
  selector:
    matchLabels: { app: zkpnet, role: {{ $name }} }
  template:
    {{- include "zkpnet.pod" (dict "root" $ "role" $name "own" $own "settings" $settings) | nindent 4 }}
          name: worker
          args: [worker, --config, /etc/zkp/worker.yaml]
          env:
            # Otherwise the worker would take a task for every core of its machine.
            - name: WORKER_PROVER_THREADS
              valueFrom: { resourceFieldRef: { resource: requests.cpu } }
            {{- with $own.env }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - { name: http, containerPort: 8070 }
          livenessProbe:
            httpGet: { path: /livez, port: http }
            initialDelaySeconds: 10
            timeoutSeconds: 5
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 5
            timeoutSeconds: 5
          volumeMounts:
            - { name: data, mountPath: /var/lib/zkp }
            - { name: secrets, mountPath: /run/zkp, readOnly: true }
        {{- include "zkpnet.volumes" (dict "own" $own "config" $name "authorities" (pick $.Values "bucket")) }}
        # Keys and circuits, which a new worker fetches again.
        - name: data
          emptyDir: {}
        - name: secrets
          secret: { secretName: {{ include "zkpnet.secret" (list $ "worker") }}, defaultMode: 0440 }
      # Longer than `shutdown.grace`, within which the worker ends by itself.
      terminationGracePeriodSeconds: {{ add $own.graceSeconds 30 }}
{{- end }}
