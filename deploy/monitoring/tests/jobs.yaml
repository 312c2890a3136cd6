# What each alert fires at, and what it leaves alone: `promtool test rules tests/*.yaml`. In every test `ill` has the fault and `well` has not.
rule_files: [../rules/recording.yaml, ../rules/alerts.yaml]
evaluation_interval: 1m
tests:
  - name: jobs that fail, one before its first scrape, one twice
    interval: 1m
    input_series:
      - {series: 'gossipgrad_job_state{train_job="ill", state="failed"}', values: '0x10 1x200'}
      - {series: 'gossipgrad_job_state{train_job="at-once", state="failed"}', values: '_x20 1x200'}
      - {series: 'gossipgrad_job_state{train_job="again", state="failed"}', values: '1x30 0x20 1x200'}
      - {series: 'gossipgrad_job_state{train_job="well", state="failed"}', values: '0x200'}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="GossipGradJobFailed", train_job="ill"}', value: 1}
          - {labels: '{alertname="GossipGradJobFailed", train_job="at-once"}', value: 1}
          - {labels: '{alertname="GossipGradJobFailed", train_job="again"}', value: 1}
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 100m
        exp_samples:
          - {labels: '{alertname="GossipGradJobFailed", train_job="again"}', value: 1}

  - name: a job that stands still, and one that is over
    interval: 1m
    input_series:
      - {series: 'gossipgrad_job_state{train_job="ill", state="running"}', values: '1x60'}
      - {series: 'gossipgrad_job_progress_ratio{train_job="ill"}', values: '0+0.01x10 0.2x50'}
      - {series: 'gossipgrad_job_state{train_job="well", state="running"}', values: '1x60'}
      - {series: 'gossipgrad_job_progress_ratio{train_job="well"}', values: '0+0.01x60'}
      - {series: 'gossipgrad_job_state{train_job="over", state="running"}', values: '0x60'}
      - {series: 'gossipgrad_job_progress_ratio{train_job="over"}', values: '1x60'}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: []
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples:
          - {labels: '{alertname="GossipGradJobStalled", train_job="ill"}', value: 1}

  - name: a job that goes on with too few workers
    interval: 1m
    input_series:
      - {series: 'gossipgrad_job_state{train_job="ill", state="running"}', values: '1x40'}
      - {series: 'gossipgrad_job_state{train_job="well", state="running"}', values: '1x40'}
      - {series: 'gossipgrad_job_state{train_job="over", state="running"}', values: '0x40'}
      - {series: 'gossipgrad_job_workers{train_job="ill"}', values: '4x5 2x40'}
      - {series: 'gossipgrad_job_workers{train_job="well"}', values: '4x40'}
      - {series: 'gossipgrad_job_workers{train_job="over"}', values: '0x40'}
      - {series: 'gossipgrad_job_workers_min{train_job="ill"}', values: '4x40'}
      - {series: 'gossipgrad_job_workers_min{train_job="well"}', values: '4x40'}
      - {series: 'gossipgrad_job_workers_min{train_job="over"}', values: '4x40'}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: []
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="GossipGradWorkersBelowMinimum", train_job="ill"}', value: 1}

  - name: a job that waits for long, and one that did
    interval: 1m
    input_series:
      - {series: 'gossipgrad_job_state{train_job="ill", state="pending"}', values: '1x60'}
      - {series: 'gossipgrad_job_queue_wait_seconds{train_job="ill"}', values: '0+60x60'}
      - {series: 'gossipgrad_job_state{train_job="well", state="pending"}', values: '0x60'}
      - {series: 'gossipgrad_job_queue_wait_seconds{train_job="well"}', values: '5000x60'}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: []
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples:
          - {labels: '{alertname="GossipGradQueueWaitLong", train_job="ill"}', value: 1}

  - name: a slow worker
    interval: 1m
    input_series:
      - {series: 'gossipgrad_straggler_score{train_job="j", worker="ill"}', values: '1x5 2x30'}
      - {series: 'gossipgrad_straggler_score{train_job="j", worker="well"}', values: '1x40'}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: []
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="GossipGradStraggler", train_job="j", worker="ill"}', value: 1}

  - name: a job that waits for its data
    interval: 1m
    input_series:
      - {series: 'gossipgrad_data_stall_seconds_total{train_job="ill"}', values: '0+20x40'}
      - {series: 'gossipgrad_data_stall_seconds_total{train_job="well"}', values: '0+3x40'}
      - {series: 'gossipgrad_step_phase_seconds_total{train_job="ill", phase="data"}', values: '0+60x40'}
      - {series: 'gossipgrad_step_phase_seconds_total{train_job="well", phase="data"}', values: '0+60x40'}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 8m
        exp_samples: []
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="GossipGradDataStarved", train_job="ill"}', value: 1}

  - name: a suspended run, and one that gets only some of its workers back, in a cluster without idle workers
    interval: 1m
    input_series:
      - {series: 'gossipgrad_workers{state="idle"}', values: '0x120'}
      - {series: 'gossipgrad_job_state{train_job="ill", state="pending"}', values: '1x120'}
      - {series: 'gossipgrad_job_queue_wait_seconds{train_job="ill"}', values: '0+60x120'}
      - {series: 'gossipgrad_job_suspended{train_job="ill"}', values: '1x60 0x60'}
      - {series: 'gossipgrad_job_state{train_job="well", state="pending"}', values: '1x120'}
      - {series: 'gossipgrad_job_queue_wait_seconds{train_job="well"}', values: '0+60x120'}
      - {series: 'gossipgrad_job_suspended{train_job="well"}', values: '1x120'}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 70m
        exp_samples: []
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 100m
        exp_samples:
          - {labels: '{alertname="GossipGradQueueWaitLong", train_job="ill"}', value: 1}
