# Four validators that form a network by themselves. See drivers/docs/operate/deploying.md.
apiVersion: v1
kind: Service
metadata:
  name: bitcraps
  labels: { app: bitcraps }
spec:
  clusterIP: None
  # They find one another before any of them is ready.
  publishNotReadyAddresses: true
  selector: { app: bitcraps }
  ports:
    - { name: peers, port: 7711 }
    - { name: monitor, port: 7714 }
---
# One Service for each validator, for players outside the cluster.
apiVersion: v1
kind: Service
metadata:
  name: bitcraps-0-public
  labels: { app: bitcraps }
spec:
  type: NodePort
  selector: { statefulset.kubernetes.io/pod-name: bitcraps-0 }
  ports:
    - { name: peers, port: 7711, nodePort: 30720 }
    # Browsers must always reach the same node, which keeps their spare keys.
    - { name: web, port: 7713, nodePort: 30713 }
---
apiVersion: v1
kind: Service
metadata:
  name: bitcraps-1-public
  labels: { app: bitcraps }
spec:
  type: NodePort
  selector: { statefulset.kubernetes.io/pod-name: bitcraps-1 }
  ports:
    - { name: peers, port: 7711, nodePort: 30721 }
---
apiVersion: v1
kind: Service
metadata:
  name: bitcraps-2-public
  labels: { app: bitcraps }
spec:
  type: NodePort
  selector: { statefulset.kubernetes.io/pod-name: bitcraps-2 }
  ports:
    - { name: peers, port: 7711, nodePort: 30722 }
---
apiVersion: v1
kind: Service
metadata:
  name: bitcraps-3-public
  labels: { app: bitcraps }
spec:
  type: NodePort
  selector: { statefulset.kubernetes.io/pod-name: bitcraps-3 }
  ports:
    - { name: peers, port: 7711, nodePort: 30723 }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: bitcraps
  labels: { app: bitcraps }
spec:
  serviceName: bitcraps
  replicas: 4
  # None of them is ready before three are there.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: bitcraps }
  template:
    metadata:
      labels: { app: bitcraps }
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "7714"
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # A stopping node waits up to a minute for its last backups.
      terminationGracePeriodSeconds: 75
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: { app: bitcraps }
      containers:
        - name: node
          image: bitcraps:latest
          imagePullPolicy: IfNotPresent
          args: [node]
          env:
            # The host at which players reach the node ports.
            - name: PUBLIC_HOST
              valueFrom:
                fieldRef: { fieldPath: status.hostIP }
            - name: INDEX
              valueFrom:
                fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" }
            - name: BITCRAPS_ADVERTISE
              value: $(PUBLIC_HOST):3072$(INDEX)
            - name: BITCRAPS_WEB
              value: 0.0.0.0:7713
            - name: BITCRAPS_WEB_URL
              value: http://$(PUBLIC_HOST):30713/
            - name: BITCRAPS_FOUND
              value: bitcraps-0.bitcraps:7714,bitcraps-1.bitcraps:7714,bitcraps-2.bitcraps:7714,bitcraps-3.bitcraps:7714
            - name: BITCRAPS_PEERS
              value: bitcraps-0.bitcraps:7711,bitcraps-1.bitcraps:7711,bitcraps-2.bitcraps:7711,bitcraps-3.bitcraps:7711
            # A file system group gives its members the bits of the volume's root, not those of files.
            - name: BITCRAPS_DATA_DIR
              value: /data/node
          ports:
            - { name: peers, containerPort: 7711 }
            - { name: web, containerPort: 7713 }
            - { name: monitor, containerPort: 7714 }
          startupProbe:
            httpGet: { path: /health/startup, port: monitor }
            periodSeconds: 5
            failureThreshold: 360
          livenessProbe:
            httpGet: { path: /health/live, port: monitor }
            periodSeconds: 20
            timeoutSeconds: 5
          readinessProbe:
            httpGet: { path: /health/ready, port: monitor }
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests: { cpu: 100m, memory: 256Mi }
            limits: { memory: 1Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: temporary, mountPath: /tmp }
      volumes:
        - name: temporary
          emptyDir: { sizeLimit: 64Mi }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 20Gi }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: bitcraps
spec:
  # Four validators tolerate one that is away.
  maxUnavailable: 1
  selector:
    matchLabels: { app: bitcraps }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: bitcraps
spec:
  podSelector:
    matchLabels: { app: bitcraps }
  policyTypes: [Ingress, Egress]
  ingress:
    # Nodes and browsers, from anywhere.
    - ports: [{ port: peers }, { port: web }]
    # Health and metrics, for this cluster alone.
    - from:
        - namespaceSelector: {}
      ports: [{ port: monitor }]
  egress:
    - ports:
        - { port: 53, protocol: UDP }
        - { port: 53, protocol: TCP }
    - to:
        - podSelector:
            matchLabels: { app: bitcraps }
      ports: [{ port: peers }, { port: monitor }]
    # Players, who listen on random ports, and HTTPS for buckets, gateways and webhooks.
    - to:
        - ipBlock: { cidr: 0.0.0.0/0, except: [169.254.0.0/16] }
        - ipBlock: { cidr: "2000::/3" }
