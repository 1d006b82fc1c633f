# Rendered from config/helm by scripts/manifests.sh.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: coordinator
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: zkpnet, role: coordinator }
---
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
      labels:
        app: zkpnet
        role: coordinator
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - labelSelector:
              matchLabels:
                app: zkpnet
                role: coordinator
            topologyKey: kubernetes.io/hostname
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
              memory: 4Gi
            requests:
              cpu: "1"
              memory: 2Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          name: coordinator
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
            # Has variables only while the cluster is created.
            - configMapRef: { name: first-start, optional: true }
            # The settings of PostgreSQL, as variables.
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
          volumeMounts:
            - { name: data, mountPath: /var/lib/zkp }
            - { name: secrets, mountPath: /run/zkp, readOnly: true }
            - { name: config, mountPath: /etc/zkp, readOnly: true }
      volumes:
        - name: config
          configMap: { name: coordinator }
        - name: secrets
          secret: { secretName: "coordinator", defaultMode: 0440 }
      # Longer than `shutdown.grace`. The leader transfers its leadership in this time.
      terminationGracePeriodSeconds: 45
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 20Gi }
