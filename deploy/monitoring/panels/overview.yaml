uid: gossipgrad-overview
title: GossipGraD / Cluster overview
description: What runs, what waits, and whether the coordinator and its workers are well.
variables: [job, instance]
rows:
  - title: Now
    height: 4
    width: 4
    panels:
      - title: Jobs running
        kind: stat
        unit: short
        description: Jobs that have their workers and train now.
        queries:
          running: sum(gossipgrad_jobs{state="running"})
      - title: Jobs waiting
        kind: stat
        unit: short
        description: Jobs that have not got their workers yet. `ggctl describe job` says what they wait for.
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
        description: Workers that are registered with the coordinator, with a job or without.
        queries:
          workers: sum(gossipgrad_workers)
      - title: Samples per second
        kind: stat
        unit: short
        description: What all jobs together train on.
        queries:
          samples: sum(rate(gossipgrad_samples_total[$__rate_interval])) or vector(0)
      - title: Alerts
        kind: stat
        unit: short
        description: Alerts of GossipGraD that fire now. docs/runbooks.md says what to do about each.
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
        description: Every job on record. Its name leads to its page.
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
      - title: Changes of members
        kind: bars
        unit: short
        description: Times that a running job went on with other workers, by reason, or began again from a checkpoint (docs/elasticity.md).
        queries:
          "{{change}}": sum by (change) (increase(gossipgrad_view_changes_total[$__rate_interval]))
          job restarted: sum(increase(gossipgrad_job_restarts_total[$__rate_interval]))
      - title: Oldest heartbeat
        unit: s
        description: A worker whose heartbeats stay away for longer than its lease (3 s unless set) is lost.
        queries:
          oldest: max(gossipgrad_heartbeat_age_seconds)

  - title: Coordinator
    width: 6
    panels:
      - title: Calls
        unit: reqps
        description: Finished calls of clients and workers by method, the ten most frequent ones. A stream counts when it ends.
        queries:
          "{{grpc_method}}": topk(10, sum by (grpc_method) (rate(grpc_server_handled_total[$__rate_interval])))
      - title: Refused calls
        unit: reqps
        description: Calls that did not end well, by gRPC's code.
        queries:
          "{{grpc_code}}": sum by (grpc_code) (rate(grpc_server_handled_total{grpc_code!="OK"}[$__rate_interval])) or vector(0)
      - title: Writes to the store
        unit: s
        scale: log
        description: Time of one durable write. The coordinator decides nothing while it writes.
        queries:
          half: histogram_quantile(0.5, sum by (le) (rate(gossipgrad_store_commit_duration_seconds_bucket[$__range])))
          99 of 100: histogram_quantile(0.99, sum by (le) (rate(gossipgrad_store_commit_duration_seconds_bucket[$__range])))
      - title: Size of the store
        unit: bytes
        min: 0
        description: The file that keeps jobs over restarts.
        queries:
          size: sum(gossipgrad_store_bytes)

  - title: Daemons
    width: 6
    panels:
      - title: CPU
        unit: short
        description: Processors that a daemon keeps busy, the twenty busiest.
        queries:
          "{{instance}}": topk(20, rate(process_cpu_seconds_total[$__rate_interval]) and on (job, instance) gossipgrad_build_info)
      - title: Memory
        unit: bytes
        min: 0
        description: Resident memory, the twenty largest daemons.
        queries:
          "{{instance}}": topk(20, process_resident_memory_bytes and on (job, instance) gossipgrad_build_info)
      - title: Warnings and errors
        kind: bars
        unit: short
        description: Lines of these levels in the logs of all daemons.
        queries:
          "{{level}}": sum by (level) (increase(gossipgrad_log_messages_total{level=~"warning|error"}[$__rate_interval]))
      - title: Certificates
        unit: s
        description: Time until they expire, the five that do so first. Only where connections are secured (docs/security.md).
        queries:
          "{{certificate}}": bottomk(5, min by (certificate) (gossipgrad_certificate_expiry_seconds))
