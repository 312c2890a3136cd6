uid: gossipgrad-worker
title: GossipGraD / Worker
description: Configuration, time breakdown and resource use of one worker, or of several side by side.
variables: [job, train_job, worker]
rows:
  - title: Overview
    height: 6
    panels:
      - title: Workers
        kind: table
        width: 16
        unit: short
        description: Details of the first 50 selected workers.
        queries:
          "{{host}}": topk(50, max by (worker, host, device, transport, version) (gossipgrad_worker_info))
          Connected: max by (worker) (gossipgrad_coordinator_connected)
        rename: {worker: Worker, host: Host, device: Device, transport: Transport, version: Version}
      - title: Straggler score
        unit: none
        description: Each worker's time divided by the job's median, excluding waits for others. 1 is typical, 2 is half as fast. Shows the 20 slowest.
        queries:
          "{{worker}}": topk(20, max by (worker) (gossipgrad_straggler_score))

  - title: Steps
    width: 6
    panels:
      - title: Step time by phase
        kind: stacked
        unit: s
        description: Step time by phase, averaged over the selected workers.
        queries:
          "{{phase}}": >-
            sum by (phase) (rate(gossipgrad_step_phase_seconds_total[$__rate_interval]))
            / on () group_left sum(rate(gossipgrad_steps_total[$__rate_interval]))
      - title: Samples per second
        unit: short
        min: 0
        description: Throughput per worker. A DDP program counts steps instead. Top 20.
        queries:
          "{{worker}}": topk(20, sum by (worker) (rate(gossipgrad_samples_total[$__rate_interval])))
      - title: Loss
        needs: a built-in job, or a script that logs its loss
        unit: none
        scale: log
        description: Training loss of the last step. Top 20.
        queries:
          "{{worker}}": topk(20, max by (worker) (gossipgrad_loss))
      - title: Waiting for data
        needs: a built-in job
        unit: percentunit
        description: Fraction of time that each worker waits for its next batch. Top 20.
        queries:
          "{{worker}}": >-
            topk(20, sum by (worker) (rate(gossipgrad_data_stall_seconds_total[$__rate_interval])
            and on (train_job) gossipgrad_job_info{model!="script"})
            / sum by (worker) (rate(gossipgrad_step_phase_seconds_total[$__rate_interval])))

  - title: Machine
    width: 6
    panels:
      - title: CPU
        unit: short
        min: 0
        description: CPU cores used per worker. Top 20.
        queries:
          "{{worker}}": >-
            topk(20, max by (worker) (rate(process_cpu_seconds_total[$__rate_interval])
            * on (job, instance) group_left (worker) gossipgrad_worker_info
            or on (worker) rate(gossipgrad_relayed_process_cpu_seconds_total[$__rate_interval])))
      - title: Memory
        unit: bytes
        min: 0
        description: Resident memory per worker. Top 20.
        queries:
          "{{worker}}": >-
            topk(20, max by (worker) (process_resident_memory_bytes * on (job, instance) group_left (worker) gossipgrad_worker_info
            or on (worker) gossipgrad_relayed_process_resident_memory_bytes))
      - title: Open files
        unit: percentunit
        min: 0
        description: Open files and connections as a fraction of the process limit. Top 20.
        queries:
          "{{worker}}": >-
            topk(20, max by (worker) (process_open_fds / process_max_fds * on (job, instance) group_left (worker) gossipgrad_worker_info
            or on (worker) gossipgrad_relayed_process_open_fds / gossipgrad_relayed_process_max_fds))
      - title: Log messages
        kind: bars
        unit: short
        description: Log messages by level. `ggctl describe job` lists the important ones as events.
        queries:
          "{{level}}": sum by (level) (increase(gossipgrad_log_messages_total[$__rate_interval]))

  - title: GPU
    needs: a worker on an NVIDIA GPU
    width: 6
    panels:
      - title: GPU utilization
        unit: percentunit
        min: 0
        max: 1
        description: Fraction of time that the GPU is busy, for the 20 least busy.
        queries:
          "{{worker}}": bottomk(20, min by (worker) (gossipgrad_gpu_utilization_ratio))
      - title: GPU memory
        unit: percentunit
        min: 0
        max: 1
        description: Fraction of GPU memory in use by any process. Top 20.
        queries:
          "{{worker}}": >-
            topk(20, max by (worker) (gossipgrad_gpu_memory_bytes{state="used"}
            / ignoring (state) sum without (state) (gossipgrad_gpu_memory_bytes)))
      - title: GPU power
        unit: watt
        min: 0
        description: GPU power draw. Top 20.
        queries:
          "{{worker}}": topk(20, max by (worker) (rate(gossipgrad_gpu_energy_joules_total[$__rate_interval])))
      - title: GPU temperature
        unit: celsius
        description: The 20 hottest GPUs. An overheating GPU throttles.
        queries:
          "{{worker}}": topk(20, max by (worker) (gossipgrad_gpu_temperature_celsius))

  - title: Health
    panels:
      - title: Non-finite values
        kind: bars
        unit: short
        description: NaN or infinite values. A few are normal in fp16 gradients, where the step is skipped and the loss scale is reduced.
        queries:
          "{{kind}}": sum by (kind) (increase(gossipgrad_nonfinite_total[$__rate_interval]))
      - title: Checkpoint size
        needs: a job with checkpoints (not --ddp)
        unit: bytes
        min: 0
        description: Each worker's part of the last checkpoint, for jobs that write checkpoints. Top 20.
        queries:
          "{{worker}}": topk(20, max by (worker) (gossipgrad_checkpoint_bytes))
      - title: Memory registered for RDMA
        unit: bytes
        min: 0
        description: Exchange memory that the RDMA device may read and write; 0 without RDMA. Top 20.
        queries:
          "{{worker}}": topk(20, max by (worker) (gossipgrad_rdma_registered_bytes or 0 * gossipgrad_worker_info))
