# Values of the chart. A line "# --" says what the key below it is for, "# @schema" what it may be beside its type.
# values.schema.json and the table in README.md are made of this file: scripts/sync-chart.

# -- Takes the place of the chart's name in the names of all objects
# @schema {$ref: shortName}
nameOverride: ""
# -- Takes the place of release and chart in the names of all objects
# @schema {$ref: shortName}
fullnameOverride: ""
# -- Labels of all objects and Pods
# @schema {$ref: labels}
commonLabels: {}
# -- Annotations of all objects
# @schema {$ref: strings}
commonAnnotations: {}
# -- More objects, as maps or as text; templates in them are carried out
# @schema {$ref: objects}
extraObjects: []
# -- Values that a chart around this one shares with it
# @schema {additionalProperties: true}
global:
  # -- Takes the place of `image.registry`, for mirrors
  # @schema {$ref: registry}
  imageRegistry: ""

image:
  # -- Where images come from; empty = where the nodes look by themselves
  # @schema {$ref: registry}
  registry: docker.io
  # -- Image with gg-coordinator, gg-worker and ggctl
  # @schema {pattern: '^[a-z0-9]+([._/-][a-z0-9]+)*$'}
  repository: gossipgrad/gossipgrad
  # -- Release; empty = that of the chart. Workers with GPUs take the tag with "-cuda" behind it
  # @schema {pattern: '^([A-Za-z0-9_][A-Za-z0-9_.-]{0,120})?$'}
  tag: ""
  # -- Exact image, sha256:...; comes before the tag
  # @schema {$ref: digest}
  digest: ""
  # -- Exact image of workers with GPUs
  # @schema {$ref: digest}
  cudaDigest: ""
  # -- When it is pulled
  # @schema {enum: [Always, IfNotPresent, Never]}
  pullPolicy: IfNotPresent
# -- Secrets for the registry: [{name: ...}]
# @schema {$ref: secretNames}
imagePullSecrets: []

log:
  # -- Form of the logs
  # @schema {enum: [json, text]}
  format: json
  # -- Least important lines that are logged
  # @schema {enum: [debug, info, warning, error]}
  level: info

# Connections are encrypted, and both ends show a certificate, when this is on (docs/security.md of the project).
tls:
  # -- Secure all connections; needs certManager or secrets
  enabled: false
  certManager:
    # -- Let cert-manager make the certificates
    enabled: false
    issuerRef:
      # -- Issuer of an authority that serves this cluster alone; empty = the chart makes one
      # @schema {$ref: optionalName}
      name: ""
      # -- Its kind
      # @schema {enum: [Issuer, ClusterIssuer]}
      kind: Issuer
      # -- Its API group
      # @schema {pattern: '^[a-z0-9.-]+$'}
      group: cert-manager.io
    # -- How long a certificate is good
    # @schema {$ref: hours}
    duration: 2160h
    # -- How long before its end it is renewed
    # @schema {$ref: hours}
    renewBefore: 720h
  # Secrets with tls.crt, tls.key and ca.crt, as `ggctl certs issue` writes them; not read with certManager.
  secrets:
    # -- Certificate of the coordinator
    # @schema {$ref: optionalName}
    coordinator: ""
    # -- Certificate of the workers
    # @schema {$ref: optionalName}
    worker: ""
    # -- Certificate of a user, for `helm test`; of an admin, for `coordinator.backup`
    # @schema {$ref: optionalName}
    client: ""

coordinator:
  ports:
    # -- Port for ggctl and workers
    # @schema {$ref: port}
    grpc: 7070
    # -- Port of /metrics, /livez and /readyz
    # @schema {$ref: port}
    http: 7071
  service:
    # -- Who reaches it: LoadBalancer and NodePort open port `grpc`, and no other, to others than the cluster
    # @schema {enum: [ClusterIP, NodePort, LoadBalancer]}
    type: ClusterIP
    # -- Annotations of the service
    # @schema {$ref: strings}
    annotations: {}
  # The store with all jobs.
  persistence:
    # -- Keep the jobs over restarts
    enabled: true
    # -- Size of the volume; a job takes some kilobytes
    # @schema {$ref: quantity}
    size: 1Gi
    # -- Storage class; empty = that of the cluster, "-" = none
    # @schema {pattern: '^(-|[a-z0-9]([-a-z0-9.]*[a-z0-9])?)?$'}
    storageClass: ""
    # -- Access modes
    # @schema {$ref: accessModes}
    accessModes: [ReadWriteOnce]
    # -- A claim of yours instead of a new one
    # @schema {$ref: optionalName}
    existingClaim: ""
    # -- Annotations of the claim
    # @schema {$ref: strings}
    annotations: {}
  backup:
    # -- Claim to which a CronJob writes copies of the store, a new file each time; empty = none are made
    # @schema {$ref: optionalName}
    existingClaim: ""
    # -- When, as cron has it
    # @schema {$ref: schedule}
    schedule: "0 3 * * *"
  podDisruptionBudget:
    # -- Keep the coordinator's node from being drained, until the budget is deleted. Workers train on without it
    enabled: false
  # -- Processor time and memory
  # @schema {$ref: resources}
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 512Mi}
  # -- More flags of gg-coordinator
  # @schema {$ref: flags}
  extraArgs: []
  # -- Environment: NAME to a text or to {valueFrom: ...}
  # @schema {$ref: env}
  extraEnv: {}
  # -- Environment from ConfigMaps and Secrets
  # @schema {$ref: envFrom}
  extraEnvFrom: []
  # -- More volumes of the Pod
  # @schema {$ref: volumes}
  extraVolumes: []
  # -- Where the container sees them
  # @schema {$ref: mounts}
  extraVolumeMounts: []
  # -- Containers that run before
  # @schema {$ref: containers}
  initContainers: []
  # -- Containers that run beside it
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
    # -- Make an account; the daemons ask the cluster nothing, and get no token
    create: true
    # -- Its name
    # @schema {$ref: optionalName}
    name: ""
    # -- Its annotations
    # @schema {$ref: strings}
    annotations: {}
  # -- Laid over the Pod's security context
  # @schema {$ref: podSecurity}
  podSecurityContext: {}
  # -- Laid over the container's security context
  # @schema {$ref: security}
  securityContext: {}
  # -- Laid over the start-up probe
  # @schema {$ref: probe}
  startupProbe: {}
  # -- Laid over the liveness probe
  # @schema {$ref: probe}
  livenessProbe: {}
  # -- Laid over the readiness probe
  # @schema {$ref: probe}
  readinessProbe: {}
  # -- Hooks of the container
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
  # -- Labels that its node must have; also for the Pods of backups and tests
  # @schema {$ref: labels}
  nodeSelector: {}
  # -- Taints that it tolerates, and those Pods
  # @schema {$ref: tolerations}
  tolerations: []
  # -- Affinity
  # @schema {$ref: affinity}
  affinity: {}
  # -- How it is spread
  # @schema {$ref: spread}
  topologySpreadConstraints: []
  # -- Lines of /etc/hosts
  # @schema {$ref: hostAliases}
  hostAliases: []
  # -- Name resolution
  # @schema {$ref: dnsConfig}
  dnsConfig: {}

worker:
  # -- What keeps the workers: statefulset serves one training after the other; job and jobset end after `job.jobs` of them
  # @schema {enum: [statefulset, job, jobset]}
  controller: statefulset
  # -- Number of workers; null = somebody else scales them (statefulset only)
  # @schema {type: [integer, "null"], minimum: 0, maximum: 100000}
  replicas: 2
  ports:
    # -- Port for other workers
    # @schema {$ref: port}
    transport: 7080
    # -- Port of /metrics, /livez and /readyz
    # @schema {$ref: port}
    http: 7081
  # -- Where it computes; auto: on a GPU with `gpu.enabled`, which must be there then
  # @schema {enum: [auto, reference, onednn, cuda]}
  device: auto
  # -- Compute threads; 0 = as many as `resources.limits.cpu` allows
  # @schema {minimum: 0, maximum: 4096}
  threads: 0
  # -- CPUs of its own: all, where one worker has a node for itself; a list such as 0-15; auto; off
  # @schema {pattern: '^(auto|all|off|[0-9]+(-[0-9]+)?(,[0-9]+(-[0-9]+)?)*)$'}
  pin: auto
  # -- Where a worker stands, for schedule hierarchical: {rack: a7}. `host` is the node's name
  # @schema {$ref: topology}
  topology: {}
  # -- The same from labels of the Pod, which must be there: {zone: topology.kubernetes.io/zone} (Kubernetes 1.35 copies that one from the node)
  # @schema {$ref: topologyLabels}
  topologyFromPodLabels: {}
  # -- Seconds that an idle worker waits for the coordinator before it is started anew
  # @schema {minimum: 1, maximum: 1000000}
  coordinatorTimeoutSeconds: 600
  # -- Seconds for a checkpoint after SIGTERM; less than `terminationGracePeriodSeconds`
  # @schema {minimum: 1, maximum: 1000000}
  graceSeconds: 25
  # -- How an upgrade replaces workers: OnDelete leaves those that train alone (statefulset only)
  # @schema {enum: [RollingUpdate, OnDelete]}
  updateStrategy: RollingUpdate
  # Jobs may name files below /var/lib/gossipgrad only: `data`, `checkpoints`, and what is beside them.
  data:
    # -- Claim with data sets, for all workers; they see it as /var/lib/gossipgrad/data
    # @schema {$ref: optionalName}
    existingClaim: ""
  checkpoints:
    # -- Claim for checkpoints and trained models, for all workers (ReadWriteMany), as /var/lib/gossipgrad/checkpoints
    # @schema {$ref: optionalName}
    existingClaim: ""
  # /var/lib/gossipgrad itself.
  persistence:
    # -- A volume for each worker, which it keeps (statefulset only); else it has an empty folder until its Pod is gone
    enabled: false
    # -- Its size, or that of the folder
    # @schema {$ref: quantity}
    size: 10Gi
    # -- Storage class; empty = that of the cluster, "-" = none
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
    # -- GPUs of each worker; it uses one. 0 = it comes by `resourceClaims`
    # @schema {minimum: 0, maximum: 16}
    count: 1
    # -- Name of the resource; also of a part of one, nvidia.com/mig-1g.10gb
    # @schema {$ref: resourceName}
    resourceName: nvidia.com/gpu
  rdma:
    # -- How Pods reach RDMA devices: none, shared (shared device plugin), sriov, hostNetwork
    # @schema {enum: [none, shared, sriov, hostNetwork]}
    mode: none
    # -- Resource of the device plugin: rdma/rdma_shared_device_a, nvidia.com/rail
    # @schema {$ref: optionalResourceName}
    resourceName: ""
    # -- How many of it
    # @schema {minimum: 1, maximum: 64}
    count: 1
    # -- Networks of Multus, one for each rail
    # @schema {$ref: networks}
    networks: []
    # -- gg-worker --rdma: a device, device:port, a pattern, or auto
    # @schema {pattern: '^[A-Za-z0-9_*?.-]+(:[0-9]+)?$'}
    device: "mlx5_*"
  # For the controllers job and jobset.
  job:
    # -- Trainings after which the workers end
    # @schema {minimum: 1, maximum: 1000000}
    jobs: 1
    # -- How often each worker is started again
    # @schema {minimum: 0, maximum: 1000}
    backoffLimitPerIndex: 10
    # -- Longest life in seconds; 0 = any
    # @schema {minimum: 0}
    activeDeadlineSeconds: 0
    # -- Seconds until it is removed after its end; -1 = never
    # @schema {minimum: -1}
    ttlSecondsAfterFinished: -1
    # -- How often a JobSet begins anew as a whole
    # @schema {minimum: 0, maximum: 1000}
    maxRestarts: 3
  podDisruptionBudget:
    # -- Bound how many workers are taken away at a time
    enabled: true
    # -- A number or, with statefulset, a share
    # @schema {$ref: countOrShare}
    maxUnavailable: 1
  # -- Processor time and memory; without a limit of cpu a worker uses all cores of its node
  # @schema {$ref: resources}
  resources:
    requests: {cpu: "1", memory: 2Gi}
    limits: {cpu: "1", memory: 2Gi}
  # -- Devices by Dynamic Resource Allocation, to be named in `resources.claims` too: [{name: gpu, resourceClaimTemplateName: ...}]
  # @schema {$ref: resourceClaims}
  resourceClaims: []
  # -- More flags of gg-worker
  # @schema {$ref: flags}
  extraArgs: []
  # -- Environment: NAME to a text or to {valueFrom: ...}
  # @schema {$ref: env}
  extraEnv: {}
  # -- Environment from ConfigMaps and Secrets
  # @schema {$ref: envFrom}
  extraEnvFrom: []
  # -- More volumes of the Pod
  # @schema {$ref: volumes}
  extraVolumes: []
  # -- Where the container sees them
  # @schema {$ref: mounts}
  extraVolumeMounts: []
  # -- Containers that run before
  # @schema {$ref: containers}
  initContainers: []
  # -- Containers that run beside it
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
    # -- Make an account; the daemons ask the cluster nothing, and get no token
    create: true
    # -- Its name
    # @schema {$ref: optionalName}
    name: ""
    # -- Its annotations
    # @schema {$ref: strings}
    annotations: {}
  # -- Laid over the Pod's security context
  # @schema {$ref: podSecurity}
  podSecurityContext: {}
  # -- Laid over the container's security context
  # @schema {$ref: security}
  securityContext: {}
  # -- Laid over the start-up probe
  # @schema {$ref: probe}
  startupProbe: {}
  # -- Laid over the liveness probe
  # @schema {$ref: probe}
  livenessProbe: {}
  # -- Laid over the readiness probe
  # @schema {$ref: probe}
  readinessProbe: {}
  # -- Hooks of the container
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
  # -- Group that Kubernetes itself starts together, where the cluster has that feature: {podGroupName: ...}
  # @schema {$ref: schedulingGroup}
  schedulingGroup: {}
  # -- Runtime class, for example nvidia
  # @schema {$ref: optionalName}
  runtimeClassName: ""
  # -- Labels that their nodes must have
  # @schema {$ref: labels}
  nodeSelector: {}
  # -- Taints that they tolerate, beside that of nodes with GPUs
  # @schema {$ref: tolerations}
  tolerations: []
  # -- Affinity
  # @schema {$ref: affinity}
  affinity: {}
  # -- How they are spread
  # @schema {$ref: spread}
  topologySpreadConstraints: []
  # -- Lines of /etc/hosts
  # @schema {$ref: hostAliases}
  hostAliases: []
  # -- Name resolution
  # @schema {$ref: dnsConfig}
  dnsConfig: {}

networkPolicy:
  # -- Close everything that is not needed. Does not hold for RDMA, nor for hostNetwork
  enabled: false
  # -- Who may use ggctl, beside the Pods of `helm test`: NetworkPolicy peers
  # @schema {$ref: peers}
  clients: []
  # -- Who may read /metrics
  # @schema {$ref: peers}
  monitoring:
    - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}
  # -- More that workers may reach: NetworkPolicy egress rules
  # @schema {$ref: egress}
  workerEgress: []

# Objects of the Prometheus operator, and dashboards for Grafana's sidecar.
monitoring:
  # -- Labels of monitors and rules; kube-prometheus-stack looks for {release: ITS-RELEASE}
  # @schema {$ref: labels}
  labels: {}
  # -- Namespace of monitors and rules; empty = that of the release
  # @schema {$ref: optionalNamespace}
  namespace: ""
  scrape:
    # -- Make a ServiceMonitor for the coordinator and a PodMonitor for the workers
    enabled: false
    # -- How often
    # @schema {$ref: seconds}
    interval: 15s
    # -- Longest wait
    # @schema {$ref: seconds}
    scrapeTimeout: 10s
    # -- Keep labels of the metrics where they clash with those of the target
    honorLabels: false
    # -- Scrape by HTTPS with these settings, where a service mesh stands before the daemons' plain HTTP
    # @schema {$ref: tlsConfig}
    tlsConfig: {}
    # -- Changes of the targets' labels
    # @schema {$ref: relabelings}
    relabelings: []
    # -- Changes of the metrics' labels
    # @schema {$ref: relabelings}
    metricRelabelings: []
  prometheusRule:
    # -- Make the recording rules and alerts
    enabled: false
    # -- Alerts to leave out: {GossipGradQueueWaitLong: true}
    # @schema {$ref: switches}
    disabled: {}
    # -- Other limits of alerts, the last number of their expressions: {GossipGradQueueWaitLong: 7200}
    # @schema {$ref: limits}
    limits: {}
    # -- Where your people read docs/runbooks.md of the project; alerts link to its sections
    # @schema {$ref: optionalUrl}
    runbookUrl: ""
  dashboards:
    # -- Make a ConfigMap for each dashboard
    enabled: false
    # -- Label by which Grafana's sidecar finds them
    # @schema {$ref: labels}
    labels: {grafana_dashboard: "1"}
    # -- Annotations, for example the folder
    # @schema {$ref: strings}
    annotations: {grafana_folder: GossipGraD}

tests:
  # -- `helm test` trains a small job too; waits until there are idle workers
  smokeJob: true
  # -- Longest wait for it
  # @schema {$ref: seconds}
  timeout: 300s
