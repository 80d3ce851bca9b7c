---
apiVersion: v1
automountServiceAccountToken: false
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/instance: events
    app.kubernetes.io/managed-by: logspine-operator
    app.kubernetes.io/name: logspine
    logspine.dev/cluster: events
  name: events-broker
  namespace: shop
  ownerReferences:
  - apiVersion: logspine.dev/v1alpha1
    controller: true
    kind: Cluster
    name: events
    uid: u-1
---
apiVersion: v1
data:
  server.properties: |
    # Written by the Logspine operator; changes are overwritten.
    process.roles=broker,controller
    node.id=0
    cluster.id=5L6g3nShT-eMCtK--X86sw
    log.dirs=/data/log
    listeners=INTERNAL://0.0.0.0:9092,EXTERNAL://0.0.0.0:9094
    listener.security.protocol.map=INTERNAL:PLAINTEXT,EXTERNAL:PLAINTEXT
    inter.broker.listener.name=INTERNAL
    admin.listeners=http://0.0.0.0:9644
    log.retention.hours=24
    num.partitions=3
kind: ConfigMap
metadata:
  labels:
    app.kubernetes.io/instance: events
    app.kubernetes.io/managed-by: logspine-operator
    app.kubernetes.io/name: logspine
    logspine.dev/cluster: events
  name: events-config
  namespace: shop
  ownerReferences:
  - apiVersion: logspine.dev/v1alpha1
    controller: true
    kind: Cluster
    name: events
    uid: u-1
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/instance: events
    app.kubernetes.io/managed-by: logspine-operator
    app.kubernetes.io/name: logspine
    logspine.dev/cluster: events
  name: events-headless
  namespace: shop
  ownerReferences:
  - apiVersion: logspine.dev/v1alpha1
    controller: true
    kind: Cluster
    name: events
    uid: u-1
spec:
  clusterIP: None
  ports:
  - name: internal
    port: 9092
    protocol: TCP
    targetPort: 9092
  - name: external
    port: 9094
    protocol: TCP
    targetPort: 9094
  - name: admin
    port: 9644
    protocol: TCP
    targetPort: 9644
  publishNotReadyAddresses: true
  selector:
    logspine.dev/cluster: events
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/instance: events
    app.kubernetes.io/managed-by: logspine-operator
    app.kubernetes.io/name: logspine
    logspine.dev/cluster: events
  name: events-bootstrap
  namespace: shop
  ownerReferences:
  - apiVersion: logspine.dev/v1alpha1
    controller: true
    kind: Cluster
    name: events
    uid: u-1
spec:
  ports:
  - name: internal
    port: 9092
    protocol: TCP
    targetPort: 9092
  selector:
    logspine.dev/cluster: events
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/instance: events
    app.kubernetes.io/managed-by: logspine-operator
    app.kubernetes.io/name: logspine
    logspine.dev/cluster: events
    logspine.dev/listener: external
  name: events-main-0-external
  namespace: shop
  ownerReferences:
  - apiVersion: logspine.dev/v1alpha1
    controller: true
    kind: Cluster
    name: events
    uid: u-1
spec:
  ports:
  - name: external
    nodePort: 30092
    port: 9094
    protocol: TCP
    targetPort: 9094
  publishNotReadyAddresses: true
  selector:
    logspine.dev/cluster: events
    statefulset.kubernetes.io/pod-name: events-main-0
  type: NodePort
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  labels:
    app.kubernetes.io/instance: events
    app.kubernetes.io/managed-by: logspine-operator
    app.kubernetes.io/name: logspine
    logspine.dev/cluster: events
  name: events-main
  namespace: shop
  ownerReferences:
  - apiVersion: logspine.dev/v1alpha1
    controller: true
    kind: Cluster
    name: events
    uid: u-1
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      logspine.dev/cluster: events
  unhealthyPodEvictionPolicy: AlwaysAllow
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  labels:
    app.kubernetes.io/instance: events
    app.kubernetes.io/managed-by: logspine-operator
    app.kubernetes.io/name: logspine
    logspine.dev/cluster: events
  name: events-main
  namespace: shop
  ownerReferences:
  - apiVersion: logspine.dev/v1alpha1
    controller: true
    kind: Cluster
    name: events
    uid: u-1
spec:
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  podManagementPolicy: Parallel
  replicas: 1
  selector:
    matchLabels:
      logspine.dev/cluster: events
      logspine.dev/pool: main
  serviceName: events-headless
  template:
    metadata:
      annotations:
        logspine.dev/config-file: 0c7e8c40a39e0e4b
        logspine.dev/config-inputs: f86992d91d798837
        logspine.dev/pod-inputs: 88afbce1744da468
        note: x
      labels:
        app.kubernetes.io/component: broker
        app.kubernetes.io/instance: events
        app.kubernetes.io/managed-by: logspine-operator
        app.kubernetes.io/name: logspine
        logspine.dev/cluster: events
        logspine.dev/pool: main
        team: shop
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - labelSelector:
              matchLabels:
                noisy: "yes"
            topologyKey: kubernetes.io/hostname
      automountServiceAccountToken: false
      containers:
      - args:
        - broker
        - --config
        - /etc/logspine/server.properties
        - --log-format
        - json
        - --override
        - >-
          advertised.listeners=INTERNAL://$(POD_NAME).events-headless.$(POD_NAMESPACE).svc:9092,EXTERNAL://$(HOST_IP):30092
        env:
        - name: POD_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: POD_NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        - name: HOST_IP
          valueFrom:
            fieldRef:
              fieldPath: status.hostIP
        image: registry.example/logspine:1.2.3
        livenessProbe:
          failureThreshold: 18
          httpGet:
            path: /livez
            port: 9644
          periodSeconds: 10
          timeoutSeconds: 5
        name: broker
        ports:
        - containerPort: 9092
          name: internal
          protocol: TCP
        - containerPort: 9094
          name: external
          protocol: TCP
        - containerPort: 9644
          name: admin
          protocol: TCP
        readinessProbe:
          failureThreshold: 2
          httpGet:
            path: /readyz
            port: 9644
          periodSeconds: 2
          timeoutSeconds: 5
        resources:
          limits:
            memory: 4Gi
          requests:
            cpu: "2"
            memory: 4Gi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 600
          httpGet:
            path: /livez
            port: 9644
          periodSeconds: 1
          timeoutSeconds: 5
        volumeMounts:
        - mountPath: /data
          name: data
        - mountPath: /etc/logspine
          name: config
          readOnly: true
      enableServiceLinks: false
      imagePullSecrets:
      - name: registry
      nodeSelector:
        disk: nvme
      priorityClassName: data
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: events-broker
      terminationGracePeriodSeconds: 90
      tolerations:
      - effect: NoSchedule
        key: dedicated
        operator: Equal
        value: logspine
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            logspine.dev/cluster: events
            logspine.dev/pool: main
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: DoNotSchedule
      volumes:
      - configMap:
          name: events-config
        name: config
  updateStrategy:
    type: OnDelete
  volumeClaimTemplates:
  - apiVersion: v1
    kind: PersistentVolumeClaim
    metadata:
      annotations:
        logspine.dev/cluster-id: 5L6g3nShT-eMCtK--X86sw
      labels:
        app.kubernetes.io/component: broker
        app.kubernetes.io/instance: events
        app.kubernetes.io/managed-by: logspine-operator
        app.kubernetes.io/name: logspine
        logspine.dev/cluster: events
        logspine.dev/pool: main
      name: data
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: 100Gi
      storageClassName: fast
