# As many workers as the queue needs.

apiVersion: apps/v1
kind: Deployment
metadata:
  name: worker
spec:
  # `replicas` is missing because the autoscaler sets it.
  selector:
    matchLabels: { app: zkpnet, role: worker }
  template:
    metadata:
      labels: { app: zkpnet, role: worker }
    spec:
      automountServiceAccountToken: false
      # These variables would have the prefix of the worker's settings.
      enableServiceLinks: false
      # Longer than `shutdown.grace`. The worker finishes its proofs in this time, or returns the tasks.
      terminationGracePeriodSeconds: 870
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: worker
          image: zkp-coordinator
          args: [worker, --config, /etc/zkp/worker.yaml]
          env:
            # Otherwise the worker would take a task for every core of its machine.
            - name: WORKER_PROVER_THREADS
              valueFrom: { resourceFieldRef: { resource: requests.cpu } }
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
          resources:
            # The storage is for `worker.circuit_files_bytes_max`, and the built-in circuits' keys.
            requests: { cpu: "2", memory: 7Gi, ephemeral-storage: 10Gi }
            # More than prover.keys_memory_bytes_max and prover.proofs_memory_bytes_max together.
            limits: { memory: 7Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/zkp }
            - { name: config, mountPath: /etc/zkp, readOnly: true }
            - { name: secrets, mountPath: /run/zkp, readOnly: true }
      volumes:
        # Keys and circuits, which a new worker fetches again.
        - name: data
          emptyDir: {}
        - name: config
          configMap: { name: worker }
        - name: secrets
          secret: { secretName: worker, defaultMode: 0440 }
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: worker
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: worker }
  minReplicas: 2
  maxReplicas: 10
  metrics:
    # Tasks that wait or are being proved, as prometheus/adapter.yml computes them. If only
    # waiting tasks counted, busy workers would be stopped as soon as the queue is empty.
    - type: External
      external:
        metric: { name: zkpnet_open_tasks }
        target: { type: AverageValue, averageValue: "4" }
