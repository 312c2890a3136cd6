# Chart values. A "# --" line describes the key below it; a "# @schema" line adds constraints to its type.
# scripts/sync-chart generates values.schema.json and the table in README.md from this file.
# "added: true" marks a value that an earlier release lacks. `helm upgrade --reuse-values` omits it, so the schema does
# not require it, and the templates must supply its default.

# -- Replaces the chart name in object names
# @schema {$ref: shortName}
nameOverride: ""
# -- Replaces the release and chart name in object names
# @schema {$ref: shortName}
fullnameOverride: ""
# -- Labels of all objects and Pods
# @schema {$ref: labels}
commonLabels: {}
# -- Annotations of all objects
# @schema {$ref: strings}
commonAnnotations: {}
# -- Listen on IPv6. Set it where Pods have only IPv6 addresses, or have that family first
# @schema {added: true}
ipv6: false
# -- Extra objects, as maps or strings; rendered as templates
# @schema {$ref: objects}
extraObjects: []
# -- Values shared with a parent chart
# @schema {additionalProperties: true}
global:
  # -- Overrides `image.registry`, for mirrors
  # @schema {$ref: registry}
  imageRegistry: ""

image:
  # -- Registry that you pushed the image to; empty = the nodes' default. Docker Hub's gossipgrad/ is not this project's, so the chart uses localhost/gossipgrad/ instead
  # @schema {$ref: registry}
  registry: docker.io
  # -- Image with gg-coordinator, gg-worker and ggctl
  # @schema {pattern: '^[a-z0-9]+([._/-][a-z0-9]+)*$'}
  repository: gossipgrad/gossipgrad
  # -- Image tag; empty = the chart's appVersion. GPU workers append "-cuda"
  # @schema {pattern: '^([A-Za-z0-9_][A-Za-z0-9_.-]{0,120})?$'}
  tag: ""
  # -- Image digest, sha256:...; overrides the tag
  # @schema {$ref: digest}
  digest: ""
  # -- Image digest for GPU workers
  # @schema {$ref: digest}
  cudaDigest: ""
  # -- Image pull policy
  # @schema {enum: [Always, IfNotPresent, Never]}
  pullPolicy: IfNotPresent
# -- Image pull Secrets: [{name: ...}]
# @schema {$ref: secretNames}
imagePullSecrets: []

log:
  # -- Log format
  # @schema {enum: [json, text]}
  format: json
  # -- Minimum log level
  # @schema {enum: [debug, info, warning, error]}
  level: info

# Mutual TLS: connections are encrypted and both ends present a certificate (see docs/security.md).
tls:
  # -- Secure all connections; null = yes, unless the release already runs without TLS. The chart makes the certificates, unless `certManager` or `secrets` is set; `helm template` needs one of these, or false
  # @schema {type: [boolean, "null"], examples: [true, false]}
  enabled: null
  certManager:
    # -- Let cert-manager issue the certificates
    enabled: false
    issuerRef:
      # -- Issuer of a CA dedicated to this cluster; empty = the chart creates one
      # @schema {$ref: optionalName}
      name: ""
      # -- Issuer kind
      # @schema {enum: [Issuer, ClusterIssuer]}
      kind: Issuer
      # -- Issuer API group
      # @schema {pattern: '^[a-z0-9.-]+$'}
      group: cert-manager.io
    # -- Certificate lifetime
    # @schema {$ref: hours}
    duration: 2160h
    # -- How long before expiry to renew
    # @schema {$ref: hours}
    renewBefore: 720h
  # Secrets with tls.crt, tls.key and ca.crt, as `ggctl certs issue` writes them; ignored with certManager.
  secrets:
    # -- Coordinator certificate
    # @schema {$ref: optionalName}
    coordinator: ""
    # -- Worker certificate
    # @schema {$ref: optionalName}
    worker: ""
    # -- Certificate of the role submit, with which runs submit their jobs
    # @schema {$ref: optionalName}
    submit: ""
    # -- User certificate for `helm test`; `coordinator.backup` needs an admin's
    # @schema {$ref: optionalName}
    client: ""

coordinator:
  ports:
    # -- Port for ggctl and workers
    # @schema {$ref: port}
    grpc: 7070
    # -- Plain HTTP port of /livez, /readyz and /metrics. Without TLS, it also shows all jobs and their output to whoever reaches it. With TLS, other Pods get /metrics only with `monitoring.scrape.enabled`
    # @schema {$ref: port}
    http: 7071
  service:
    # -- Service type; LoadBalancer and NodePort expose only port `grpc` outside the cluster
    # @schema {enum: [ClusterIP, NodePort, LoadBalancer]}
    type: ClusterIP
    # -- Annotations of the service
    # @schema {$ref: strings}
    annotations: {}
  # The job store.
  persistence:
    # -- Keep jobs across restarts
    enabled: true
    # -- Volume size; it holds each job's log, uploads, checkpoints and model. Empty = 100Gi, or the size that the release already has
    # @schema {$ref: optionalQuantity}
    size: ""
    # -- Storage class; empty = cluster default, "-" = none
    # @schema {pattern: '^(-|[a-z0-9]([-a-z0-9.]*[a-z0-9])?)?$'}
    storageClass: ""
    # -- Access modes
    # @schema {$ref: accessModes}
    accessModes: [ReadWriteOnce]
    # -- Existing claim to use instead
    # @schema {$ref: optionalName}
    existingClaim: ""
    # -- Annotations of the claim
    # @schema {$ref: strings}
    annotations: {}
  # -- s3://BUCKET[/PREFIX] for scripts, checkpoints and models; empty = the volume. docs/bucket.md has recipes for EKS, GKE and plain keys
  # @schema {pattern: '^(s3://[A-Za-z0-9._-]+(/.*)?)?$', examples: ['s3://checkpoints/team']}
  filesBucket: ""
  backup:
    # -- Claim for a CronJob's backups of the store, one new file per run; empty = no backups
    # @schema {$ref: optionalName}
    existingClaim: ""
    # -- Cron schedule
    # @schema {$ref: schedule}
    schedule: "0 3 * * *"
    # -- Add all stored scripts, models, checkpoints and logs to each backup. Nothing deletes old backups
    # @schema {added: true}
    withFiles: false
  podDisruptionBudget:
    # -- Block draining of the coordinator's node until the budget is deleted. Training survives its loss
    enabled: false
  # -- CPU and memory
  # @schema {$ref: resources}
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 512Mi}
  # -- Extra gg-coordinator flags
  # @schema {$ref: flags}
  extraArgs: []
  # -- Environment: NAME to a string or {valueFrom: ...}
  # @schema {$ref: env}
  extraEnv: {}
  # -- Environment from ConfigMaps and Secrets
  # @schema {$ref: envFrom}
  extraEnvFrom: []
  # -- Extra Pod volumes
  # @schema {$ref: volumes}
  extraVolumes: []
  # -- Extra volume mounts
  # @schema {$ref: mounts}
  extraVolumeMounts: []
  # -- Init containers
  # @schema {$ref: containers}
  initContainers: []
  # -- Sidecar containers
  # @schema {$ref: containers}
  sidecars: []
  # -- Labels of the Pod
  # @schema {$ref: labels}
  podLabels: {}
  # -- Annotations of the Pod
  # @schema {$ref: strings}
  podAnnotations: {}
  # -- Labels of the StatefulSet
  # @schema {$ref: labels}
  labels: {}
  # -- Annotations of the StatefulSet
  # @schema {$ref: strings}
  annotations: {}
  serviceAccount:
    # -- Create a service account; the daemons need no API access and get no token
    create: true
    # -- Service account name
    # @schema {$ref: optionalName}
    name: ""
    # -- Service account annotations
    # @schema {$ref: strings}
    annotations: {}
  # -- Merged into the Pod's security context
  # @schema {$ref: podSecurity}
  podSecurityContext: {}
  # -- Merged into the container's security context
  # @schema {$ref: security}
  securityContext: {}
  # -- Merged into the startup probe
  # @schema {$ref: probe}
  startupProbe: {}
  # -- Merged into the liveness probe
  # @schema {$ref: probe}
  livenessProbe: {}
  # -- Merged into the readiness probe
  # @schema {$ref: probe}
  readinessProbe: {}
  # -- Container lifecycle hooks
  # @schema {$ref: lifecycle}
  lifecycle: {}
  # -- Seconds from SIGTERM to SIGKILL
  # @schema {minimum: 1}
  terminationGracePeriodSeconds: 30
  # -- Priority class
  # @schema {$ref: optionalName}
  priorityClassName: ""
  # -- Scheduler
  # @schema {$ref: optionalName}
  schedulerName: ""
  # -- Runtime class
  # @schema {$ref: optionalName}
  runtimeClassName: ""
  # -- Node selector; also for backup and test Pods
  # @schema {$ref: labels}
  nodeSelector: {}
  # -- Tolerations; also for backup and test Pods
  # @schema {$ref: tolerations}
  tolerations: []
  # -- Affinity
  # @schema {$ref: affinity}
  affinity: {}
  # -- Topology spread constraints
  # @schema {$ref: spread}
  topologySpreadConstraints: []
  # -- Extra /etc/hosts entries
  # @schema {$ref: hostAliases}
  hostAliases: []
  # -- DNS settings
  # @schema {$ref: dnsConfig}
  dnsConfig: {}

worker:
  # -- Workload kind: statefulset serves jobs indefinitely; job and jobset exit after `job.jobs` training jobs
  # @schema {enum: [statefulset, job, jobset]}
  controller: statefulset
  # -- Number of workers; null = scaled externally (statefulset only)
  # @schema {type: [integer, "null"], minimum: 0, maximum: 100000}
  replicas: 2
  ports:
    # -- Port for other workers
    # @schema {$ref: port}
    transport: 7080
    # -- Port of /metrics, /livez and /readyz
    # @schema {$ref: port}
    http: 7081
  # -- Your own image for the workers, as a full reference; it needs gg-worker on its PATH. Empty = `image`
  # @schema {pattern: '^([a-z0-9][A-Za-z0-9_./:@-]*)?$'}
  image: ""
  # -- Run script jobs. Every submitter can then run code in the Pods, and read the workers' TLS key on nodes without Landlock (Linux 5.19)
  # @schema {added: true}
  allowScripts: false
  # -- Size of /dev/shm, through which DataLoader workers pass batches; what is used counts as memory (with `allowScripts` only)
  # @schema {$ref: quantity, added: true}
  shmSize: 1Gi
  # -- Compute device; with `gpu.enabled`, auto requires a GPU, unless `allowScripts` leaves it to the scripts
  # @schema {enum: [auto, reference, onednn, cuda]}
  device: auto
  # -- Compute threads; 0 = as many as `resources.limits.cpu` allows
  # @schema {minimum: 0, maximum: 4096}
  threads: 0
  # -- CPU pinning: all (for one worker per node), a list such as 0-15, auto or off
  # @schema {pattern: '^(auto|all|off|[0-9]+(-[0-9]+)?(,[0-9]+(-[0-9]+)?)*)$'}
  pin: auto
  # -- Worker location for the hierarchical schedule: {rack: a7}. `host` is the node name
  # @schema {$ref: topology}
  topology: {}
  # -- Location from Pod labels, which must exist: {zone: topology.kubernetes.io/zone} (Kubernetes 1.35 copies this one from the node)
  # @schema {$ref: topologyLabels}
  topologyFromPodLabels: {}
  # -- Seconds an idle worker waits for the coordinator before it restarts
  # @schema {minimum: 1, maximum: 1000000}
  coordinatorTimeoutSeconds: 600
  # -- Seconds to hand over or save the model after SIGTERM; less than `terminationGracePeriodSeconds`
  # @schema {minimum: 1, maximum: 1000000}
  graceSeconds: 25
  # -- Update strategy; OnDelete does not interrupt training (statefulset only)
  # @schema {enum: [RollingUpdate, OnDelete]}
  updateStrategy: RollingUpdate
  # Jobs may only use paths under /var/lib/gossipgrad, such as `data` and `checkpoints`.
  data:
    # -- Dataset claim, mounted on all workers at /var/lib/gossipgrad/data
    # @schema {$ref: optionalName}
    existingClaim: ""
    # -- URL prefixes that jobs may fetch WebDataset shards from; empty = none
    # @schema {$ref: urls}
    urls: []
  checkpoints:
    # -- ReadWriteMany claim for checkpoints and trained models, mounted at /var/lib/gossipgrad/checkpoints
    # @schema {$ref: optionalName}
    existingClaim: ""
  # /var/lib/gossipgrad itself.
  persistence:
    # -- Give each worker a persistent volume (statefulset only) instead of an emptyDir
    enabled: false
    # -- Size of the volume or emptyDir, which holds checkpoints. Empty = no limit for an emptyDir; for a volume 100Gi, or the size that the release already has
    # @schema {$ref: optionalQuantity}
    size: ""
    # -- Storage class; empty = cluster default, "-" = none
    # @schema {pattern: '^(-|[a-z0-9]([-a-z0-9.]*[a-z0-9])?)?$'}
    storageClass: ""
    # -- Access modes
    # @schema {$ref: accessModes}
    accessModes: [ReadWriteOnce]
    # -- Annotations of the claims
    # @schema {$ref: strings}
    annotations: {}
  gpu:
    # -- Workers compute on NVIDIA GPUs
    enabled: false
    # -- GPUs per worker; it uses one, or `script.processes` of the job. 0 = allocated by `resourceClaims`
    # @schema {minimum: 0, maximum: 16}
    count: 1
    # -- GPU resource, or a MIG slice such as nvidia.com/mig-1g.10gb
    # @schema {$ref: resourceName}
    resourceName: nvidia.com/gpu
  rdma:
    # -- How Pods reach RDMA devices: none, shared (shared device plugin), sriov, hostNetwork
    # @schema {enum: [none, shared, sriov, hostNetwork]}
    mode: none
    # -- Resource of the device plugin: rdma/rdma_shared_device_a, nvidia.com/rail
    # @schema {$ref: optionalResourceName}
    resourceName: ""
    # -- Units of that resource per worker
    # @schema {minimum: 1, maximum: 64}
    count: 1
    # -- Multus networks, one per rail
    # @schema {$ref: networks}
    networks: []
    # -- gg-worker --rdma: auto, or a list of devices and ports like NCCL_IB_HCA
    # @schema {pattern: '^\^?=?[A-Za-z0-9_*?.-]+(:[0-9]+)?(,[A-Za-z0-9_*?.-]+(:[0-9]+)?)*$'}
    device: "mlx5_*"
    # -- Entry of the GID table, like NCCL_IB_GID_INDEX; -1 = the Pod's own address
    # @schema {minimum: -1, maximum: 255, added: true}
    gidIndex: -1
    # -- InfiniBand partition key (not its index); 0 = the first with full membership
    # @schema {minimum: 0, maximum: 65535, added: true}
    pkey: 0
    # -- Traffic class, like NCCL_IB_TC
    # @schema {minimum: 0, maximum: 255, added: true}
    trafficClass: 0
    # -- Service level, like NCCL_IB_SL
    # @schema {minimum: 0, maximum: 15, added: true}
    serviceLevel: 0
    # -- Resend a packet after 4.096 us * 2^N, like NCCL_IB_TIMEOUT; 0 = the worker's default
    # @schema {minimum: 0, maximum: 31, added: true}
    ackTimeout: 0
  # For the controllers job and jobset.
  job:
    # -- Training jobs to run before the workers exit
    # @schema {minimum: 1, maximum: 1000000}
    jobs: 1
    # -- Restart limit per worker
    # @schema {minimum: 0, maximum: 1000}
    backoffLimitPerIndex: 10
    # -- Time limit in seconds; 0 = none
    # @schema {minimum: 0}
    activeDeadlineSeconds: 0
    # -- Seconds from completion to deletion; -1 = never
    # @schema {minimum: -1}
    ttlSecondsAfterFinished: -1
    # -- Restart limit for the whole JobSet
    # @schema {minimum: 0, maximum: 1000}
    maxRestarts: 3
  podDisruptionBudget:
    # -- Limit how many workers are evicted at once
    enabled: true
    # -- A number or, with statefulset, a percentage
    # @schema {$ref: countOrShare}
    maxUnavailable: 1
  # -- CPU and memory; without a cpu limit a worker uses all cores of its node
  # @schema {$ref: resources}
  resources:
    requests: {cpu: "1", memory: 2Gi}
    limits: {cpu: "1", memory: 2Gi}
  # -- Dynamic Resource Allocation claims; also list them in `resources.claims`: [{name: gpu, resourceClaimTemplateName: ...}]
  # @schema {$ref: resourceClaims}
  resourceClaims: []
  # -- Extra gg-worker flags
  # @schema {$ref: flags}
  extraArgs: []
  # -- Environment: NAME to a string or {valueFrom: ...}
  # @schema {$ref: env}
  extraEnv: {}
  # -- Environment from ConfigMaps and Secrets
  # @schema {$ref: envFrom}
  extraEnvFrom: []
  # -- Extra Pod volumes
  # @schema {$ref: volumes}
  extraVolumes: []
  # -- Extra volume mounts
  # @schema {$ref: mounts}
  extraVolumeMounts: []
  # -- Init containers
  # @schema {$ref: containers}
  initContainers: []
  # -- Sidecar containers
  # @schema {$ref: containers}
  sidecars: []
  # -- Labels of the Pods
  # @schema {$ref: labels}
  podLabels: {}
  # -- Annotations of the Pods
  # @schema {$ref: strings}
  podAnnotations: {}
  # -- Labels of the StatefulSet, Job or JobSet: {kueue.x-k8s.io/queue-name: ...}
  # @schema {$ref: labels}
  labels: {}
  # -- Annotations of the StatefulSet, Job or JobSet
  # @schema {$ref: strings}
  annotations: {}
  serviceAccount:
    # -- Create a service account; the daemons need no API access and get no token
    create: true
    # -- Service account name
    # @schema {$ref: optionalName}
    name: ""
    # -- Service account annotations
    # @schema {$ref: strings}
    annotations: {}
  # -- Merged into the Pod's security context
  # @schema {$ref: podSecurity}
  podSecurityContext: {}
  # -- Merged into the container's security context
  # @schema {$ref: security}
  securityContext: {}
  # -- Merged into the startup probe
  # @schema {$ref: probe}
  startupProbe: {}
  # -- Merged into the liveness probe
  # @schema {$ref: probe}
  livenessProbe: {}
  # -- Merged into the readiness probe
  # @schema {$ref: probe}
  readinessProbe: {}
  # -- Container lifecycle hooks
  # @schema {$ref: lifecycle}
  lifecycle: {}
  # -- Seconds from SIGTERM to SIGKILL
  # @schema {minimum: 1}
  terminationGracePeriodSeconds: 35
  # -- Priority class
  # @schema {$ref: optionalName}
  priorityClassName: ""
  # -- Scheduler, for example volcano
  # @schema {$ref: optionalName}
  schedulerName: ""
  # -- Native gang scheduling group, if the cluster supports it: {podGroupName: ...}
  # @schema {$ref: schedulingGroup}
  schedulingGroup: {}
  # -- Runtime class, for example nvidia
  # @schema {$ref: optionalName}
  runtimeClassName: ""
  # -- Node selector
  # @schema {$ref: labels}
  nodeSelector: {}
  # -- Tolerations, in addition to the GPU node taint
  # @schema {$ref: tolerations}
  tolerations: []
  # -- Affinity
  # @schema {$ref: affinity}
  affinity: {}
  # -- Topology spread constraints
  # @schema {$ref: spread}
  topologySpreadConstraints: []
  # -- Extra /etc/hosts entries
  # @schema {$ref: hostAliases}
  hostAliases: []
  # -- DNS settings
  # @schema {$ref: dnsConfig}
  dnsConfig: {}

networkPolicy:
  # -- Deny all unneeded traffic. Does not apply to RDMA or hostNetwork
  enabled: false
  # -- NetworkPolicy peers that may use ggctl, besides runs and `helm test` Pods
  # @schema {$ref: peers}
  clients: []
  # -- Peers that may read /metrics
  # @schema {$ref: peers}
  monitoring:
    - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}
  # -- Extra NetworkPolicy egress rules for workers and runs
  # @schema {$ref: egress}
  workerEgress: []
  # -- Egress rules by which the coordinator, workers and runs reach `coordinator.filesBucket`, if it is set
  # @schema {$ref: egress}
  bucketEgress:
    - ports: [{protocol: TCP, port: 443}]
  # -- Further rules, by which only the coordinator gets its key for that bucket. The default allows the agent of EKS Pod Identity, at its IPv4 and its IPv6 address
  # @schema {$ref: egress}
  credentialEgress:
    - to: [{ipBlock: {cidr: 169.254.170.23/32}}, {ipBlock: {cidr: "fd00:ec2::23/128"}}]
      ports: [{protocol: TCP, port: 80}]

# Prometheus Operator objects, and dashboards for Grafana's sidecar.
monitoring:
  # -- Labels of monitors and rules; kube-prometheus-stack looks for {release: ITS-RELEASE}
  # @schema {$ref: labels}
  labels: {}
  # -- Namespace of monitors and rules; empty = the release's
  # @schema {$ref: optionalNamespace}
  namespace: ""
  scrape:
    # -- Create a ServiceMonitor for the coordinator and PodMonitors for workers and runs, and open /metrics to whoever reaches their Pods
    enabled: false
    # -- Scrape interval
    # @schema {$ref: seconds}
    interval: 15s
    # -- Scrape timeout
    # @schema {$ref: seconds}
    scrapeTimeout: 10s
    # -- Keep metric labels that clash with target labels
    honorLabels: false
    # -- TLS settings for HTTPS scrapes, if a service mesh fronts the daemons' plain HTTP
    # @schema {$ref: tlsConfig}
    tlsConfig: {}
    # -- Target relabeling rules
    # @schema {$ref: relabelings}
    relabelings: []
    # -- Metric relabeling rules
    # @schema {$ref: relabelings}
    metricRelabelings: []
  prometheusRule:
    # -- Create the recording rules and alerts
    enabled: false
    # -- Alerts to disable: {GossipGradQueueWaitLong: true}
    # @schema {$ref: switches}
    disabled: {}
    # -- Alert thresholds (the last number in each expression): {GossipGradQueueWaitLong: 7200}
    # @schema {$ref: limits}
    limits: {}
    # -- URL of your copy of deploy/monitoring/runbooks.md; alerts link to its sections
    # @schema {$ref: optionalUrl}
    runbookUrl: ""
  dashboards:
    # -- Create a ConfigMap for each dashboard
    enabled: false
    # -- Label by which Grafana's sidecar finds them
    # @schema {$ref: labels}
    labels: {grafana_dashboard: "1"}
    # -- Annotations. The folder counts only if Grafana's sidecar has `folderAnnotation` and `provider.foldersFromFilesStructure`
    # @schema {$ref: strings}
    annotations: {grafana_folder: GossipGraD}

tests:
  # -- `helm test` also trains a small job, which waits for idle workers
  smokeJob: true
  # -- Timeout for that job
  # @schema {$ref: seconds}
  timeout: 300s

# -- Do not set. If it is missing, `--reuse-values` has brought an earlier chart's defaults, and the templates add the newer ones
# @schema {enum: [1], added: true}
defaultsVersion: 1
