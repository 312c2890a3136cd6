# Made by scripts/sync-chart of what the chart renders; change that instead.
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: gossipgrad-worker
  labels:
    app.kubernetes.io/component: worker
    app.kubernetes.io/instance: gossipgrad
    app.kubernetes.io/name: gossipgrad
    app.kubernetes.io/part-of: gossipgrad
    app.kubernetes.io/version: 0.7.0
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: gossipgrad
      app.kubernetes.io/instance: gossipgrad
      app.kubernetes.io/component: worker
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: gossipgrad-coordinator
  labels:
    app.kubernetes.io/component: coordinator
    app.kubernetes.io/instance: gossipgrad
    app.kubernetes.io/name: gossipgrad
    app.kubernetes.io/part-of: gossipgrad
    app.kubernetes.io/version: 0.7.0
automountServiceAccountToken: false
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: gossipgrad-worker
  labels:
    app.kubernetes.io/component: worker
    app.kubernetes.io/instance: gossipgrad
    app.kubernetes.io/name: gossipgrad
    app.kubernetes.io/part-of: gossipgrad
    app.kubernetes.io/version: 0.7.0
automountServiceAccountToken: false
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: gossipgrad-gg-runs
  labels:
    app.kubernetes.io/component: run
    app.kubernetes.io/instance: gossipgrad
    app.kubernetes.io/name: gossipgrad
    app.kubernetes.io/part-of: gossipgrad
    app.kubernetes.io/version: 0.7.0
data:
  coordinator: gossipgrad-coordinator:7070
  tls: 'true'
  submitSecret: gossipgrad-submit-tls
  workerSecret: gossipgrad-worker-tls
---
apiVersion: v1
kind: Service
metadata:
  name: gossipgrad-coordinator-headless
  labels:
    app.kubernetes.io/component: coordinator
    app.kubernetes.io/instance: gossipgrad
    app.kubernetes.io/name: gossipgrad
    app.kubernetes.io/part-of: gossipgrad
    app.kubernetes.io/version: 0.7.0
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: gossipgrad
    app.kubernetes.io/instance: gossipgrad
    app.kubernetes.io/component: coordinator
  ports:
  - name: grpc
    port: 7070
    targetPort: grpc
---
apiVersion: v1
kind: Service
metadata:
  name: gossipgrad-coordinator
  labels:
    app.kubernetes.io/component: coordinator
    app.kubernetes.io/instance: gossipgrad
    app.kubernetes.io/name: gossipgrad
    app.kubernetes.io/part-of: gossipgrad
    app.kubernetes.io/version: 0.7.0
spec:
  type: ClusterIP
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: gossipgrad
    app.kubernetes.io/instance: gossipgrad
    app.kubernetes.io/component: coordinator
  ports:
  - name: grpc
    port: 7070
    targetPort: grpc
  - name: http
    port: 7071
    targetPort: http
---
apiVersion: v1
kind: Service
metadata:
  name: gossipgrad-worker
  labels:
    app.kubernetes.io/component: worker
    app.kubernetes.io/instance: gossipgrad
    app.kubernetes.io/name: gossipgrad
    app.kubernetes.io/part-of: gossipgrad
    app.kubernetes.io/version: 0.7.0
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: gossipgrad
    app.kubernetes.io/instance: gossipgrad
    app.kubernetes.io/component: worker
  ports:
  - name: transport
    port: 7080
    targetPort: transport
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: gossipgrad-coordinator
  labels:
    app.kubernetes.io/component: coordinator
    app.kubernetes.io/instance: gossipgrad
    app.kubernetes.io/name: gossipgrad
    app.kubernetes.io/part-of: gossipgrad
    app.kubernetes.io/version: 0.7.0
spec:
  replicas: 1
  serviceName: gossipgrad-coordinator-headless
  selector:
    matchLabels:
      app.kubernetes.io/name: gossipgrad
      app.kubernetes.io/instance: gossipgrad
      app.kubernetes.io/component: coordinator
  template:
    metadata:
      labels:
        app.kubernetes.io/component: coordinator
        app.kubernetes.io/instance: gossipgrad
        app.kubernetes.io/name: gossipgrad
      annotations:
        kubectl.kubernetes.io/default-container: coordinator
    spec:
      serviceAccountName: gossipgrad-coordinator
      automountServiceAccountToken: false
      enableServiceLinks: false
      restartPolicy: Always
      terminationGracePeriodSeconds: 30
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: coordinator
        image: localhost/gossipgrad/gossipgrad:0.7.0
        imagePullPolicy: IfNotPresent
        command:
        - gg-coordinator
        args:
        - --listen=0.0.0.0:7070
        - --http-listen=0.0.0.0:7071
        - --store=/var/lib/gossipgrad/store.db
        - --log-format=json
        - --log-level=info
        - --tls=/etc/gossipgrad/tls
        ports:
        - name: grpc
          containerPort: 7070
        - name: http
          containerPort: 7071
        livenessProbe:
          httpGet:
            path: /livez
            port: http
          failureThreshold: 3
          periodSeconds: 10
          timeoutSeconds: 5
        readinessProbe:
          httpGet:
            path: /readyz
            port: http
          failureThreshold: 2
          periodSeconds: 5
          timeoutSeconds: 5
        startupProbe:
          httpGet:
            path: /livez
            port: http
          failureThreshold: 60
          periodSeconds: 2
        resources:
          limits:
            memory: 512Mi
          requests:
            cpu: 100m
            memory: 128Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        volumeMounts:
        - name: tmp
          mountPath: /tmp
        - name: store
          mountPath: /var/lib/gossipgrad
        - name: tls
          mountPath: /etc/gossipgrad/tls
          readOnly: true
      volumes:
      - name: tmp
        emptyDir: {}
      - name: tls
        secret:
          secretName: gossipgrad-coordinator-tls
          defaultMode: 288
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  volumeClaimTemplates:
  - metadata:
      name: store
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: 100Gi
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: gossipgrad-worker
  labels:
    app.kubernetes.io/component: worker
    app.kubernetes.io/instance: gossipgrad
    app.kubernetes.io/name: gossipgrad
    app.kubernetes.io/part-of: gossipgrad
    app.kubernetes.io/version: 0.7.0
spec:
  replicas: 2
  serviceName: gossipgrad-worker
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  selector:
    matchLabels:
      app.kubernetes.io/name: gossipgrad
      app.kubernetes.io/instance: gossipgrad
      app.kubernetes.io/component: worker
  template:
    metadata:
      labels:
        app.kubernetes.io/component: worker
        app.kubernetes.io/instance: gossipgrad
        app.kubernetes.io/name: gossipgrad
      annotations:
        kubectl.kubernetes.io/default-container: worker
    spec:
      serviceAccountName: gossipgrad-worker
      automountServiceAccountToken: false
      enableServiceLinks: false
      restartPolicy: Always
      terminationGracePeriodSeconds: 35
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: worker
        image: localhost/gossipgrad/gossipgrad:0.7.0
        imagePullPolicy: IfNotPresent
        command:
        - gg-worker
        args:
        - --coordinator=gossipgrad-coordinator:7070
        - --worker-id=$(POD_NAME)
        - --listen=0.0.0.0:7080
        - --advertise-host=$(POD_IP)
        - --http-listen=0.0.0.0:7081
        - --device=auto
        - --threads=0
        - --pin=auto
        - --rdma=off
        - --cache-dir=/tmp/gossipgrad
        - --job-files=/var/lib/gossipgrad
        - --topology=host=$(NODE_NAME)
        - --coordinator-timeout-seconds=600
        - --grace-seconds=25
        - --log-format=json
        - --log-level=info
        - --tls=/etc/gossipgrad/tls
        env:
        - name: GOSSIPGRAD_EPHEMERAL
          value: '1'
        - name: NODE_NAME
          valueFrom:
            fieldRef:
              fieldPath: spec.nodeName
        - name: POD_IP
          valueFrom:
            fieldRef:
              fieldPath: status.podIP
        - name: POD_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        ports:
        - name: http
          containerPort: 7081
        - name: transport
          containerPort: 7080
        livenessProbe:
          httpGet:
            path: /livez
            port: http
          failureThreshold: 3
          periodSeconds: 10
          timeoutSeconds: 5
        readinessProbe:
          httpGet:
            path: /readyz
            port: http
          failureThreshold: 2
          periodSeconds: 5
          timeoutSeconds: 5
        startupProbe:
          httpGet:
            path: /livez
            port: http
          failureThreshold: 60
          periodSeconds: 2
        resources:
          limits:
            cpu: '1'
            memory: 2Gi
          requests:
            cpu: '1'
            memory: 2Gi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        volumeMounts:
        - name: tmp
          mountPath: /tmp
        - name: work
          mountPath: /var/lib/gossipgrad
        - name: tls
          mountPath: /etc/gossipgrad/tls
          readOnly: true
      volumes:
      - name: tmp
        emptyDir: {}
      - name: work
        emptyDir: {}
      - name: tls
        secret:
          secretName: gossipgrad-worker-tls
          defaultMode: 288
