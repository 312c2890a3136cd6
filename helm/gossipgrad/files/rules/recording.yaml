# Recording rules: series that alerts compare with their past, and that are cheap to look at over weeks.
# Names are LEVEL:METRIC:OPERATIONS. `cluster` and `namespace` are labels of the scraper, where it has them: two installations with jobs
# of one name stay apart. Windows of 5m suit scrape intervals up to 2m.
# `X or on (...) RELAYED_X` takes each worker once: from its own /metrics, or else from the coordinator's (deploy/monitoring/metrics.md).
groups:
  - name: gossipgrad.recording
    rules:
      - record: train_job:gossipgrad_samples:rate5m
        expr: |-
          sum by (cluster, namespace, train_job) (rate(gossipgrad_samples_total[5m])
            or on (cluster, namespace, train_job, worker) rate(gossipgrad_relayed_samples_total[5m]))
      - record: train_job:gossipgrad_flops:rate5m
        expr: |-
          sum by (cluster, namespace, train_job) (rate(gossipgrad_flops_total[5m])
            or on (cluster, namespace, train_job, worker) rate(gossipgrad_relayed_flops_total[5m]))

      - record: train_job:gossipgrad_step_duration_seconds:p50_5m
        expr: |-
          histogram_quantile(0.5, sum by (cluster, namespace, train_job, le) (rate(gossipgrad_step_duration_seconds_bucket[5m])
            or on (cluster, namespace, train_job, worker) rate(gossipgrad_relayed_step_duration_seconds_bucket[5m])))
      - record: train_job:gossipgrad_step_duration_seconds:p99_5m
        expr: |-
          histogram_quantile(0.99, sum by (cluster, namespace, train_job, le) (rate(gossipgrad_step_duration_seconds_bucket[5m])
            or on (cluster, namespace, train_job, worker) rate(gossipgrad_relayed_step_duration_seconds_bucket[5m])))
      - record: train_job_worker:gossipgrad_step_duration_seconds:mean5m
        expr: |-
          sum by (cluster, namespace, train_job, worker) (rate(gossipgrad_step_duration_seconds_sum[5m])
            or on (cluster, namespace, train_job, worker) rate(gossipgrad_relayed_step_duration_seconds_sum[5m]))
          / sum by (cluster, namespace, train_job, worker) (rate(gossipgrad_step_duration_seconds_count[5m])
            or on (cluster, namespace, train_job, worker) rate(gossipgrad_relayed_step_duration_seconds_count[5m]))

      # Share of the time that workers stand still for a partner of the exchange; the sample ring's part is taken out.
      - record: train_job:gossipgrad_exposed_communication:ratio_rate5m
        expr: |-
          (sum by (cluster, namespace, train_job) (rate(gossipgrad_step_phase_seconds_total{phase="comm_wait"}[5m])
            or on (cluster, namespace, train_job, worker) rate(gossipgrad_relayed_step_phase_seconds_total{phase="comm_wait"}[5m]))
          - sum by (cluster, namespace, train_job) (rate(gossipgrad_ring_wait_seconds_total[5m])
            or on (cluster, namespace, train_job, worker) rate(gossipgrad_relayed_ring_wait_seconds_total[5m])))
          / sum by (cluster, namespace, train_job) (rate(gossipgrad_step_phase_seconds_total[5m])
            or on (cluster, namespace, train_job, worker) rate(gossipgrad_relayed_step_phase_seconds_total[5m]))
      # What the workers do together over what they would do if none of them ever waited for another or mixed.
      - record: train_job:gossipgrad_scaling_efficiency:ratio_rate5m
        expr: |-
          sum by (cluster, namespace, train_job) (rate(gossipgrad_step_phase_seconds_total{phase!~"comm_wait|mix"}[5m])
            or on (cluster, namespace, train_job, worker) rate(gossipgrad_relayed_step_phase_seconds_total{phase!~"comm_wait|mix"}[5m]))
          / sum by (cluster, namespace, train_job) (rate(gossipgrad_step_phase_seconds_total[5m])
            or on (cluster, namespace, train_job, worker) rate(gossipgrad_relayed_step_phase_seconds_total[5m]))
      - record: train_job:gossipgrad_data_stall:ratio_rate5m
        expr: |-
          sum by (cluster, namespace, train_job) (rate(gossipgrad_data_stall_seconds_total[5m])
            or on (cluster, namespace, train_job, worker) rate(gossipgrad_relayed_data_stall_seconds_total[5m]))
          / sum by (cluster, namespace, train_job) (rate(gossipgrad_step_phase_seconds_total[5m])
            or on (cluster, namespace, train_job, worker) rate(gossipgrad_relayed_step_phase_seconds_total[5m]))
      - record: train_job:gossipgrad_exchanges_missed:ratio_rate5m
        expr: |-
          sum by (cluster, namespace, train_job) (rate(gossipgrad_gossip_exchanges_total{result!="ok"}[5m])
            or on (cluster, namespace, train_job, worker) rate(gossipgrad_relayed_gossip_exchanges_total{result!="ok"}[5m]))
          / sum by (cluster, namespace, train_job) (rate(gossipgrad_gossip_exchanges_total[5m])
            or on (cluster, namespace, train_job, worker) rate(gossipgrad_relayed_gossip_exchanges_total[5m]))
      - record: train_job:gossipgrad_gossip_message_age_steps:mean5m
        expr: |-
          sum by (cluster, namespace, train_job) (rate(gossipgrad_gossip_message_age_steps_sum[5m])
            or on (cluster, namespace, train_job, worker) rate(gossipgrad_relayed_gossip_message_age_steps_sum[5m]))
          / sum by (cluster, namespace, train_job) (rate(gossipgrad_gossip_message_age_steps_count[5m])
            or on (cluster, namespace, train_job, worker) rate(gossipgrad_relayed_gossip_message_age_steps_count[5m]))

      # What is compared with its own past also has the job's id: a new run of the same name begins a new series.
      - record: train_job:gossipgrad_loss:avg
        expr: |-
          avg by (cluster, namespace, train_job) (gossipgrad_loss
            or on (cluster, namespace, train_job, worker) gossipgrad_relayed_loss)
          * on (cluster, namespace, train_job) group_left (job_id)
          max by (cluster, namespace, train_job, job_id) (gossipgrad_job_info)
      - record: train_job:gossipgrad_loss:avg15m
        expr: avg_over_time(train_job:gossipgrad_loss:avg[15m])
      - record: train_job:gossipgrad_loss:min
        expr: |-
          min by (cluster, namespace, train_job) (gossipgrad_loss
            or on (cluster, namespace, train_job, worker) gossipgrad_relayed_loss)
      - record: train_job:gossipgrad_loss:max
        expr: |-
          max by (cluster, namespace, train_job) (gossipgrad_loss
            or on (cluster, namespace, train_job, worker) gossipgrad_relayed_loss)
      - record: train_job:gossipgrad_grad_norm:max
        expr: |-
          max by (cluster, namespace, train_job) (gossipgrad_grad_norm
            or on (cluster, namespace, train_job, worker) gossipgrad_relayed_grad_norm)
          * on (cluster, namespace, train_job) group_left (job_id)
          max by (cluster, namespace, train_job, job_id) (gossipgrad_job_info)
      - record: train_job:gossipgrad_consensus_distance:max
        expr: |-
          max by (cluster, namespace, train_job) (gossipgrad_consensus_distance)
          * on (cluster, namespace, train_job) group_left (job_id)
          max by (cluster, namespace, train_job, job_id) (gossipgrad_job_info)
