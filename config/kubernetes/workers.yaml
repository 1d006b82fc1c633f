# Rendered from config/helm by scripts/manifests.sh.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: worker
spec:
  selector:
    matchLabels: { app: zkpnet, role: worker }
  template:
    metadata:
      labels:
        app: zkpnet
        role: worker
    spec:
      automountServiceAccountToken: false
      # These variables would have the prefixes of our settings.
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - image: zkp-coordinator
          resources:
            limits:
              memory: 7Gi
            requests:
              cpu: "2"
              ephemeral-storage: 10Gi
              memory: 7Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          name: worker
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
          volumeMounts:
            - { name: data, mountPath: /var/lib/zkp }
            - { name: secrets, mountPath: /run/zkp, readOnly: true }
            - { name: config, mountPath: /etc/zkp, readOnly: true }
      volumes:
        - name: config
          configMap: { name: worker }
        # Keys and circuits, which a new worker fetches again.
        - name: data
          emptyDir: {}
        - name: secrets
          secret: { secretName: "worker", defaultMode: 0440 }
      # Longer than `shutdown.grace`, within which the worker ends by itself.
      terminationGracePeriodSeconds: 870
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: worker
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: worker }
  minReplicas: 2
  maxReplicas: 10
  behavior:
    scaleDown: { stabilizationWindowSeconds: 300 }
  metrics:
    # Running tasks count, too. Otherwise busy workers would be stopped when the queue is empty.
    - type: External
      external:
        metric:
          name: "zkpnet_open_tasks"
        target: { type: AverageValue, averageValue: "4" }
