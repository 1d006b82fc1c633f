# Two gateways, behind the address that clients use.

apiVersion: v1
kind: Service
metadata:
  name: gateway
spec:
  selector: { app: zkpnet, role: gateway }
  ports:
    - { name: http, port: 80, targetPort: http }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: gateway
spec:
  replicas: 2
  selector:
    matchLabels: { app: zkpnet, role: gateway }
  template:
    metadata:
      labels: { app: zkpnet, role: gateway }
    spec:
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: zkpnet, role: gateway }
      automountServiceAccountToken: false
      enableServiceLinks: false
      # Longer than `shutdown.grace`. Open requests finish in this time.
      terminationGracePeriodSeconds: 45
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: gateway
          image: zkp-coordinator
          args: [gateway, --config, /etc/zkp/gateway.yaml]
          ports:
            - { name: http, containerPort: 8080 }
          livenessProbe:
            httpGet: { path: /livez, port: http }
            initialDelaySeconds: 5
            timeoutSeconds: 5
          # Three failures take longer than `gateway.failover_wait`. So a change of the leader does not
          # take the gateways out of the service.
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 3
          resources:
            requests: { cpu: 500m, memory: 256Mi }
            limits: { memory: 1Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: config, mountPath: /etc/zkp, readOnly: true }
            - { name: authority, mountPath: /run/zkp, readOnly: true }
      volumes:
        - name: config
          configMap: { name: gateway }
        # Only the CA's certificate. The gateway gets none of the worker's keys.
        - name: authority
          secret:
            secretName: worker
            items: [{ key: ca.pem, path: ca.pem }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: gateway
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: zkpnet, role: gateway }
