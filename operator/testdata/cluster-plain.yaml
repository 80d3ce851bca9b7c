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
    listeners=INTERNAL://0.0.0.0:9092
    listener.security.protocol.map=INTERNAL:PLAINTEXT
    inter.broker.listener.name=INTERNAL
    admin.listeners=http://0.0.0.0:9644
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
        logspine.dev/config-file: e7c7129e89aa607d
        logspine.dev/config-inputs: 7f0f5ae700f0fe61
        logspine.dev/pod-inputs: 232cbfe4c7d258d4
      labels:
        app.kubernetes.io/component: broker
        app.kubernetes.io/instance: events
        app.kubernetes.io/managed-by: logspine-operator
        app.kubernetes.io/name: logspine
        logspine.dev/cluster: events
        logspine.dev/pool: main
    spec:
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
          advertised.listeners=INTERNAL://$(POD_NAME).events-headless.$(POD_NAMESPACE).svc:9092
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
        image: logspine:0.1.0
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
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: events-broker
      terminationGracePeriodSeconds: 60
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
          storage: 10Gi
