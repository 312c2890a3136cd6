uid: gossipgrad-job
title: GossipGraD / Training job
description: One job, or a few side by side - how far it is, what it learns, where its time goes.
variables: [job, train_job]
annotations:
  - title: Members changed
    text: "A running job went on with other workers: {{change}}"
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
        description: Share of the steps that the slowest worker has done.
        queries:
          "{{train_job}}": max by (train_job) (gossipgrad_job_progress_ratio)
      - title: Time left
        kind: stat
        unit: s
        decimals: 0
        description: By the mean pace so far. Only while the job runs.
        queries:
          "{{train_job}}": max by (train_job) (gossipgrad_job_estimated_completion_timestamp_seconds) - time()
      - title: Workers
        kind: stat
        unit: short
        description: Workers that the job has now.
        queries:
          "{{train_job}}": max by (train_job) (gossipgrad_job_workers)
      - title: Samples per second
        kind: stat
        unit: short
        description: All workers together.
        queries:
          "{{train_job}}": sum by (train_job) (rate(gossipgrad_samples_total[$__rate_interval]))
      - title: Exposed communication
        kind: stat
        unit: percentunit
        decimals: 1
        description: Share of the time that workers stand still for a partner. What is hidden behind computing is not in it.
        limits: {0.1: orange, 0.3: red}
        queries:
          "{{train_job}}": >-
            (sum by (train_job) (rate(gossipgrad_step_phase_seconds_total{phase="comm_wait"}[$__rate_interval]))
            - sum by (train_job) (rate(gossipgrad_ring_wait_seconds_total[$__rate_interval])))
            / sum by (train_job) (rate(gossipgrad_step_phase_seconds_total[$__rate_interval]))
      - title: Test accuracy
        kind: stat
        unit: percentunit
        decimals: 1
        description: Mean of the workers, each on its slice of the test set, at the last evaluation.
        queries:
          "{{train_job}}": avg by (train_job) (gossipgrad_test_accuracy_ratio)
      - title: Last checkpoint
        kind: stat
        unit: s
        decimals: 0
        description: How long ago all workers had written one. Nothing to see where the job writes none (docs/checkpoints.md).
        queries:
          "{{train_job}}": time() - min by (train_job) (gossipgrad_checkpoint_last_success_timestamp_seconds)

  - title: Learning
    width: 6
    panels:
      - title: Loss
        unit: none
        scale: log
        description: Training loss of the last step of each worker - the mean, between the lowest and the highest. A scrape sees single steps; the whole curve is in `ggctl describe job`.
        band: [lowest, highest]
        queries:
          mean: avg(gossipgrad_loss)
          lowest: min(gossipgrad_loss)
          highest: max(gossipgrad_loss)
      - title: Test accuracy
        unit: percentunit
        description: Share of test samples classified right at the last evaluation, between the worst and the best replica.
        band: [worst, best]
        queries:
          mean: avg(gossipgrad_test_accuracy_ratio)
          worst: min(gossipgrad_test_accuracy_ratio)
          best: max(gossipgrad_test_accuracy_ratio)
      - title: Gradient norm and learning rate
        unit: none
        scale: log
        description: The largest norm of a gradient among the workers, and the rate (right axis).
        right: {learning rate: none}
        queries:
          gradient norm: max(gossipgrad_grad_norm)
          learning rate: max(gossipgrad_learning_rate)
      - title: Update over weights
        unit: none
        scale: log
        description: Norm of the last update over the norm of the weights. About 0.001 is usual; much more is a rate that is too high.
        queries:
          largest: max(gossipgrad_update_to_param_ratio)

  - title: Speed
    panels:
      - title: Samples per second
        unit: short
        min: 0
        description: All workers of a job together.
        queries:
          "{{train_job}}": sum by (train_job) (rate(gossipgrad_samples_total[$__rate_interval]))
      - title: Operations per second
        unit: flops
        min: 0
        description: Floating-point operations that the samples of a job stand for. Over the peak of its devices this is the model FLOPs utilization (MFU).
        queries:
          "{{train_job}}": sum by (train_job) (rate(gossipgrad_flops_total[$__rate_interval]))
      - title: Scaling efficiency
        unit: percentunit
        min: 0
        max: 1
        description: What the workers do over what they would do if none ever waited for another or mixed.
        queries:
          "{{train_job}}": >-
            sum by (train_job) (rate(gossipgrad_step_phase_seconds_total{phase!~"comm_wait|mix"}[$__rate_interval]))
            / sum by (train_job) (rate(gossipgrad_step_phase_seconds_total[$__rate_interval]))
      - title: Step time by phase
        width: 12
        kind: stacked
        unit: s
        description: Where the time of a step goes, mean of all workers. comm_wait is time that stood still for others.
        queries:
          "{{phase}}": >-
            sum by (phase) (rate(gossipgrad_step_phase_seconds_total[$__rate_interval]))
            / on () group_left sum(rate(gossipgrad_steps_total[$__rate_interval]))
      - title: Step time
        width: 12
        unit: s
        scale: log
        description: Time that half of the steps, and 99 of 100, keep.
        queries:
          half: histogram_quantile(0.5, sum by (le) (rate(gossipgrad_step_duration_seconds_bucket[$__rate_interval])))
          99 of 100: histogram_quantile(0.99, sum by (le) (rate(gossipgrad_step_duration_seconds_bucket[$__rate_interval])))

  - title: Workers
    panels:
      - title: Stragglers
        kind: history
        width: 16
        unit: none
        min: 0.5
        max: 2
        description: A row for each worker, the fifty slowest. The colour is the time of its own work over the median of the job - 1 is ordinary, 2 half as fast. Waiting for others is not in it.
        queries:
          "{{worker}}": topk(50, max by (worker) (gossipgrad_straggler_score))
      - title: Workers of the job
        unit: short
        min: 0
        description: Workers that the job has, and those that it asked for at least.
        queries:
          has: sum(gossipgrad_job_workers)
          asked for: sum(gossipgrad_job_workers_min)

  - title: GPUs
    width: 6
    panels:
      - title: GPU utilization
        unit: percentunit
        min: 0
        max: 1
        description: Share of the time in which anything runs on the GPUs. Here and beside it - only of workers that compute on an NVIDIA GPU.
        queries:
          mean: avg(gossipgrad_gpu_utilization_ratio)
          lowest: min(gossipgrad_gpu_utilization_ratio)
      - title: GPU memory
        unit: percentunit
        min: 0
        max: 1
        description: Share of the GPUs' memory that is taken, by whomever.
        queries:
          mean: sum(gossipgrad_gpu_memory_bytes{state="used"}) / sum(gossipgrad_gpu_memory_bytes)
          highest: max(gossipgrad_gpu_memory_bytes{state="used"} / ignoring (state) sum without (state) (gossipgrad_gpu_memory_bytes))
      - title: GPU power
        unit: watt
        min: 0
        description: What the GPUs of a job take together. One that several workers share counts once.
        queries:
          "{{train_job}}": sum by (train_job) (max by (train_job, gpu) (rate(gossipgrad_gpu_energy_joules_total[$__rate_interval])))
      - title: GPU energy per sample
        unit: joule
        min: 0
        description: What the GPUs take for each training sample of the job.
        queries:
          "{{train_job}}": >-
            sum by (train_job) (max by (train_job, gpu) (rate(gossipgrad_gpu_energy_joules_total[$__rate_interval])))
            / sum by (train_job) (rate(gossipgrad_samples_total[$__rate_interval]))

  - title: Exchange
    width: 6
    panels:
      - title: Distance between partners
        unit: none
        scale: log
        description: Norm of own minus partner's weights before they mix. It falls with the learning rate; one that grows is a job that drifts apart.
        band: [lowest, highest]
        queries:
          median: quantile(0.5, gossipgrad_gossip_partner_distance)
          lowest: min(gossipgrad_gossip_partner_distance)
          highest: max(gossipgrad_gossip_partner_distance)
      - title: Age of what is mixed
        unit: short
        description: Own steps since the partner's message was made, mean and 99 of 100.
        queries:
          mean: >-
            sum(rate(gossipgrad_gossip_message_age_steps_sum[$__rate_interval]))
            / sum(rate(gossipgrad_gossip_message_age_steps_count[$__rate_interval]))
          99 of 100: histogram_quantile(0.99, sum by (le) (rate(gossipgrad_gossip_message_age_steps_bucket[$__rate_interval])))
      - title: Bytes sent
        kind: stacked
        unit: Bps
        description: Of the exchange, by transport, all workers together.
        queries:
          "{{transport}}": sum by (transport) (rate(gossipgrad_gossip_bytes_total{direction="sent"}[$__rate_interval]))
      - title: Exchanges that did not take place
        unit: percentunit
        description: late - not there at the deadline. lost - the partner could not be reached, or what it sent was refused.
        queries:
          "{{result}}": >-
            sum by (result) (rate(gossipgrad_gossip_exchanges_total{result!="ok"}[$__rate_interval]))
            / on () group_left sum(rate(gossipgrad_gossip_exchanges_total[$__rate_interval]))

  - title: Data and checkpoints
    width: 6
    panels:
      - title: Waiting for data
        unit: percentunit
        description: Share of the time that workers wait for their next batch.
        queries:
          "{{train_job}}": >-
            sum by (train_job) (rate(gossipgrad_data_stall_seconds_total[$__rate_interval]))
            / sum by (train_job) (rate(gossipgrad_step_phase_seconds_total[$__rate_interval]))
      - title: Epochs
        unit: short
        description: Passes over the data that are done, by the slowest and the fastest worker.
        queries:
          slowest: min(gossipgrad_epoch)
          fastest: max(gossipgrad_epoch)
      - title: Checkpoints
        kind: bars
        unit: short
        description: Parts of checkpoints that workers wrote or failed to write. Training goes on either way.
        queries:
          "{{result}}": sum by (result) (increase(gossipgrad_checkpoints_total[$__rate_interval]))
      - title: Time to write a checkpoint
        unit: s
        description: The slowest worker. It trains on meanwhile.
        queries:
          "{{train_job}}": max by (train_job) (gossipgrad_checkpoint_duration_seconds)
