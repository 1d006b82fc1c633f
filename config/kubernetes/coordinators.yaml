# Three coordinators. Each has a volume of its own, and keeps its name and its address.

apiVersion: v1
kind: Service
metadata:
  name: coordinator
spec:
  clusterIP: None
  # Coordinators must find each other before they have a leader, and only then are they ready.
  publishNotReadyAddresses: true
  selector: { app: zkpnet, role: coordinator }
  ports:
    - { name: raft, port: 7000 }
    - { name: grpc, port: 9090 }
    - { name: http, port: 8090 }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: coordinator
spec:
  serviceName: coordinator
  replicas: 3
  selector:
    matchLabels: { app: zkpnet, role: coordinator }
  # The first one is only ready when it has a majority, so all must start at the same time. Updates
  # still replace one after the other.
  podManagementPolicy: Parallel
  # An update continues when the coordinator has been ready for this time.
  minReadySeconds: 15
  template:
    metadata:
      labels: { app: zkpnet, role: coordinator }
    spec:
      affinity:
        # With two on one machine, its loss would stop the cluster.
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app: zkpnet, role: coordinator }
      automountServiceAccountToken: false
      # These variables would have the prefix of the coordinator's settings.
      enableServiceLinks: false
      # Longer than `shutdown.grace`. The leader transfers its leadership in this time.
      terminationGracePeriodSeconds: 45
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: coordinator
          image: zkp-coordinator
          args: [coordinator, --config, /etc/zkp/coordinator.yaml]
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - { name: COORDINATOR_COORDINATOR_ID, value: $(POD_NAME) }
            - { name: COORDINATOR_RAFT_ADVERTISE_ADDRESS, value: "$(POD_NAME).coordinator:7000" }
            # Used by the coordinator, and by `kubectl exec coordinator-0 -- zkpnet …`.
            - { name: ZKPNET_CLUSTER__TOKEN_FILE, value: /run/zkp/token }
            - { name: ZKPNET_SERVER, value: "https://$(POD_NAME).coordinator:8090" }
            - { name: ZKPNET_CA_FILE, value: /run/zkp/ca.pem }
          envFrom:
            # Exists only while the cluster is created.
            - configMapRef: { name: first-start, optional: true }
            # The settings of PostgreSQL, if there is one.
            - secretRef: { name: database, optional: true }
          ports:
            - { name: raft, containerPort: 7000 }
            - { name: grpc, containerPort: 9090 }
            - { name: http, containerPort: 8090 }
          # A coordinator without a cluster serves no HTTP until it has joined one.
          startupProbe:
            httpGet: { path: /livez, port: http, scheme: HTTPS }
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: { path: /livez, port: http, scheme: HTTPS }
            timeoutSeconds: 5
          readinessProbe:
            httpGet: { path: /readyz, port: http, scheme: HTTPS }
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests: { cpu: "1", memory: 2Gi }
            # The leader checks inputs with up to four witness generators of 512 MiB.
            limits: { memory: 4Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/zkp }
            - { name: config, mountPath: /etc/zkp, readOnly: true }
            - { name: secrets, mountPath: /run/zkp, readOnly: true }
      volumes:
        - name: config
          configMap: { name: coordinator }
        - name: secrets
          secret: { secretName: coordinator, defaultMode: 0440 }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 20Gi }
---
# Draining machines never stops two coordinators at once.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: coordinator
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: zkpnet, role: coordinator }
