# Written by test_upgrade.py with GG_REGENERATE=1.
all:
  Service/train-gossip-coordinator:
    clusterIP: null
  Service/train-gossip-coordinator-headless:
    clusterIP: None
  Service/train-gossip-worker:
    clusterIP: None
  StatefulSet/train-gossip-coordinator:
    podManagementPolicy: null
    selector:
      matchLabels:
        app.kubernetes.io/component: coordinator
        app.kubernetes.io/instance: train
        app.kubernetes.io/name: gossip
    serviceName: train-gossip-coordinator-headless
    volumeClaimTemplates:
    - metadata:
        annotations:
          example.com/backup: daily
        name: store
      spec:
        accessModes:
        - ReadWriteOnce
        resources:
          requests:
            storage: 100Gi
        storageClassName: fast
  StatefulSet/train-gossip-worker:
    podManagementPolicy: Parallel
    selector:
      matchLabels:
        app.kubernetes.io/component: worker
        app.kubernetes.io/instance: train
        app.kubernetes.io/name: gossip
    serviceName: train-gossip-worker
    volumeClaimTemplates:
    - metadata:
        name: work
      spec:
        accessModes:
        - ReadWriteOnce
        resources:
          requests:
            storage: 100Gi
        storageClassName: fast
cpu:
  Service/train-gossipgrad-coordinator:
    clusterIP: null
  Service/train-gossipgrad-coordinator-headless:
    clusterIP: None
  Service/train-gossipgrad-worker:
    clusterIP: None
  StatefulSet/train-gossipgrad-coordinator:
    podManagementPolicy: null
    selector:
      matchLabels:
        app.kubernetes.io/component: coordinator
        app.kubernetes.io/instance: train
        app.kubernetes.io/name: gossipgrad
    serviceName: train-gossipgrad-coordinator-headless
    volumeClaimTemplates:
    - metadata:
        name: store
      spec:
        accessModes:
        - ReadWriteOnce
        resources:
          requests:
            storage: 100Gi
  StatefulSet/train-gossipgrad-worker:
    podManagementPolicy: Parallel
    selector:
      matchLabels:
        app.kubernetes.io/component: worker
        app.kubernetes.io/instance: train
        app.kubernetes.io/name: gossipgrad
    serviceName: train-gossipgrad-worker
    volumeClaimTemplates: null
minimal:
  Service/train-gossipgrad-coordinator:
    clusterIP: null
  Service/train-gossipgrad-coordinator-headless:
    clusterIP: None
  Service/train-gossipgrad-worker:
    clusterIP: None
  StatefulSet/train-gossipgrad-coordinator:
    podManagementPolicy: null
    selector:
      matchLabels:
        app.kubernetes.io/component: coordinator
        app.kubernetes.io/instance: train
        app.kubernetes.io/name: gossipgrad
    serviceName: train-gossipgrad-coordinator-headless
    volumeClaimTemplates: null
  StatefulSet/train-gossipgrad-worker:
    podManagementPolicy: Parallel
    selector:
      matchLabels:
        app.kubernetes.io/component: worker
        app.kubernetes.io/instance: train
        app.kubernetes.io/name: gossipgrad
    serviceName: train-gossipgrad-worker
    volumeClaimTemplates: null
