# KEDA scales the pool of the release `gossip` between 0 and 16 workers, as its jobs need them.
# Install the chart with worker.replicas=null and monitoring.scrape.enabled=true, and put in your Prometheus.
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: gossip-gossipgrad-worker
  namespace: training
spec:
  scaleTargetRef:
    kind: StatefulSet
    name: gossip-gossipgrad-worker
  minReplicaCount: 0
  maxReplicaCount: 16
  cooldownPeriod: 300
  advanced:
    horizontalPodAutoscalerConfig:
      behavior:
        # A StatefulSet removes its highest ordinals, busy or not, so the pool shrinks only to 0, when it is idle.
        scaleDown: {selectPolicy: Disabled}
  triggers:
    - type: prometheus
      metadata:
        serverAddress: http://prometheus-operated.monitoring:9090
        query: max(gossipgrad_pool_workers_wanted{namespace="training"})
        threshold: "1"
        # Workers train on while the coordinator is away, so a missing value must not count as 0.
        ignoreNullValues: "false"
