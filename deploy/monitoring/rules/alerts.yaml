# Alerts. docs/runbooks.md says of each what it means and what to do.
# To change one: the limit is the last number of its expression, `for` is how long it must hold. To drop one: delete it.
# increase() misses what was counted before the first scrape of a series, and those of a job begin with the job. So rare events are counted as
# `(X unless last_over_time(X[...] offset WINDOW)) or increase(X[WINDOW])`: all of a series that is younger than the window.
groups:
  - name: gossipgrad.cluster
    rules:
      # Was there within a day, and is not now: also right for several installations, which absent() is not.
      - alert: GossipGradCoordinatorDown
        expr: |-
          group by (cluster, namespace) (last_over_time(gossipgrad_store_bytes[1d]))
          unless group by (cluster, namespace) (gossipgrad_store_bytes)
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: 'The coordinator is gone.'
          description: 'No /metrics of a gg-coordinator for 2 minutes. Running jobs train on; nothing new is accepted, and lost workers are not replaced.'
          runbook_url: docs/runbooks.md#gossipgradcoordinatordown

      # By the name of the scrape job, which must have gossipgrad in it.
      - alert: GossipGradTargetMissing
        expr: up{job=~".*gossipgrad.*"} == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} does not answer.'
          description: 'Prometheus cannot read /metrics of {{ $labels.instance }} ({{ $labels.job }}): the daemon has ended or hangs, or its machine cannot be reached.'
          runbook_url: docs/runbooks.md#gossipgradtargetmissing

      - alert: GossipGradWorkerDisconnected
        expr: gossipgrad_coordinator_connected == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: 'Worker {{ $labels.worker }} has no connection to the coordinator.'
          description: 'It trains on, and is given up by the coordinator when its lease is over.'
          runbook_url: docs/runbooks.md#gossipgradworkerdisconnected

      - alert: GossipGradWorkersFlapping
        expr: sum by (cluster, namespace) (increase(gossipgrad_view_changes_total{change="lost"}[30m])) > 3
        labels:
          severity: warning
        annotations:
          summary: 'Workers are lost again and again.'
          description: 'Running jobs went on {{ $value | printf "%.0f" }} times without a worker in the last 30 minutes.'
          runbook_url: docs/runbooks.md#gossipgradworkersflapping

      # Half of what --lease-seconds is without being set.
      - alert: GossipGradHeartbeatsLate
        expr: max by (cluster, namespace) (avg_over_time(gossipgrad_heartbeat_age_seconds[5m])) > 1.5
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'Heartbeats of workers come late.'
          description: 'The oldest heartbeat was {{ $value | humanizeDuration }} old on the average of 5 minutes. A worker whose lease runs out is lost to its job.'
          runbook_url: docs/runbooks.md#gossipgradheartbeatslate

      - alert: GossipGradVersionSkew
        expr: count by (cluster, namespace) (count by (cluster, namespace, version) (gossipgrad_build_info)) > 1
        for: 1h
        labels:
          severity: info
        annotations:
          summary: 'Daemons of {{ $value }} versions run together.'
          description: 'An upgrade has not come to its end.'
          runbook_url: docs/runbooks.md#gossipgradversionskew

      # Seven days.
      - alert: GossipGradCertificateExpiringSoon
        expr: min by (cluster, namespace, certificate) (gossipgrad_certificate_expiry_seconds) < 604800
        labels:
          severity: warning
        annotations:
          summary: 'The certificate {{ $labels.certificate }} expires in {{ $value | humanizeDuration }}.'
          description: 'Afterwards the daemons that show it are refused by all others. Files that are renewed are taken without a restart.'
          runbook_url: docs/runbooks.md#gossipgradcertificateexpiringsoon

      - alert: GossipGradStoreFailing
        expr: min by (cluster, namespace) (gossipgrad_store_writable) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'The coordinator cannot write to its store.'
          description: 'Submits and other requests are refused, running jobs go on. What happens to them is kept in memory only. Often the disk is full.'
          runbook_url: docs/runbooks.md#gossipgradstorefailing

      - alert: GossipGradStoreSlow
        expr: |-
          histogram_quantile(0.99, sum by (cluster, namespace, le) (rate(gossipgrad_store_commit_duration_seconds_bucket[5m])))
          > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'Writes to the coordinator''s store take {{ $value | humanizeDuration }}.'
          description: '99 of 100 are done in that time. The coordinator decides nothing while it writes.'
          runbook_url: docs/runbooks.md#gossipgradstoreslow
  - name: gossipgrad.jobs
    rules:
      # For an hour. A job that failed, was submitted again and failed again counts anew.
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
          runbook_url: docs/runbooks.md#gossipgradjobfailed

      - alert: GossipGradJobStalled
        expr: |-
          max by (cluster, namespace, train_job) (gossipgrad_job_state{state="running"}) == 1
          and sum by (cluster, namespace, train_job) (changes(gossipgrad_job_progress_ratio[10m])) == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: 'Job {{ $labels.train_job }} stands still.'
          description: 'It is running, and its slowest worker has not finished a step for 10 minutes.'
          runbook_url: docs/runbooks.md#gossipgradjobstalled

      - alert: GossipGradWorkersBelowMinimum
        expr: |-
          max by (cluster, namespace, train_job) (gossipgrad_job_workers < gossipgrad_job_workers_min)
          and max by (cluster, namespace, train_job) (gossipgrad_job_state{state="running"}) == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'Job {{ $labels.train_job }} has {{ $value }} workers, fewer than it asked for.'
          description: 'It has lost some and goes on with the others. No worker that could take their place is idle.'
          runbook_url: docs/runbooks.md#gossipgradworkersbelowminimum

      # Half an hour.
      - alert: GossipGradQueueWaitLong
        expr: |-
          (max by (cluster, namespace, train_job) (gossipgrad_job_queue_wait_seconds)
          and max by (cluster, namespace, train_job) (gossipgrad_job_state{state="pending"}) == 1)
          > 1800
        labels:
          severity: warning
        annotations:
          summary: 'Job {{ $labels.train_job }} has waited for workers for {{ $value | humanizeDuration }}.'
          description: 'Fewer workers are idle than it needs, or they are not what it needs.'
          runbook_url: docs/runbooks.md#gossipgradqueuewaitlong

      - alert: GossipGradStraggler
        expr: max by (cluster, namespace, train_job, worker) (gossipgrad_straggler_score) > 1.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'Worker {{ $labels.worker }} is slow.'
          description: 'Its own work takes {{ $value | printf "%.1f" }} times as long as that of the median worker of job {{ $labels.train_job }}; waiting for others is not in it.'
          runbook_url: docs/runbooks.md#gossipgradstraggler

      - alert: GossipGradDataStarved
        expr: train_job:gossipgrad_data_stall:ratio_rate5m > 0.2
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'Job {{ $labels.train_job }} waits for its data.'
          description: 'Its workers spend {{ $value | humanizePercentage }} of their time waiting for the next batch.'
          runbook_url: docs/runbooks.md#gossipgraddatastarved
  - name: gossipgrad.training
    rules:
      - alert: GossipGradLossNonFinite
        expr: |-
          sum by (cluster, namespace, train_job, worker) (
            (gossipgrad_nonfinite_total{kind=~"loss|weights"} unless last_over_time(gossipgrad_nonfinite_total{kind=~"loss|weights"}[5m] offset 10m))
            or increase(gossipgrad_nonfinite_total{kind=~"loss|weights"}[10m])
          )
          > 0
        labels:
          severity: critical
        annotations:
          summary: 'The loss of job {{ $labels.train_job }} is no number any more.'
          description: 'Worker {{ $labels.worker }} has met NaN or infinite values in its loss or weights.'
          runbook_url: docs/runbooks.md#gossipgradlossnonfinite

      # 0.1 on both sides: a loss near 0 doubles by chance.
      - alert: GossipGradLossDiverging
        expr: |-
          (train_job:gossipgrad_loss:avg15m + 0.1) / (min_over_time(train_job:gossipgrad_loss:avg15m[1h]) + 0.1)
          > 2
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The loss of job {{ $labels.train_job }} rises.'
          description: 'It is {{ $value | printf "%.1f" }} times as high as the lowest of the last hour.'
          runbook_url: docs/runbooks.md#gossipgradlossdiverging

      # Medians: single steps may well have ten times the usual.
      - alert: GossipGradGradNormExploding
        expr: |-
          quantile_over_time(0.5, train_job:gossipgrad_grad_norm:max[5m]) / quantile_over_time(0.5, train_job:gossipgrad_grad_norm:max[1h])
          > 10
        labels:
          severity: warning
        annotations:
          summary: 'The gradients of job {{ $labels.train_job }} explode.'
          description: 'The median of their norm over 5 minutes is {{ $value | printf "%.0f" }} times that of the last hour.'
          runbook_url: docs/runbooks.md#gossipgradgradnormexploding

      - alert: GossipGradCheckpointsFailing
        expr: |-
          sum by (cluster, namespace, train_job, worker) (
            (gossipgrad_checkpoints_total{result="failed"} unless last_over_time(gossipgrad_checkpoints_total{result="failed"}[5m] offset 1h))
            or increase(gossipgrad_checkpoints_total{result="failed"}[1h])
          )
          / sum by (cluster, namespace, train_job, worker) (
            (gossipgrad_checkpoints_total unless last_over_time(gossipgrad_checkpoints_total[5m] offset 1h))
            or increase(gossipgrad_checkpoints_total[1h])
          )
          > 0.5
        labels:
          severity: warning
        annotations:
          summary: 'Worker {{ $labels.worker }} cannot write checkpoints.'
          description: '{{ $value | humanizePercentage }} of those of the last hour failed. Job {{ $labels.train_job }} trains on, and would lose what it has learnt since the last whole one.'
          runbook_url: docs/runbooks.md#gossipgradcheckpointsfailing

      # Two hours.
      - alert: GossipGradCheckpointTooOld
        expr: time() - min by (cluster, namespace, train_job) (gossipgrad_checkpoint_last_success_timestamp_seconds) > 7200
        labels:
          severity: warning
        annotations:
          summary: 'The last checkpoint of job {{ $labels.train_job }} is {{ $value | humanizeDuration }} old.'
          description: 'So much work is lost when all of its workers are.'
          runbook_url: docs/runbooks.md#gossipgradcheckpointtooold
  - name: gossipgrad.exchange
    rules:
      - alert: GossipGradExchangeFailures
        expr: train_job:gossipgrad_exchanges_missed:ratio_rate5m > 0.05
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'Workers of job {{ $labels.train_job }} miss exchanges.'
          description: '{{ $value | humanizePercentage }} of the exchanges that were due did not take place. The replicas learn less from each other.'
          runbook_url: docs/runbooks.md#gossipgradexchangefailures

      - alert: GossipGradConsensusDistanceGrowing
        expr: |-
          avg_over_time(train_job:gossipgrad_consensus_distance:max[15m])
          / avg_over_time(train_job:gossipgrad_consensus_distance:max[15m] offset 1h)
          > 3
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'The replicas of job {{ $labels.train_job }} drift apart.'
          description: 'Their distance from their mean is {{ $value | printf "%.1f" }} times what it was an hour ago.'
          runbook_url: docs/runbooks.md#gossipgradconsensusdistancegrowing

      - alert: GossipGradStalenessHigh
        expr: train_job:gossipgrad_gossip_message_age_steps:mean5m > 4
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'Models that workers of job {{ $labels.train_job }} mix are old.'
          description: 'They were sent {{ $value | printf "%.1f" }} steps before on the average.'
          runbook_url: docs/runbooks.md#gossipgradstalenesshigh

      - alert: GossipGradTransportFellBack
        expr: |-
          sum by (cluster, namespace, train_job, worker) (
            (gossipgrad_rdma_lost_total unless last_over_time(gossipgrad_rdma_lost_total[5m] offset 15m))
            or increase(gossipgrad_rdma_lost_total[15m])
          )
          + sum by (cluster, namespace, train_job, worker) (
            (gossipgrad_rdma_port_lost_total unless last_over_time(gossipgrad_rdma_port_lost_total[5m] offset 15m))
            or increase(gossipgrad_rdma_port_lost_total[15m])
          )
          > 0
        labels:
          severity: warning
        annotations:
          summary: 'Worker {{ $labels.worker }} has lost RDMA to a peer.'
          description: 'Messages of job {{ $labels.train_job }} go over TCP, or over fewer ports than there are.'
          runbook_url: docs/runbooks.md#gossipgradtransportfellback

      - alert: GossipGradRdmaErrors
        expr: |-
          sum by (cluster, namespace, worker, status) (
            (gossipgrad_rdma_completion_errors_total unless last_over_time(gossipgrad_rdma_completion_errors_total[5m] offset 15m))
            or increase(gossipgrad_rdma_completion_errors_total[15m])
          )
          > 0
        labels:
          severity: warning
        annotations:
          summary: 'The RDMA device of worker {{ $labels.worker }} reports errors.'
          description: '{{ $value | printf "%.0f" }} work requests of the last 15 minutes ended with: {{ $labels.status }}.'
          runbook_url: docs/runbooks.md#gossipgradrdmaerrors
  - name: gossipgrad.gpu
    rules:
      # Of a part of a GPU (MIG) it is not known.
      - alert: GossipGradGpuIdleWhileRunning
        expr: |-
          (max by (cluster, namespace, train_job, worker) (avg_over_time(gossipgrad_gpu_utilization_ratio[5m]))
          and on (cluster, namespace, train_job) max by (cluster, namespace, train_job) (gossipgrad_job_state{state="running"}) == 1)
          < 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'The GPU of worker {{ $labels.worker }} has little to do.'
          description: 'Job {{ $labels.train_job }} runs, and the GPU computes for {{ $value | humanizePercentage }} of the time. Mostly it waits for data, or for other workers.'
          runbook_url: docs/runbooks.md#gossipgradgpuidlewhilerunning

      - alert: GossipGradGpuMemoryNearFull
        expr: |-
          max by (cluster, namespace, train_job, worker) (
            gossipgrad_gpu_memory_bytes{state="used"} / ignoring (state) sum without (state) (gossipgrad_gpu_memory_bytes)
          )
          > 0.95
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The memory of the GPU of worker {{ $labels.worker }} is nearly full.'
          description: '{{ $value | humanizePercentage }} of it are taken, by job {{ $labels.train_job }} and whoever else uses it. The next who asks for more may get nothing.'
          runbook_url: docs/runbooks.md#gossipgradgpumemorynearfull
