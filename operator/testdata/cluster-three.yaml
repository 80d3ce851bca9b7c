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
  events-edge-0.properties: |
    # Written by the Logspine operator; changes are overwritten.
    process.roles=broker,controller
    node.id=100
    cluster.id=5L6g3nShT-eMCtK--X86sw
    log.dirs=/data/log
    listeners=INTERNAL://0.0.0.0:9092,EXTERNAL://0.0.0.0:9094,CONTROLLER://0.0.0.0:9645
    listener.security.protocol.map=INTERNAL:PLAINTEXT,EXTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT
    inter.broker.listener.name=INTERNAL
    admin.listeners=http://0.0.0.0:9644
    advertised.listeners=INTERNAL://events-edge-0.events-headless.shop.svc:9092,EXTERNAL://${env:HOST_IP}:31002,CONTROLLER://events-edge-0.events-headless.shop.svc:9645
    controller.listener.names=CONTROLLER
    controller.quorum.bootstrap.servers=events-main-0.events-headless.shop.svc:9645,events-main-1.events-headless.shop.svc:9645,events-edge-0.events-headless.shop.svc:9645
    broker.rack=${env:ZONE}
    config.providers=env
    config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
    default.replication.factor=3
    offsets.topic.replication.factor=3
    transaction.state.log.replication.factor=3
    transaction.state.log.min.isr=2
    min.insync.replicas=1
  events-main-0.properties: |
    # Written by the Logspine operator; changes are overwritten.
    process.roles=broker,controller
    node.id=0
    cluster.id=5L6g3nShT-eMCtK--X86sw
    log.dirs=/data/log
    listeners=INTERNAL://0.0.0.0:9092,EXTERNAL://0.0.0.0:9094,CONTROLLER://0.0.0.0:9645
    listener.security.protocol.map=INTERNAL:PLAINTEXT,EXTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT
    inter.broker.listener.name=INTERNAL
    admin.listeners=http://0.0.0.0:9644
    advertised.listeners=INTERNAL://events-main-0.events-headless.shop.svc:9092,EXTERNAL://${env:HOST_IP}:31000,CONTROLLER://events-main-0.events-headless.shop.svc:9645
    controller.listener.names=CONTROLLER
    controller.quorum.bootstrap.servers=events-main-0.events-headless.shop.svc:9645,events-main-1.events-headless.shop.svc:9645,events-edge-0.events-headless.shop.svc:9645
    broker.rack=${env:ZONE}
    config.providers=env
    config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
    default.replication.factor=3
    offsets.topic.replication.factor=3
    transaction.state.log.replication.factor=3
    transaction.state.log.min.isr=2
    min.insync.replicas=1
  events-main-1.properties: |
    # Written by the Logspine operator; changes are overwritten.
    process.roles=broker,controller
    node.id=1
    cluster.id=5L6g3nShT-eMCtK--X86sw
    log.dirs=/data/log
    listeners=INTERNAL://0.0.0.0:9092,EXTERNAL://0.0.0.0:9094,CONTROLLER://0.0.0.0:9645
    listener.security.protocol.map=INTERNAL:PLAINTEXT,EXTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT
    inter.broker.listener.name=INTERNAL
    admin.listeners=http://0.0.0.0:9644
    advertised.listeners=INTERNAL://events-main-1.events-headless.shop.svc:9092,EXTERNAL://${env:HOST_IP}:31001,CONTROLLER://events-main-1.events-headless.shop.svc:9645
    controller.listener.names=CONTROLLER
    controller.quorum.bootstrap.servers=events-main-0.events-headless.shop.svc:9645,events-main-1.events-headless.shop.svc:9645,events-edge-0.events-headless.shop.svc:9645
    broker.rack=${env:ZONE}
    config.providers=env
    config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
    default.replication.factor=3
    offsets.topic.replication.factor=3
    transaction.state.log.replication.factor=3
    transaction.state.log.min.isr=2
    min.insync.replicas=1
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
    port: 9094
    protocol: TCP
    targetPort: 9094
  publishNotReadyAddresses: true
  selector:
    logspine.dev/cluster: events
    statefulset.kubernetes.io/pod-name: events-main-0
  type: NodePort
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
  name: events-main-1-external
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
    port: 9094
    protocol: TCP
    targetPort: 9094
  publishNotReadyAddresses: true
  selector:
    logspine.dev/cluster: events
    statefulset.kubernetes.io/pod-name: events-main-1
  type: NodePort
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
  name: events-edge-0-external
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
    port: 9094
    protocol: TCP
    targetPort: 9094
  publishNotReadyAddresses: true
  selector:
    logspine.dev/cluster: events
    statefulset.kubernetes.io/pod-name: events-edge-0
  type: NodePort
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    app.kubernetes.io/instance: events
    app.kubernetes.io/managed-by: logspine-operator
    app.kubernetes.io/name: logspine
    logspine.dev/cluster: events
  name: events-brokers
  namespace: shop
  ownerReferences:
  - apiVersion: logspine.dev/v1alpha1
    controller: true
    kind: Cluster
    name: events
    uid: u-1
spec:
  ingress:
  - from:
    - podSelector:
        matchLabels:
          logspine.dev/cluster: events
  - ports:
    - port: 9092
      protocol: TCP
    - port: 9094
      protocol: TCP
    - port: 9644
      protocol: TCP
  podSelector:
    matchLabels:
      logspine.dev/cluster: events
  policyTypes:
  - Ingress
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
  replicas: 2
  selector:
    matchLabels:
      logspine.dev/cluster: events
      logspine.dev/pool: main
  serviceName: events-headless
  template:
    metadata:
      annotations:
        logspine.dev/config-file: e944ac9dc47c7139,efcfd63134757f19
        logspine.dev/config-inputs: 88691036c6d578f1,76246986c56f94b9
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
        - /etc/logspine/$(POD_NAME).properties
        - --log-format
        - json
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
        - name: ZONE
          valueFrom:
            fieldRef:
              fieldPath: metadata.labels['topology.kubernetes.io/zone']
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
        - containerPort: 9094
          name: external
          protocol: TCP
        - containerPort: 9644
          name: admin
          protocol: TCP
        - containerPort: 9645
          name: controller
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
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            logspine.dev/cluster: events
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      - labelSelector:
          matchLabels:
            logspine.dev/cluster: events
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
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
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  labels:
    app.kubernetes.io/instance: events
    app.kubernetes.io/managed-by: logspine-operator
    app.kubernetes.io/name: logspine
    logspine.dev/cluster: events
  name: events-edge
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
      logspine.dev/pool: edge
  serviceName: events-headless
  template:
    metadata:
      annotations:
        logspine.dev/config-file: be1a3a59b122b45f
        logspine.dev/config-inputs: 4106de6660311a52
        logspine.dev/pod-inputs: 1e6c4fe7707e59b5
      labels:
        app.kubernetes.io/component: broker
        app.kubernetes.io/instance: events
        app.kubernetes.io/managed-by: logspine-operator
        app.kubernetes.io/name: logspine
        logspine.dev/cluster: events
        logspine.dev/pool: edge
    spec:
      automountServiceAccountToken: false
      containers:
      - args:
        - broker
        - --config
        - /etc/logspine/$(POD_NAME).properties
        - --log-format
        - json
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
        - name: ZONE
          valueFrom:
            fieldRef:
              fieldPath: metadata.labels['topology.kubernetes.io/zone']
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
        - containerPort: 9094
          name: external
          protocol: TCP
        - containerPort: 9644
          name: admin
          protocol: TCP
        - containerPort: 9645
          name: controller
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
      nodeSelector:
        topology.kubernetes.io/zone: z3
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
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            logspine.dev/cluster: events
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      - labelSelector:
          matchLabels:
            logspine.dev/cluster: events
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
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
        logspine.dev/pool: edge
      name: data
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: 20Gi
