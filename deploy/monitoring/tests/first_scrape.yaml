# Events that were counted before Prometheus first saw their series.
rule_files: [../rules/recording.yaml, ../rules/alerts.yaml]
evaluation_interval: 1m
tests:
  - name: a job that has its fault from the start
    interval: 1m
    input_series:
      - {series: 'gossipgrad_rdma_lost_total{worker="ill"}', values: '_x10 1x80'}
      - {series: 'gossipgrad_rdma_port_lost_total{worker="ill"}', values: '_x10 0x80'}
      - {series: 'gossipgrad_checkpoints_total{worker="ill", result="failed"}', values: '_x10 1x80'}
      - {series: 'gossipgrad_checkpoints_total{worker="ill", result="written"}', values: '_x10 0x80'}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="GossipGradTransportFellBack", worker="ill"}', value: 1}
          - {labels: '{alertname="GossipGradCheckpointsFailing", worker="ill"}', value: 1}
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples: []

  - name: a worker that was replaced and has its fault again, and an old fault with a scrape that failed
    interval: 1m
    input_series:
      - {series: 'gossipgrad_nonfinite_total{worker="ill", instance="old", kind="loss"}', values: '1x35 stale'}
      - {series: 'gossipgrad_nonfinite_total{worker="ill", instance="new", kind="loss"}', values: '_x38 1x10'}
      - {series: 'gossipgrad_rdma_completion_errors_total{worker="ill", instance="old"}', values: '3x35 stale'}
      - {series: 'gossipgrad_rdma_completion_errors_total{worker="ill", instance="new"}', values: '_x38 1x10'}
      - {series: 'gossipgrad_rdma_completion_errors_total{worker="well"}', values: '3x24 stale 3x20'}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples:
          - {labels: '{alertname="GossipGradLossNonFinite", worker="ill"}', value: 1}
          - {labels: '{alertname="GossipGradRdmaErrors", worker="ill"}', value: 1}

  - name: an old fault that a new Pod of the coordinator relays
    interval: 1m
    input_series:
      - {series: 'gossipgrad_relayed_nonfinite_total{worker="well", instance="old", pod="a", kind="loss"}', values: '1x35 stale'}
      - {series: 'gossipgrad_relayed_nonfinite_total{worker="well", instance="new", pod="b", kind="loss"}', values: '_x38 1x10'}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples: []
