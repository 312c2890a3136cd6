# Alerts. deploy/monitoring/runbooks.md explains each one and what to do about it.
# An alert's threshold is the last number in its expression; `for` is how long it must hold. Delete an alert to disable it.
# increase() misses counts from before a series' first scrape, and a job's series start with the job. Rare events therefore use
# `(X unless last_over_time(X[...] offset WINDOW)) or increase(X[WINDOW])`, which counts a series younger than the window in full.
# Each metric of a worker is followed by its relayed twin, for workers that Prometheus does not scrape (deploy/monitoring/metrics.md).
# `ignoring (instance, pod)` keeps old events from looking new when the coordinator's Pod is replaced.
groups:
  - name: gossipgrad.cluster
    rules:
      # Seen in the last day but missing now. Unlike absent(), this works with several installations.
      - alert: GossipGradCoordinatorDown
        expr: |-
          group by (cluster, namespace) (last_over_time(gossipgrad_store_bytes[1d]))
          unless group by (cluster, namespace) (gossipgrad_store_bytes)
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: 'The coordinator is down.'
          description: 'No gg-coordinator has served /metrics for 2 minutes. Running jobs keep training, but new jobs are not accepted and lost workers are not replaced.'
          runbook_url: deploy/monitoring/runbooks.md#gossipgradcoordinatordown

      # The name of the scrape job must contain gossipgrad.
      - alert: GossipGradTargetMissing
        expr: up{job=~".*gossipgrad.*"} == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} does not answer.'
          description: 'Prometheus cannot scrape {{ $labels.instance }} ({{ $labels.job }}): the daemon has exited or hung, or its machine is unreachable.'
          runbook_url: deploy/monitoring/runbooks.md#gossipgradtargetmissing

      - alert: GossipGradWorkerDisconnected
        expr: gossipgrad_coordinator_connected == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: 'Worker {{ $labels.worker }} has no connection to the coordinator.'
          description: 'The worker keeps training, but the coordinator drops it when its lease expires.'
          runbook_url: deploy/monitoring/runbooks.md#gossipgradworkerdisconnected

      - alert: GossipGradWorkersFlapping
        expr: sum by (cluster, namespace) (increase(gossipgrad_view_changes_total{change="lost"}[30m])) > 3
        labels:
          severity: warning
        annotations:
          summary: 'Workers are being lost repeatedly.'
          description: 'Running jobs lost a worker {{ $value | printf "%.0f" }} times in the last 30 minutes.'
          runbook_url: deploy/monitoring/runbooks.md#gossipgradworkersflapping

      # Half the default --lease-seconds.
      - alert: GossipGradHeartbeatsLate
        expr: max by (cluster, namespace) (avg_over_time(gossipgrad_heartbeat_age_seconds[5m])) > 1.5
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'Worker heartbeats are late.'
          description: 'The highest heartbeat age averaged {{ $value | humanizeDuration }} over 5 minutes. A worker whose lease expires is removed from its job.'
          runbook_url: deploy/monitoring/runbooks.md#gossipgradheartbeatslate

      - alert: GossipGradVersionSkew
        expr: count by (cluster, namespace) (count by (cluster, namespace, version) (gossipgrad_build_info or gossipgrad_relayed_build_info)) > 1
        for: 1h
        labels:
          severity: info
        annotations:
          summary: 'Daemons are running {{ $value }} different versions.'
          description: 'An upgrade has not finished.'
          runbook_url: deploy/monitoring/runbooks.md#gossipgradversionskew

      # Seven days.
      - alert: GossipGradCertificateExpiringSoon
        expr: |-
          min by (cluster, namespace, certificate) (gossipgrad_certificate_expiry_seconds or gossipgrad_relayed_certificate_expiry_seconds)
          < 604800
        labels:
          severity: warning
        annotations:
          summary: 'The certificate {{ $labels.certificate }} expires in {{ $value | humanizeDuration }}.'
          description: 'Once it expires, daemons that present it are rejected. Renewed files are reloaded without a restart.'
          runbook_url: deploy/monitoring/runbooks.md#gossipgradcertificateexpiringsoon

      - alert: GossipGradStoreFailing
        expr: min by (cluster, namespace) (gossipgrad_store_writable) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'The coordinator cannot write to its store.'
          description: 'Submissions and other requests are rejected. Running jobs continue, but their state is kept only in memory. A full disk is a common cause.'
          runbook_url: deploy/monitoring/runbooks.md#gossipgradstorefailing

      - alert: GossipGradStoreSlow
        expr: |-
          histogram_quantile(0.99, sum by (cluster, namespace, le) (rate(gossipgrad_store_commit_duration_seconds_bucket[5m])))
          > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'Writes to the coordinator''s store take {{ $value | humanizeDuration }}.'
          description: 'This is the 99th percentile. The coordinator makes no decisions during a write.'
          runbook_url: deploy/monitoring/runbooks.md#gossipgradstoreslow

      - alert: GossipGradFilesNearFull
        expr: max by (cluster, namespace) (gossipgrad_files_bytes / (gossipgrad_files_bytes + gossipgrad_files_room_bytes)) > 0.9
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The coordinator has little room for files.'
          description: 'Stored files take {{ $value | humanizePercentage }} of their room. Code, checkpoints and models that do not fit are rejected.'
          runbook_url: deploy/monitoring/runbooks.md#gossipgradfilesnearfull
  - name: gossipgrad.jobs
    rules:
      # Fires for an hour. A resubmitted job that fails again fires again.
      - alert: GossipGradJobFailed
        expr: |-
          max by (cluster, namespace, train_job) (gossipgrad_job_state{state="failed"}) == 1
          unless (
            min by (cluster, namespace, train_job) (min_over_time(gossipgrad_job_state{state="failed"}[1h])) == 1
            and max by (cluster, namespace, train_job) (gossipgrad_job_state{state="failed"} offset 1h)
          )
        labels:
          severity: warning
        annotations:
          summary: 'Job {{ $labels.train_job }} has failed.'
          description: '`ggctl describe job {{ $labels.train_job }}` says why.'
          runbook_url: deploy/monitoring/runbooks.md#gossipgradjobfailed

      - alert: GossipGradJobStalled
        expr: |-
          max by (cluster, namespace, train_job) (gossipgrad_job_state{state="running"}) == 1
          and sum by (cluster, namespace, train_job) (changes(gossipgrad_job_progress_ratio[10m])) == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: 'Job {{ $labels.train_job }} is stalled.'
          description: 'It is running, and its slowest worker has not finished a step for 10 minutes.'
          runbook_url: deploy/monitoring/runbooks.md#gossipgradjobstalled

      - alert: GossipGradWorkersBelowMinimum
        expr: |-
          max by (cluster, namespace, train_job) (gossipgrad_job_workers < gossipgrad_job_workers_min)
          and max by (cluster, namespace, train_job) (gossipgrad_job_state{state="running"}) == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'Job {{ $labels.train_job }} has {{ $value }} workers, fewer than it asked for.'
          description: 'The job lost workers and continues with the rest. No suitable replacement is idle.'
          runbook_url: deploy/monitoring/runbooks.md#gossipgradworkersbelowminimum

      # Half an hour. A suspended run does not count until half an hour after its first worker has returned.
      - alert: GossipGradQueueWaitLong
        expr: |-
          (max by (cluster, namespace, train_job) (gossipgrad_job_queue_wait_seconds)
          and max by (cluster, namespace, train_job) (gossipgrad_job_state{state="pending"}) == 1
          unless max by (cluster, namespace, train_job) (max_over_time(gossipgrad_job_suspended[30m])) == 1)
          > 1800
        labels:
          severity: warning
        annotations:
          summary: 'Job {{ $labels.train_job }} has waited for workers for {{ $value | humanizeDuration }}.'
          description: 'Too few idle workers meet the requirements of the job.'
          runbook_url: deploy/monitoring/runbooks.md#gossipgradqueuewaitlong

      - alert: GossipGradStraggler
        expr: max by (cluster, namespace, train_job, worker) (gossipgrad_straggler_score) > 1.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'Worker {{ $labels.worker }} is slow.'
          description: 'It takes {{ $value | printf "%.1f" }} times as long as the median worker of job {{ $labels.train_job }}, excluding time spent waiting for others.'
          runbook_url: deploy/monitoring/runbooks.md#gossipgradstraggler

      - alert: GossipGradDataStarved
        expr: train_job:gossipgrad_data_stall:ratio_rate5m > 0.2
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'Job {{ $labels.train_job }} is waiting for data.'
          description: 'Its workers spend {{ $value | humanizePercentage }} of their time waiting for the next batch.'
          runbook_url: deploy/monitoring/runbooks.md#gossipgraddatastarved
  - name: gossipgrad.training
    rules:
      - alert: GossipGradLossNonFinite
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
        annotations:
          summary: 'The loss of job {{ $labels.train_job }} is not finite.'
          description: 'Worker {{ $labels.worker }} found NaN or infinite values in its loss or weights.'
          runbook_url: deploy/monitoring/runbooks.md#gossipgradlossnonfinite

      # Adding 0.1 to both terms keeps noise in a loss near 0 from firing the alert.
      - alert: GossipGradLossDiverging
        expr: |-
          (train_job:gossipgrad_loss:avg15m + 0.1) / (min_over_time(train_job:gossipgrad_loss:avg15m[1h]) + 0.1)
          > 2
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The loss of job {{ $labels.train_job }} is rising.'
          description: 'The loss is {{ $value | printf "%.1f" }} times its minimum of the last hour.'
          runbook_url: deploy/monitoring/runbooks.md#gossipgradlossdiverging

      # Uses medians, because a single step can have ten times the usual norm.
      - alert: GossipGradGradNormExploding
        expr: |-
          quantile_over_time(0.5, train_job:gossipgrad_grad_norm:max[5m]) / quantile_over_time(0.5, train_job:gossipgrad_grad_norm:max[1h])
          > 10
        labels:
          severity: warning
        annotations:
          summary: 'The gradients of job {{ $labels.train_job }} are exploding.'
          description: 'The median gradient norm over 5 minutes is {{ $value | printf "%.0f" }} times that of the last hour.'
          runbook_url: deploy/monitoring/runbooks.md#gossipgradgradnormexploding

      - alert: GossipGradCheckpointsFailing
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
        annotations:
          summary: 'Worker {{ $labels.worker }} cannot write checkpoints.'
          description: '{{ $value | humanizePercentage }} of its checkpoint writes failed in the last hour. Job {{ $labels.train_job }} keeps training, but risks losing all progress since the last complete checkpoint.'
          runbook_url: deploy/monitoring/runbooks.md#gossipgradcheckpointsfailing

      # Two hours.
      - alert: GossipGradCheckpointTooOld
        expr: |-
          time() - min by (cluster, namespace, train_job) (
            gossipgrad_checkpoint_last_success_timestamp_seconds or gossipgrad_relayed_checkpoint_last_success_timestamp_seconds
          )
          > 7200
        labels:
          severity: warning
        annotations:
          summary: 'The last checkpoint of job {{ $labels.train_job }} is {{ $value | humanizeDuration }} old.'
          description: 'If all its workers fail, the job loses the progress made since then.'
          runbook_url: deploy/monitoring/runbooks.md#gossipgradcheckpointtooold
  - name: gossipgrad.exchange
    rules:
      - alert: GossipGradExchangeFailures
        expr: train_job:gossipgrad_exchanges_missed:ratio_rate5m > 0.05
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'Workers of job {{ $labels.train_job }} are missing exchanges.'
          description: '{{ $value | humanizePercentage }} of scheduled exchanges did not happen, so the replicas learn less from each other.'
          runbook_url: deploy/monitoring/runbooks.md#gossipgradexchangefailures

      - alert: GossipGradConsensusDistanceGrowing
        expr: |-
          avg_over_time(train_job:gossipgrad_consensus_distance:max[15m])
          / avg_over_time(train_job:gossipgrad_consensus_distance:max[15m] offset 1h)
          > 3
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'The replicas of job {{ $labels.train_job }} are drifting apart.'
          description: 'Their distance from their mean is {{ $value | printf "%.1f" }} times what it was an hour ago.'
          runbook_url: deploy/monitoring/runbooks.md#gossipgradconsensusdistancegrowing

      - alert: GossipGradStalenessHigh
        expr: train_job:gossipgrad_gossip_message_age_steps:mean5m > 4
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'Workers of job {{ $labels.train_job }} are mixing stale models.'
          description: 'Received models are {{ $value | printf "%.1f" }} steps old on average.'
          runbook_url: deploy/monitoring/runbooks.md#gossipgradstalenesshigh

      - alert: GossipGradTransportFellBack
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
        annotations:
          summary: 'Worker {{ $labels.worker }} has lost RDMA to a peer.'
          description: 'Job {{ $labels.train_job }} has fallen back to TCP or to fewer RDMA ports.'
          runbook_url: deploy/monitoring/runbooks.md#gossipgradtransportfellback

      - alert: GossipGradRdmaErrors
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
        annotations:
          summary: 'The RDMA device of worker {{ $labels.worker }} reports errors.'
          description: '{{ $value | printf "%.0f" }} work requests failed in the last 15 minutes: {{ $labels.status }}.'
          runbook_url: deploy/monitoring/runbooks.md#gossipgradrdmaerrors
  - name: gossipgrad.gpu
    rules:
      # Utilization is not available for MIG slices.
      - alert: GossipGradGpuIdleWhileRunning
        expr: |-
          (max by (cluster, namespace, train_job, worker) (avg_over_time(gossipgrad_gpu_utilization_ratio[5m])
            or avg_over_time(gossipgrad_relayed_gpu_utilization_ratio[5m]))
          and on (cluster, namespace, train_job) max by (cluster, namespace, train_job) (gossipgrad_job_state{state="running"}) == 1)
          < 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'The GPU of worker {{ $labels.worker }} is mostly idle.'
          description: 'Job {{ $labels.train_job }} is running, but GPU utilization is {{ $value | humanizePercentage }}. The usual cause is waiting for data or for other workers.'
          runbook_url: deploy/monitoring/runbooks.md#gossipgradgpuidlewhilerunning

      - alert: GossipGradGpuMemoryNearFull
        expr: |-
          max by (cluster, namespace, train_job, worker) (
            gossipgrad_gpu_memory_bytes{state="used"} / ignoring (state) sum without (state) (gossipgrad_gpu_memory_bytes)
            or gossipgrad_relayed_gpu_memory_bytes{state="used"} / ignoring (state) sum without (state) (gossipgrad_relayed_gpu_memory_bytes)
          )
          > 0.95
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'GPU memory on worker {{ $labels.worker }} is nearly full.'
          description: 'Job {{ $labels.train_job }} and any other processes use {{ $value | humanizePercentage }} of it. The next allocation may fail.'
          runbook_url: deploy/monitoring/runbooks.md#gossipgradgpumemorynearfull
