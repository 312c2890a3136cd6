# As much as fits together.
# Pod Security: privileged
nameOverride: gossip
commonLabels: {team: vision}
commonAnnotations: {example.com/owner: vision}
global: {imageRegistry: mirror.example.com}
imagePullSecrets: [{name: registry-login}]
tls:
  enabled: true
  certManager: {enabled: true}
coordinator:
  podDisruptionBudget: {enabled: true}
  service: {type: LoadBalancer}
  persistence: {storageClass: fast, annotations: {example.com/backup: daily}}
  filesBucket: s3://checkpoints/vision
  backup: {existingClaim: backups}
  extraArgs: [--lease-seconds=10]
worker:
  replicas: null
  gpu: {enabled: true}
  rdma:
    mode: shared
    resourceName: rdma/rdma_shared_device_a
    networks: [rdma-net]
    gidIndex: 0
    pkey: 0x8001
    trafficClass: 106
    serviceLevel: 3
    ackTimeout: 20
  topology: {rack: a7}
  persistence: {enabled: true, storageClass: fast}
  data: {existingClaim: datasets, urls: ["https://data.example.com/shards/"]}
  checkpoints: {existingClaim: checkpoints}
  extraEnv: {OMP_WAIT_POLICY: passive, NODE_NAME: {valueFrom: {fieldRef: {fieldPath: status.hostIP}}}}
  tolerations: [{key: spot, operator: Exists}]
networkPolicy: {enabled: true}
monitoring:
  labels: {release: monitoring}
  namespace: monitoring
  scrape: {enabled: true}
  prometheusRule: {enabled: true}
  dashboards: {enabled: true}
