uid: gossipgrad-overview
title: GossipGraD / Cluster overview
description: Running and pending jobs, and the health of the coordinator and workers.
variables: [job, instance]
rows:
  - title: Now
    height: 4
    width: 3
    panels:
      - title: Jobs running
        kind: stat
        unit: short
        description: Jobs that are currently training.
        queries:
          running: sum(gossipgrad_jobs{state="running"})
      - title: Jobs waiting
        kind: stat
        unit: short
        description: Jobs waiting for workers. `ggctl describe job` shows why.
        limits: {1: orange}
        queries:
          waiting: sum(gossipgrad_jobs{state="pending"})
      - title: Jobs failed
        kind: stat
        unit: short
        decimals: 0
        description: Jobs that failed in the time shown.
        limits: {1: red}
        queries:
          failed: sum(increase(gossipgrad_jobs_finished_total{state="failed"}[$__range]))
      - title: Workers
        kind: stat
        unit: short
        description: Workers registered with the coordinator, busy or idle.
        queries:
          workers: sum(gossipgrad_workers)
      - title: Workers wanted
        kind: stat
        unit: short
        description: Workers that the pool needs for its running and pending jobs. Runs with their own workers do not count.
        queries:
          wanted: sum(gossipgrad_pool_workers_wanted)
      - title: Workers without metrics
        kind: stat
        unit: short
        description: >-
          Workers that the other panels omit. They are over the limit of `gg-coordinator --relayed-workers`.
          Let Prometheus scrape them.
        limits: {1: orange}
        queries:
          workers: clamp_min(sum(gossipgrad_workers{state!="absent"}) - (count(gossipgrad_worker_info) or vector(0)), 0)
      - title: Samples per second
        kind: stat
        unit: short
        description: Combined throughput of all jobs.
        queries:
          samples: sum(rate(gossipgrad_samples_total[$__rate_interval])) or vector(0)
      - title: Alerts
        kind: stat
        unit: short
        description: GossipGraD alerts that are firing. deploy/monitoring/runbooks.md says what to do about each.
        limits: {1: red}
        queries:
          alerts: count(ALERTS{alertname=~"GossipGrad.+", alertstate="firing"}) or vector(0)

  - title: Jobs
    height: 9
    panels:
      - title: Jobs
        kind: table
        width: 16
        unit: short
        description: Every job on record. Click a name to open its dashboard.
        queries:
          "{{state}}": max by (train_job, state) (gossipgrad_job_state) == 1
          "{{algorithm}}": max by (train_job, model, algorithm) (gossipgrad_job_info)
          Progress: max by (train_job) (gossipgrad_job_progress_ratio)
          Workers: max by (train_job) (gossipgrad_job_workers)
          Waited: max by (train_job) (gossipgrad_job_queue_wait_seconds)
        units: {Progress: percentunit, Waited: s}
        rename: {train_job: Job, state: State, model: Model, algorithm: Method}
        links: {Job: "/d/gossipgrad-job?var-train_job=${__value.text}&${__url_time_range}"}
      - title: Jobs by state
        kind: stacked
        unit: short
        description: Jobs on record, by state, over time.
        queries:
          "{{state}}": sum by (state) (gossipgrad_jobs)

  - title: Workers
    panels:
      - title: Workers by state
        kind: stacked
        unit: short
        description: Idle workers can take a job; absent ones belong to a job and are not connected.
        queries:
          "{{state}}": sum by (state) (gossipgrad_workers)
      - title: Membership changes
        kind: bars
        unit: short
        description: Changes to the workers of running jobs, by reason, and restarts from a checkpoint (docs/stops.md).
        queries:
          "{{change}}": sum by (change) (increase(gossipgrad_view_changes_total[$__rate_interval]))
          job restarted: sum(increase(gossipgrad_job_restarts_total[$__rate_interval]))
      - title: Oldest heartbeat
        unit: s
        description: A worker is lost if it sends no heartbeat for longer than its lease (3 s by default).
        queries:
          oldest: max(gossipgrad_heartbeat_age_seconds)

  - title: Coordinator
    width: 6
    panels:
      - title: Calls
        unit: reqps
        description: Completed client and worker calls for the ten most frequent methods. A stream counts when it ends.
        queries:
          "{{grpc_method}}": topk(10, sum by (grpc_method) (rate(grpc_server_handled_total[$__rate_interval])))
      - title: Failed calls
        unit: reqps
        description: Failed calls, by gRPC status code.
        queries:
          "{{grpc_code}}": sum by (grpc_code) (rate(grpc_server_handled_total{grpc_code!="OK"}[$__rate_interval])) or vector(0)
      - title: Writes to the store
        unit: s
        scale: log
        description: Duration of one durable write. The coordinator makes no decisions during a write.
        queries:
          half: histogram_quantile(0.5, sum by (le) (rate(gossipgrad_store_commit_duration_seconds_bucket[$__range])))
          99 of 100: histogram_quantile(0.99, sum by (le) (rate(gossipgrad_store_commit_duration_seconds_bucket[$__range])))
      - title: Size of the store
        unit: bytes
        min: 0
        description: Size of the file that keeps jobs across restarts.
        queries:
          size: sum(gossipgrad_store_bytes)

  - title: Stored files
    width: 12
    needs: a coordinator that keeps files (--store or --state-dir)
    panels:
      - title: Stored files
        unit: bytes
        min: 0
        description: Size of the uploaded code, checkpoints, models, outputs and logs. `ggctl delete` removes those of a job.
        queries:
          stored: sum(gossipgrad_files_bytes)
      - title: Room for files
        unit: bytes
        min: 0
        description: What is left of `--files-gib` or of the disk, whichever is smaller.
        queries:
          room: min(gossipgrad_files_room_bytes)

  - title: Daemons
    width: 6
    panels:
      - title: CPU
        unit: short
        description: CPU cores used per scraped daemon. Top 20.
        queries:
          "{{instance}}": topk(20, rate(process_cpu_seconds_total[$__rate_interval]) and on (job, instance) gossipgrad_build_info)
      - title: Memory
        unit: bytes
        min: 0
        description: Resident memory per scraped daemon. Top 20.
        queries:
          "{{instance}}": topk(20, process_resident_memory_bytes and on (job, instance) gossipgrad_build_info)
      - title: Warnings and errors
        kind: bars
        unit: short
        description: Warnings and errors logged by all daemons.
        queries:
          "{{level}}": sum by (level) (increase(gossipgrad_log_messages_total{level=~"warning|error"}[$__rate_interval]))
      - title: Certificates
        unit: s
        description: Time left on the five certificates that expire first.
        needs: TLS
        queries:
          "{{certificate}}": bottomk(5, min by (certificate) (gossipgrad_certificate_expiry_seconds))
