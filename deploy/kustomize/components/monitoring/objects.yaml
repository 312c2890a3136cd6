# Made by scripts/sync-chart of what the chart renders; change that instead.
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  labels:
    app.kubernetes.io/component: run
    app.kubernetes.io/instance: gossipgrad
    app.kubernetes.io/name: gossipgrad
    app.kubernetes.io/part-of: gossipgrad
    app.kubernetes.io/version: 0.7.0
  name: gossipgrad-run
spec:
  selector:
    matchLabels:
      app.kubernetes.io/component: run
      gossipgrad.dev/cluster: gossipgrad
  podMetricsEndpoints:
  - port: http
    interval: 15s
    scrapeTimeout: 10s
    honorLabels: false
    relabelings:
    - targetLabel: job
      replacement: gossipgrad-worker
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  labels:
    app.kubernetes.io/component: worker
    app.kubernetes.io/instance: gossipgrad
    app.kubernetes.io/name: gossipgrad
    app.kubernetes.io/part-of: gossipgrad
    app.kubernetes.io/version: 0.7.0
  name: gossipgrad-worker
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: gossipgrad
      app.kubernetes.io/instance: gossipgrad
      app.kubernetes.io/component: worker
  podMetricsEndpoints:
  - port: http
    interval: 15s
    scrapeTimeout: 10s
    honorLabels: false
    relabelings:
    - targetLabel: job
      replacement: gossipgrad-worker
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  labels:
    app.kubernetes.io/component: monitoring
    app.kubernetes.io/instance: gossipgrad
    app.kubernetes.io/name: gossipgrad
    app.kubernetes.io/part-of: gossipgrad
    app.kubernetes.io/version: 0.7.0
  name: gossipgrad-alerts
spec:
  groups:
  - name: gossipgrad.cluster
    rules:
    - alert: GossipGradCoordinatorDown
      annotations:
        description: No gg-coordinator has served /metrics for 2 minutes. Running jobs keep training, but new jobs are not accepted and lost workers
          are not replaced.
        runbook_url: deploy/monitoring/runbooks.md#gossipgradcoordinatordown
        summary: The coordinator is down.
      expr: |-
        group by (cluster, namespace) (last_over_time(gossipgrad_store_bytes[1d]))
        unless group by (cluster, namespace) (gossipgrad_store_bytes)
      for: 2m
      labels:
        severity: critical
    - alert: GossipGradTargetMissing
      annotations:
        description: 'Prometheus cannot scrape {{ $labels.instance }} ({{ $labels.job }}): the daemon has exited or hung, or its machine is unreachable.'
        runbook_url: deploy/monitoring/runbooks.md#gossipgradtargetmissing
        summary: '{{ $labels.instance }} does not answer.'
      expr: up{job=~".*gossipgrad.*"} == 0
      for: 5m
      labels:
        severity: warning
    - alert: GossipGradWorkerDisconnected
      annotations:
        description: The worker keeps training, but the coordinator drops it when its lease expires.
        runbook_url: deploy/monitoring/runbooks.md#gossipgradworkerdisconnected
        summary: Worker {{ $labels.worker }} has no connection to the coordinator.
      expr: gossipgrad_coordinator_connected == 0
      for: 2m
      labels:
        severity: warning
    - alert: GossipGradWorkersFlapping
      annotations:
        description: Running jobs lost a worker {{ $value | printf "%.0f" }} times in the last 30 minutes.
        runbook_url: deploy/monitoring/runbooks.md#gossipgradworkersflapping
        summary: Workers are being lost repeatedly.
      expr: sum by (cluster, namespace) (increase(gossipgrad_view_changes_total{change="lost"}[30m])) > 3
      labels:
        severity: warning
    - alert: GossipGradHeartbeatsLate
      annotations:
        description: The highest heartbeat age averaged {{ $value | humanizeDuration }} over 5 minutes. A worker whose lease expires is removed
          from its job.
        runbook_url: deploy/monitoring/runbooks.md#gossipgradheartbeatslate
        summary: Worker heartbeats are late.
      expr: max by (cluster, namespace) (avg_over_time(gossipgrad_heartbeat_age_seconds[5m])) > 1.5
      for: 5m
      labels:
        severity: warning
    - alert: GossipGradVersionSkew
      annotations:
        description: An upgrade has not finished.
        runbook_url: deploy/monitoring/runbooks.md#gossipgradversionskew
        summary: Daemons are running {{ $value }} different versions.
      expr: count by (cluster, namespace) (count by (cluster, namespace, version) (gossipgrad_build_info or gossipgrad_relayed_build_info)) >
        1
      for: 1h
      labels:
        severity: info
    - alert: GossipGradCertificateExpiringSoon
      annotations:
        description: Once it expires, daemons that present it are rejected. Renewed files are reloaded without a restart.
        runbook_url: deploy/monitoring/runbooks.md#gossipgradcertificateexpiringsoon
        summary: The certificate {{ $labels.certificate }} expires in {{ $value | humanizeDuration }}.
      expr: |-
        min by (cluster, namespace, certificate) (gossipgrad_certificate_expiry_seconds or gossipgrad_relayed_certificate_expiry_seconds)
        < 604800
      labels:
        severity: warning
    - alert: GossipGradStoreFailing
      annotations:
        description: Submissions and other requests are rejected. Running jobs continue, but their state is kept only in memory. A full disk is
          a common cause.
        runbook_url: deploy/monitoring/runbooks.md#gossipgradstorefailing
        summary: The coordinator cannot write to its store.
      expr: min by (cluster, namespace) (gossipgrad_store_writable) == 0
      for: 1m
      labels:
        severity: critical
    - alert: GossipGradStoreSlow
      annotations:
        description: This is the 99th percentile. The coordinator makes no decisions during a write.
        runbook_url: deploy/monitoring/runbooks.md#gossipgradstoreslow
        summary: Writes to the coordinator's store take {{ $value | humanizeDuration }}.
      expr: |-
        histogram_quantile(0.99, sum by (cluster, namespace, le) (rate(gossipgrad_store_commit_duration_seconds_bucket[5m])))
        > 0.5
      for: 10m
      labels:
        severity: warning
    - alert: GossipGradFilesNearFull
      annotations:
        description: Stored files take {{ $value | humanizePercentage }} of their room. Code, checkpoints and models that do not fit are rejected.
        runbook_url: deploy/monitoring/runbooks.md#gossipgradfilesnearfull
        summary: The coordinator has little room for files.
      expr: max by (cluster, namespace) (gossipgrad_files_bytes / (gossipgrad_files_bytes + gossipgrad_files_room_bytes)) > 0.9
      for: 5m
      labels:
        severity: warning
  - name: gossipgrad.jobs
    rules:
    - alert: GossipGradJobFailed
      annotations:
        description: '`ggctl describe job {{ $labels.train_job }}` says why.'
        runbook_url: deploy/monitoring/runbooks.md#gossipgradjobfailed
        summary: Job {{ $labels.train_job }} has failed.
      expr: |-
        max by (cluster, namespace, train_job) (gossipgrad_job_state{state="failed"}) == 1
        unless (
          min by (cluster, namespace, train_job) (min_over_time(gossipgrad_job_state{state="failed"}[1h])) == 1
          and max by (cluster, namespace, train_job) (gossipgrad_job_state{state="failed"} offset 1h)
        )
      labels:
        severity: warning
    - alert: GossipGradJobStalled
      annotations:
        description: It is running, and its slowest worker has not finished a step for 10 minutes.
        runbook_url: deploy/monitoring/runbooks.md#gossipgradjobstalled
        summary: Job {{ $labels.train_job }} is stalled.
      expr: |-
        max by (cluster, namespace, train_job) (gossipgrad_job_state{state="running"}) == 1
        and sum by (cluster, namespace, train_job) (changes(gossipgrad_job_progress_ratio[10m])) == 0
      for: 5m
      labels:
        severity: critical
    - alert: GossipGradWorkersBelowMinimum
      annotations:
        description: The job lost workers and continues with the rest. No suitable replacement is idle.
        runbook_url: deploy/monitoring/runbooks.md#gossipgradworkersbelowminimum
        summary: Job {{ $labels.train_job }} has {{ $value }} workers, fewer than it asked for.
      expr: |-
        max by (cluster, namespace, train_job) (gossipgrad_job_workers < gossipgrad_job_workers_min)
        and max by (cluster, namespace, train_job) (gossipgrad_job_state{state="running"}) == 1
      for: 10m
      labels:
        severity: warning
    - alert: GossipGradQueueWaitLong
      annotations:
        description: Too few idle workers meet the requirements of the job.
        runbook_url: deploy/monitoring/runbooks.md#gossipgradqueuewaitlong
        summary: Job {{ $labels.train_job }} has waited for workers for {{ $value | humanizeDuration }}.
      expr: |-
        (max by (cluster, namespace, train_job) (gossipgrad_job_queue_wait_seconds)
        and max by (cluster, namespace, train_job) (gossipgrad_job_state{state="pending"}) == 1
        unless max by (cluster, namespace, train_job) (max_over_time(gossipgrad_job_suspended[30m])) == 1)
        > 1800
      labels:
        severity: warning
    - alert: GossipGradStraggler
      annotations:
        description: It takes {{ $value | printf "%.1f" }} times as long as the median worker of job {{ $labels.train_job }}, excluding time spent
          waiting for others.
        runbook_url: deploy/monitoring/runbooks.md#gossipgradstraggler
        summary: Worker {{ $labels.worker }} is slow.
      expr: max by (cluster, namespace, train_job, worker) (gossipgrad_straggler_score) > 1.5
      for: 10m
      labels:
        severity: warning
    - alert: GossipGradDataStarved
      annotations:
        description: Its workers spend {{ $value | humanizePercentage }} of their time waiting for the next batch.
        runbook_url: deploy/monitoring/runbooks.md#gossipgraddatastarved
        summary: Job {{ $labels.train_job }} is waiting for data.
      expr: train_job:gossipgrad_data_stall:ratio_rate5m > 0.2
      for: 10m
      labels:
        severity: warning
  - name: gossipgrad.training
    rules:
    - alert: GossipGradLossNonFinite
      annotations:
        description: Worker {{ $labels.worker }} found NaN or infinite values in its loss or weights.
        runbook_url: deploy/monitoring/runbooks.md#gossipgradlossnonfinite
        summary: The loss of job {{ $labels.train_job }} is not finite.
      expr: |-
        sum by (cluster, namespace, train_job, worker) (
          (gossipgrad_nonfinite_total{kind=~"loss|weights"} unless last_over_time(gossipgrad_nonfinite_total{kind=~"loss|weights"}[5m] offset 10m))
          or increase(gossipgrad_nonfinite_total{kind=~"loss|weights"}[10m])
          or on (cluster, namespace, train_job, worker) (
            (gossipgrad_relayed_nonfinite_total{kind=~"loss|weights"}
              unless ignoring (instance, pod) last_over_time(gossipgrad_relayed_nonfinite_total{kind=~"loss|weights"}[5m] offset 10m))
            or increase(gossipgrad_relayed_nonfinite_total{kind=~"loss|weights"}[10m]))
        )
        > 0
      labels:
        severity: critical
    - alert: GossipGradLossDiverging
      annotations:
        description: The loss is {{ $value | printf "%.1f" }} times its minimum of the last hour.
        runbook_url: deploy/monitoring/runbooks.md#gossipgradlossdiverging
        summary: The loss of job {{ $labels.train_job }} is rising.
      expr: |-
        (train_job:gossipgrad_loss:avg15m + 0.1) / (min_over_time(train_job:gossipgrad_loss:avg15m[1h]) + 0.1)
        > 2
      for: 5m
      labels:
        severity: warning
    - alert: GossipGradGradNormExploding
      annotations:
        description: The median gradient norm over 5 minutes is {{ $value | printf "%.0f" }} times that of the last hour.
        runbook_url: deploy/monitoring/runbooks.md#gossipgradgradnormexploding
        summary: The gradients of job {{ $labels.train_job }} are exploding.
      expr: |-
        quantile_over_time(0.5, train_job:gossipgrad_grad_norm:max[5m]) / quantile_over_time(0.5, train_job:gossipgrad_grad_norm:max[1h])
        > 10
      labels:
        severity: warning
    - alert: GossipGradCheckpointsFailing
      annotations:
        description: '{{ $value | humanizePercentage }} of its checkpoint writes failed in the last hour. Job {{ $labels.train_job }} keeps training,
          but risks losing all progress since the last complete checkpoint.'
        runbook_url: deploy/monitoring/runbooks.md#gossipgradcheckpointsfailing
        summary: Worker {{ $labels.worker }} cannot write checkpoints.
      expr: |-
        sum by (cluster, namespace, train_job, worker) (
          (gossipgrad_checkpoints_total{result="failed"} unless last_over_time(gossipgrad_checkpoints_total{result="failed"}[5m] offset 1h))
          or increase(gossipgrad_checkpoints_total{result="failed"}[1h])
          or on (cluster, namespace, train_job, worker) (
            (gossipgrad_relayed_checkpoints_total{result="failed"}
              unless ignoring (instance, pod) last_over_time(gossipgrad_relayed_checkpoints_total{result="failed"}[5m] offset 1h))
            or increase(gossipgrad_relayed_checkpoints_total{result="failed"}[1h]))
        )
        / sum by (cluster, namespace, train_job, worker) (
          (gossipgrad_checkpoints_total unless last_over_time(gossipgrad_checkpoints_total[5m] offset 1h))
          or increase(gossipgrad_checkpoints_total[1h])
          or on (cluster, namespace, train_job, worker) (
            (gossipgrad_relayed_checkpoints_total
              unless ignoring (instance, pod) last_over_time(gossipgrad_relayed_checkpoints_total[5m] offset 1h))
            or increase(gossipgrad_relayed_checkpoints_total[1h]))
        )
        > 0.5
      labels:
        severity: warning
    - alert: GossipGradCheckpointTooOld
      annotations:
        description: If all its workers fail, the job loses the progress made since then.
        runbook_url: deploy/monitoring/runbooks.md#gossipgradcheckpointtooold
        summary: The last checkpoint of job {{ $labels.train_job }} is {{ $value | humanizeDuration }} old.
      expr: |-
        time() - min by (cluster, namespace, train_job) (
          gossipgrad_checkpoint_last_success_timestamp_seconds or gossipgrad_relayed_checkpoint_last_success_timestamp_seconds
        )
        > 7200
      labels:
        severity: warning
  - name: gossipgrad.exchange
    rules:
    - alert: GossipGradExchangeFailures
      annotations:
        description: '{{ $value | humanizePercentage }} of scheduled exchanges did not happen, so the replicas learn less from each other.'
        runbook_url: deploy/monitoring/runbooks.md#gossipgradexchangefailures
        summary: Workers of job {{ $labels.train_job }} are missing exchanges.
      expr: train_job:gossipgrad_exchanges_missed:ratio_rate5m > 0.05
      for: 10m
      labels:
        severity: warning
    - alert: GossipGradConsensusDistanceGrowing
      annotations:
        description: Their distance from their mean is {{ $value | printf "%.1f" }} times what it was an hour ago.
        runbook_url: deploy/monitoring/runbooks.md#gossipgradconsensusdistancegrowing
        summary: The replicas of job {{ $labels.train_job }} are drifting apart.
      expr: |-
        avg_over_time(train_job:gossipgrad_consensus_distance:max[15m])
        / avg_over_time(train_job:gossipgrad_consensus_distance:max[15m] offset 1h)
        > 3
      for: 15m
      labels:
        severity: warning
    - alert: GossipGradStalenessHigh
      annotations:
        description: Received models are {{ $value | printf "%.1f" }} steps old on average.
        runbook_url: deploy/monitoring/runbooks.md#gossipgradstalenesshigh
        summary: Workers of job {{ $labels.train_job }} are mixing stale models.
      expr: train_job:gossipgrad_gossip_message_age_steps:mean5m > 4
      for: 10m
      labels:
        severity: warning
    - alert: GossipGradTransportFellBack
      annotations:
        description: Job {{ $labels.train_job }} has fallen back to TCP or to fewer RDMA ports.
        runbook_url: deploy/monitoring/runbooks.md#gossipgradtransportfellback
        summary: Worker {{ $labels.worker }} has lost RDMA to a peer.
      expr: |-
        sum by (cluster, namespace, train_job, worker) (
          (gossipgrad_rdma_lost_total unless last_over_time(gossipgrad_rdma_lost_total[5m] offset 15m))
          or increase(gossipgrad_rdma_lost_total[15m])
          or on (cluster, namespace, train_job, worker) (
            (gossipgrad_relayed_rdma_lost_total
              unless ignoring (instance, pod) last_over_time(gossipgrad_relayed_rdma_lost_total[5m] offset 15m))
            or increase(gossipgrad_relayed_rdma_lost_total[15m]))
        )
        + sum by (cluster, namespace, train_job, worker) (
          (gossipgrad_rdma_port_lost_total unless last_over_time(gossipgrad_rdma_port_lost_total[5m] offset 15m))
          or increase(gossipgrad_rdma_port_lost_total[15m])
          or on (cluster, namespace, train_job, worker) (
            (gossipgrad_relayed_rdma_port_lost_total
              unless ignoring (instance, pod) last_over_time(gossipgrad_relayed_rdma_port_lost_total[5m] offset 15m))
            or increase(gossipgrad_relayed_rdma_port_lost_total[15m]))
        )
        > 0
      labels:
        severity: warning
    - alert: GossipGradRdmaErrors
      annotations:
        description: '{{ $value | printf "%.0f" }} work requests failed in the last 15 minutes: {{ $labels.status }}.'
        runbook_url: deploy/monitoring/runbooks.md#gossipgradrdmaerrors
        summary: The RDMA device of worker {{ $labels.worker }} reports errors.
      expr: |-
        sum by (cluster, namespace, worker, status) (
          (gossipgrad_rdma_completion_errors_total unless last_over_time(gossipgrad_rdma_completion_errors_total[5m] offset 15m))
          or increase(gossipgrad_rdma_completion_errors_total[15m])
          or on (cluster, namespace, train_job, worker) (
            (gossipgrad_relayed_rdma_completion_errors_total
              unless ignoring (instance, pod) last_over_time(gossipgrad_relayed_rdma_completion_errors_total[5m] offset 15m))
            or increase(gossipgrad_relayed_rdma_completion_errors_total[15m]))
        )
        > 0
      labels:
        severity: warning
  - name: gossipgrad.gpu
    rules:
    - alert: GossipGradGpuIdleWhileRunning
      annotations:
        description: Job {{ $labels.train_job }} is running, but GPU utilization is {{ $value | humanizePercentage }}. The usual cause is waiting
          for data or for other workers.
        runbook_url: deploy/monitoring/runbooks.md#gossipgradgpuidlewhilerunning
        summary: The GPU of worker {{ $labels.worker }} is mostly idle.
      expr: |-
        (max by (cluster, namespace, train_job, worker) (avg_over_time(gossipgrad_gpu_utilization_ratio[5m])
          or avg_over_time(gossipgrad_relayed_gpu_utilization_ratio[5m]))
        and on (cluster, namespace, train_job) max by (cluster, namespace, train_job) (gossipgrad_job_state{state="running"}) == 1)
        < 0.1
      for: 10m
      labels:
        severity: warning
    - alert: GossipGradGpuMemoryNearFull
      annotations:
        description: Job {{ $labels.train_job }} and any other processes use {{ $value | humanizePercentage }} of it. The next allocation may
          fail.
        runbook_url: deploy/monitoring/runbooks.md#gossipgradgpumemorynearfull
        summary: GPU memory on worker {{ $labels.worker }} is nearly full.
      expr: |-
        max by (cluster, namespace, train_job, worker) (
          gossipgrad_gpu_memory_bytes{state="used"} / ignoring (state) sum without (state) (gossipgrad_gpu_memory_bytes)
          or gossipgrad_relayed_gpu_memory_bytes{state="used"} / ignoring (state) sum without (state) (gossipgrad_relayed_gpu_memory_bytes)
        )
        > 0.95
      for: 5m
      labels:
        severity: warning
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  labels:
    app.kubernetes.io/component: monitoring
    app.kubernetes.io/instance: gossipgrad
    app.kubernetes.io/name: gossipgrad
    app.kubernetes.io/part-of: gossipgrad
    app.kubernetes.io/version: 0.7.0
  name: gossipgrad-recording
spec:
  groups:
  - name: gossipgrad.recording
    rules:
    - expr: |-
        sum by (cluster, namespace, train_job) (rate(gossipgrad_samples_total[5m])
          or on (cluster, namespace, train_job, worker) rate(gossipgrad_relayed_samples_total[5m]))
      record: train_job:gossipgrad_samples:rate5m
    - expr: |-
        sum by (cluster, namespace, train_job) (rate(gossipgrad_flops_total[5m])
          or on (cluster, namespace, train_job, worker) rate(gossipgrad_relayed_flops_total[5m]))
      record: train_job:gossipgrad_flops:rate5m
    - expr: |-
        histogram_quantile(0.5, sum by (cluster, namespace, train_job, le) (rate(gossipgrad_step_duration_seconds_bucket[5m])
          or on (cluster, namespace, train_job, worker) rate(gossipgrad_relayed_step_duration_seconds_bucket[5m])))
      record: train_job:gossipgrad_step_duration_seconds:p50_5m
    - expr: |-
        histogram_quantile(0.99, sum by (cluster, namespace, train_job, le) (rate(gossipgrad_step_duration_seconds_bucket[5m])
          or on (cluster, namespace, train_job, worker) rate(gossipgrad_relayed_step_duration_seconds_bucket[5m])))
      record: train_job:gossipgrad_step_duration_seconds:p99_5m
    - expr: |-
        sum by (cluster, namespace, train_job, worker) (rate(gossipgrad_step_duration_seconds_sum[5m])
          or on (cluster, namespace, train_job, worker) rate(gossipgrad_relayed_step_duration_seconds_sum[5m]))
        / sum by (cluster, namespace, train_job, worker) (rate(gossipgrad_step_duration_seconds_count[5m])
          or on (cluster, namespace, train_job, worker) rate(gossipgrad_relayed_step_duration_seconds_count[5m]))
      record: train_job_worker:gossipgrad_step_duration_seconds:mean5m
    - expr: |-
        (sum by (cluster, namespace, train_job) (rate(gossipgrad_step_phase_seconds_total{phase="comm_wait"}[5m])
          or on (cluster, namespace, train_job, worker) rate(gossipgrad_relayed_step_phase_seconds_total{phase="comm_wait"}[5m]))
        - sum by (cluster, namespace, train_job) (rate(gossipgrad_ring_wait_seconds_total[5m])
          or on (cluster, namespace, train_job, worker) rate(gossipgrad_relayed_ring_wait_seconds_total[5m])))
        / sum by (cluster, namespace, train_job) (rate(gossipgrad_step_phase_seconds_total[5m])
          or on (cluster, namespace, train_job, worker) rate(gossipgrad_relayed_step_phase_seconds_total[5m]))
      record: train_job:gossipgrad_exposed_communication:ratio_rate5m
    - expr: |-
        sum by (cluster, namespace, train_job) (rate(gossipgrad_step_phase_seconds_total{phase!~"comm_wait|mix"}[5m])
          or on (cluster, namespace, train_job, worker) rate(gossipgrad_relayed_step_phase_seconds_total{phase!~"comm_wait|mix"}[5m]))
        / sum by (cluster, namespace, train_job) (rate(gossipgrad_step_phase_seconds_total[5m])
          or on (cluster, namespace, train_job, worker) rate(gossipgrad_relayed_step_phase_seconds_total[5m]))
      record: train_job:gossipgrad_scaling_efficiency:ratio_rate5m
    - expr: |-
        sum by (cluster, namespace, train_job) (rate(gossipgrad_data_stall_seconds_total[5m])
          or on (cluster, namespace, train_job, worker) rate(gossipgrad_relayed_data_stall_seconds_total[5m]))
        / sum by (cluster, namespace, train_job) (rate(gossipgrad_step_phase_seconds_total[5m])
          or on (cluster, namespace, train_job, worker) rate(gossipgrad_relayed_step_phase_seconds_total[5m]))
      record: train_job:gossipgrad_data_stall:ratio_rate5m
    - expr: |-
        sum by (cluster, namespace, train_job) (rate(gossipgrad_gossip_exchanges_total{result!="ok"}[5m])
          or on (cluster, namespace, train_job, worker) rate(gossipgrad_relayed_gossip_exchanges_total{result!="ok"}[5m]))
        / sum by (cluster, namespace, train_job) (rate(gossipgrad_gossip_exchanges_total[5m])
          or on (cluster, namespace, train_job, worker) rate(gossipgrad_relayed_gossip_exchanges_total[5m]))
      record: train_job:gossipgrad_exchanges_missed:ratio_rate5m
    - expr: |-
        sum by (cluster, namespace, train_job) (rate(gossipgrad_gossip_message_age_steps_sum[5m])
          or on (cluster, namespace, train_job, worker) rate(gossipgrad_relayed_gossip_message_age_steps_sum[5m]))
        / sum by (cluster, namespace, train_job) (rate(gossipgrad_gossip_message_age_steps_count[5m])
          or on (cluster, namespace, train_job, worker) rate(gossipgrad_relayed_gossip_message_age_steps_count[5m]))
      record: train_job:gossipgrad_gossip_message_age_steps:mean5m
    - expr: |-
        avg by (cluster, namespace, train_job) (gossipgrad_loss
          or on (cluster, namespace, train_job, worker) gossipgrad_relayed_loss)
        * on (cluster, namespace, train_job) group_left (job_id)
        max by (cluster, namespace, train_job, job_id) (gossipgrad_job_info)
      record: train_job:gossipgrad_loss:avg
    - expr: avg_over_time(train_job:gossipgrad_loss:avg[15m])
      record: train_job:gossipgrad_loss:avg15m
    - expr: |-
        min by (cluster, namespace, train_job) (gossipgrad_loss
          or on (cluster, namespace, train_job, worker) gossipgrad_relayed_loss)
      record: train_job:gossipgrad_loss:min
    - expr: |-
        max by (cluster, namespace, train_job) (gossipgrad_loss
          or on (cluster, namespace, train_job, worker) gossipgrad_relayed_loss)
      record: train_job:gossipgrad_loss:max
    - expr: |-
        max by (cluster, namespace, train_job) (gossipgrad_grad_norm
          or on (cluster, namespace, train_job, worker) gossipgrad_relayed_grad_norm)
        * on (cluster, namespace, train_job) group_left (job_id)
        max by (cluster, namespace, train_job, job_id) (gossipgrad_job_info)
      record: train_job:gossipgrad_grad_norm:max
    - expr: |-
        max by (cluster, namespace, train_job) (gossipgrad_consensus_distance)
        * on (cluster, namespace, train_job) group_left (job_id)
        max by (cluster, namespace, train_job, job_id) (gossipgrad_job_info)
      record: train_job:gossipgrad_consensus_distance:max
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  labels:
    app.kubernetes.io/component: coordinator
    app.kubernetes.io/instance: gossipgrad
    app.kubernetes.io/name: gossipgrad
    app.kubernetes.io/part-of: gossipgrad
    app.kubernetes.io/version: 0.7.0
  name: gossipgrad-coordinator
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: gossipgrad
      app.kubernetes.io/instance: gossipgrad
      app.kubernetes.io/component: coordinator
  endpoints:
  - port: http
    interval: 15s
    scrapeTimeout: 10s
    honorLabels: false
    relabelings:
    - targetLabel: job
      replacement: gossipgrad-coordinator
