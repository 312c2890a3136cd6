uid: gossipgrad-job
title: GossipGraD / Training job
description: Progress, learning and time breakdown of one job, or of several side by side.
variables: [job, train_job]
annotations:
  - title: Membership changed
    text: "The workers of a running job changed: {{change}}"
    colour: orange
    query: sum by (change) (increase(gossipgrad_view_changes_total[2m])) > 0
  - title: Checkpoint
    text: "A checkpoint of {{train_job}} was written"
    colour: blue
    enable: false
    query: max by (train_job) (changes(gossipgrad_checkpoint_last_success_timestamp_seconds[2m])) > 0
rows:
  - title: Status
    height: 4
    width: 3
    panels:
      - title: State
        kind: stat
        width: 2
        text: name
        unit: short
        description: The state of the job. `ggctl describe job` says why.
        queries:
          "{{state}}": max by (train_job, state) (gossipgrad_job_state) == 1
      - title: Progress
        kind: gauge
        unit: percentunit
        min: 0
        max: 1
        description: Fraction of steps completed by the slowest worker.
        queries:
          "{{train_job}}": max by (train_job) (gossipgrad_job_progress_ratio)
      - title: Time left
        needs: a running job of known length
        kind: stat
        width: 2
        unit: s
        decimals: 0
        description: Estimated from the average speed so far.
        queries:
          "{{train_job}}": max by (train_job) (gossipgrad_job_estimated_completion_timestamp_seconds) - time()
      - title: Workers
        kind: stat
        width: 2
        unit: short
        description: Current number of workers in the job.
        queries:
          "{{train_job}}": max by (train_job) (gossipgrad_job_workers)
      - title: Workers without metrics
        kind: stat
        unit: short
        description: >-
          Workers that the other panels omit. They are over the limit of `gg-coordinator --relayed-workers`.
          Let Prometheus scrape them.
        limits: {1: orange}
        queries:
          "{{train_job}}": >-
            clamp_min(sum by (train_job) (gossipgrad_job_workers) - count by (train_job) (gossipgrad_steps_total), 0)
            or sum by (train_job) (gossipgrad_job_workers)
      - title: Samples per second
        kind: stat
        unit: short
        description: All workers together. A DDP program counts steps instead.
        queries:
          "{{train_job}}": sum by (train_job) (rate(gossipgrad_samples_total[$__rate_interval]))
      - title: Exposed communication
        kind: stat
        unit: percentunit
        decimals: 1
        description: Fraction of time that workers are blocked on a partner. Excludes communication that overlaps with computation.
        limits: {0.1: orange, 0.3: red}
        queries:
          "{{train_job}}": >-
            (sum by (train_job) (rate(gossipgrad_step_phase_seconds_total{phase="comm_wait"}[$__rate_interval]))
            - sum by (train_job) (rate(gossipgrad_ring_wait_seconds_total[$__rate_interval])))
            / sum by (train_job) (rate(gossipgrad_step_phase_seconds_total[$__rate_interval]))
      - title: Test accuracy
        needs: a built-in job that has evaluated
        kind: stat
        unit: percentunit
        decimals: 1
        description: Mean over workers at the last evaluation. Each evaluates its own slice of the test set.
        queries:
          "{{train_job}}": avg by (train_job) (gossipgrad_test_accuracy_ratio)
      - title: Last checkpoint
        needs: a job with checkpoints (not --ddp)
        kind: stat
        unit: s
        decimals: 0
        description: Time since all workers last wrote a checkpoint.
        queries:
          "{{train_job}}": time() - min by (train_job) (gossipgrad_checkpoint_last_success_timestamp_seconds)

  - title: Learning
    width: 6
    panels:
      - title: Loss
        needs: a built-in job, or a script that logs its loss
        unit: none
        scale: log
        description: Mean, lowest and highest training loss across workers. Each scrape samples one step; `ggctl describe job` shows the whole curve.
        band: [lowest, highest]
        queries:
          mean: avg(gossipgrad_loss)
          lowest: min(gossipgrad_loss)
          highest: max(gossipgrad_loss)
      - title: Test accuracy
        needs: a built-in job that has evaluated
        unit: percentunit
        description: Test accuracy at the last evaluation, with the range from the worst to the best replica.
        band: [worst, best]
        queries:
          mean: avg(gossipgrad_test_accuracy_ratio)
          worst: min(gossipgrad_test_accuracy_ratio)
          best: max(gossipgrad_test_accuracy_ratio)
      - title: Gradient norm and learning rate
        needs: a built-in job for the gradient norm
        unit: none
        scale: log
        description: Largest gradient norm across workers, and the learning rate (right axis).
        right: {learning rate: none}
        queries:
          gradient norm: max(gossipgrad_grad_norm)
          learning rate: max(gossipgrad_learning_rate)
      - title: Update-to-weight ratio
        needs: a built-in job
        unit: none
        scale: log
        description: Norm of the last update divided by the norm of the weights. About 0.001 is typical; much more means the learning rate is too high.
        queries:
          largest: max(gossipgrad_update_to_param_ratio)
      - title: Logged by the script
        needs: a script that calls job.log
        width: 24
        unit: none
        description: The newest value of each number that a script passes to `job.log`, averaged over the workers.
        queries:
          "{{train_job}} {{name}}": avg by (train_job, name) (gossipgrad_script_value)

  - title: Speed
    panels:
      - title: Samples per second
        unit: short
        min: 0
        description: All workers of a job together. A DDP program counts steps instead.
        queries:
          "{{train_job}}": sum by (train_job) (rate(gossipgrad_samples_total[$__rate_interval]))
      - title: Operations per second
        needs: a built-in job
        unit: flops
        min: 0
        description: FLOP/s implied by the job's sample throughput. Divide by the devices' peak FLOP/s to get model FLOPs utilization (MFU).
        queries:
          "{{train_job}}": sum by (train_job) (rate(gossipgrad_flops_total[$__rate_interval])) > 0
      - title: Scaling efficiency
        unit: percentunit
        min: 0
        max: 1
        description: Throughput relative to that of workers that never wait for each other or mix.
        queries:
          "{{train_job}}": >-
            sum by (train_job) (rate(gossipgrad_step_phase_seconds_total{phase!~"comm_wait|mix"}[$__rate_interval]))
            / sum by (train_job) (rate(gossipgrad_step_phase_seconds_total[$__rate_interval]))
      - title: Step time by phase
        width: 12
        kind: stacked
        unit: s
        description: Step time by phase, averaged over all workers. comm_wait is time blocked on other workers.
        queries:
          "{{phase}}": >-
            sum by (phase) (rate(gossipgrad_step_phase_seconds_total[$__rate_interval]))
            / on () group_left sum(rate(gossipgrad_steps_total[$__rate_interval]))
      - title: Step time
        width: 12
        unit: s
        scale: log
        description: Median and 99th percentile of step time.
        queries:
          half: histogram_quantile(0.5, sum by (le) (rate(gossipgrad_step_duration_seconds_bucket[$__rate_interval])))
          99 of 100: histogram_quantile(0.99, sum by (le) (rate(gossipgrad_step_duration_seconds_bucket[$__rate_interval])))

  - title: Use of the machines
    needs: a built-in job, or a script that calls gossipgrad.join
    panels:
      - title: Summed speed used
        width: 12
        unit: percentunit
        min: 0
        max: 1
        description: The job's throughput, divided by the sum of what its machines would train if they never waited.
        queries:
          "{{train_job}}": max by (train_job) (gossipgrad_job_speed_used_ratio)
      - title: What holds the job back
        width: 12
        kind: stacked
        unit: percentunit
        min: 0
        description: The unused part of the summed speed, by cause. `ggctl top` names the worker and the remedy.
        queries:
          "{{cause}}": avg by (cause) (gossipgrad_job_speed_lost_ratio)
      - title: Samples of a step
        unit: short
        min: 0
        description: Each worker's part of a step; 0 while it is set aside. Shows the 50 smallest.
        queries:
          "{{worker}}": bottomk(50, max by (worker) (gossipgrad_machine_step_samples))
      - title: Speed of each machine
        unit: percentunit
        min: 0
        max: 1
        description: Samples per second without waits, relative to the job's fastest machine. Shows the 50 slowest.
        queries:
          "{{worker}}": bottomk(50, max by (worker) (gossipgrad_machine_speed_ratio))
      - title: Use of each machine
        unit: percentunit
        min: 0
        max: 1
        description: Fraction of each machine's speed that the job uses. Shows the 50 least used.
        queries:
          "{{worker}}": bottomk(50, max by (worker) (gossipgrad_machine_speed_used_ratio))

  - title: Workers
    panels:
      - title: Stragglers
        kind: history
        width: 16
        unit: none
        min: 0.5
        max: 2
        description: Each worker's time divided by the job's median, excluding waits for others. 1 is typical, 2 is half as fast. Shows the 50 slowest.
        queries:
          "{{worker}}": topk(50, max by (worker) (gossipgrad_straggler_score))
      - title: Workers of the job
        unit: short
        min: 0
        description: Current number of workers, and the minimum that the job requested.
        queries:
          has: sum(gossipgrad_job_workers)
          asked for: sum(gossipgrad_job_workers_min)

  - title: GPUs
    needs: a worker on an NVIDIA GPU
    width: 6
    panels:
      - title: GPU utilization
        unit: percentunit
        min: 0
        max: 1
        description: Fraction of time that the GPUs are busy.
        queries:
          mean: avg(gossipgrad_gpu_utilization_ratio)
          lowest: min(gossipgrad_gpu_utilization_ratio)
      - title: GPU memory
        unit: percentunit
        min: 0
        max: 1
        description: Fraction of GPU memory in use by any process.
        queries:
          mean: sum(gossipgrad_gpu_memory_bytes{state="used"}) / sum(gossipgrad_gpu_memory_bytes)
          highest: max(gossipgrad_gpu_memory_bytes{state="used"} / ignoring (state) sum without (state) (gossipgrad_gpu_memory_bytes))
      - title: GPU power
        unit: watt
        min: 0
        description: Total power draw of a job's GPUs. A GPU shared by several workers counts once.
        queries:
          "{{train_job}}": sum by (train_job) (max by (train_job, gpu) (rate(gossipgrad_gpu_energy_joules_total[$__rate_interval])))
      - title: GPU energy per sample
        unit: joule
        min: 0
        description: GPU energy used per training sample.
        queries:
          "{{train_job}}": >-
            sum by (train_job) (max by (train_job, gpu) (rate(gossipgrad_gpu_energy_joules_total[$__rate_interval])))
            / sum by (train_job) (rate(gossipgrad_samples_total[$__rate_interval]))

  - title: Exchange
    width: 6
    panels:
      - title: Distance between partners
        needs: a job that gossips with partners
        unit: none
        scale: log
        description: Norm of the difference between partners' weights before mixing. It falls with the learning rate; growth means the replicas are drifting apart.
        band: [lowest, highest]
        queries:
          median: quantile(0.5, gossipgrad_gossip_partner_distance)
          lowest: min(gossipgrad_gossip_partner_distance)
          highest: max(gossipgrad_gossip_partner_distance)
      - title: Message staleness
        needs: a job that gossips with partners
        unit: short
        description: Age of the partner's message in local steps (mean and 99th percentile).
        queries:
          mean: >-
            sum(rate(gossipgrad_gossip_message_age_steps_sum[$__rate_interval]))
            / sum(rate(gossipgrad_gossip_message_age_steps_count[$__rate_interval]))
          99 of 100: histogram_quantile(0.99, sum by (le) (rate(gossipgrad_gossip_message_age_steps_bucket[$__rate_interval])))
      - title: Bytes sent
        kind: stacked
        unit: Bps
        description: Exchange bytes sent by all workers, by transport.
        queries:
          "{{transport}}": sum by (transport) (rate(gossipgrad_gossip_bytes_total{direction="sent"}[$__rate_interval]))
      - title: Missed exchanges
        needs: a job that gossips with partners
        unit: percentunit
        description: Late exchanges missed the deadline. Lost ones had an unreachable partner or a rejected message.
        queries:
          "{{result}}": >-
            sum by (result) (rate(gossipgrad_gossip_exchanges_total{result!="ok"}[$__rate_interval]))
            / on () group_left sum(rate(gossipgrad_gossip_exchanges_total[$__rate_interval]))

  - title: Data and checkpoints
    width: 6
    panels:
      - title: Waiting for data
        needs: a built-in job
        unit: percentunit
        description: Fraction of time that workers wait for their next batch.
        queries:
          "{{train_job}}": >-
            sum by (train_job) (rate(gossipgrad_data_stall_seconds_total[$__rate_interval]))
            / sum by (train_job) (rate(gossipgrad_step_phase_seconds_total[$__rate_interval]))
            and on (train_job) gossipgrad_job_info{model!="script"}
      - title: Epochs
        needs: a built-in job, or a script that calls gossipgrad.join
        unit: short
        description: Epochs completed by the slowest and the fastest worker.
        queries:
          slowest: min(gossipgrad_epoch)
          fastest: max(gossipgrad_epoch)
      - title: Checkpoints
        kind: bars
        unit: short
        description: Checkpoint parts that workers wrote or failed to write. Training continues either way.
        queries:
          "{{result}}": sum by (result) (increase(gossipgrad_checkpoints_total[$__rate_interval]))
      - title: Time to write a checkpoint
        needs: a job with checkpoints (not --ddp)
        unit: s
        description: Write time of the slowest worker. Training continues during the write.
        queries:
          "{{train_job}}": max by (train_job) (gossipgrad_checkpoint_duration_seconds)
