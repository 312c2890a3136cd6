# What each alert fires at, and what it leaves alone: `promtool test rules tests/*.yaml`. In every test `ill` has the fault and `well` has not.
rule_files: [../rules/recording.yaml, ../rules/alerts.yaml]
evaluation_interval: 1m
tests:
  - name: exchanges that do not take place
    interval: 1m
    input_series:
      - {series: 'gossipgrad_gossip_exchanges_total{train_job="ill", result="ok"}', values: '0+50x40'}
      - {series: 'gossipgrad_gossip_exchanges_total{train_job="ill", result="late"}', values: '0+10x40'}
      - {series: 'gossipgrad_gossip_exchanges_total{train_job="well", result="ok"}', values: '0+600x40'}
      - {series: 'gossipgrad_gossip_exchanges_total{train_job="well", result="lost"}', values: '0+10x40'}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 8m
        exp_samples: []
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="GossipGradExchangeFailures", train_job="ill"}', value: 1}

  - name: replicas that drift apart, and a new run
    interval: 1m
    input_series:
      - {series: 'gossipgrad_consensus_distance{train_job="ill"}', values: '1x80 5x60'}
      - {series: 'gossipgrad_job_info{train_job="ill", job_id="a"}', values: '1x150'}
      - {series: 'gossipgrad_consensus_distance{train_job="well"}', values: '1x80 5x60'}
      - {series: 'gossipgrad_job_info{train_job="well", job_id="a"}', values: '1x80 stale'}
      - {series: 'gossipgrad_job_info{train_job="well", job_id="b"}', values: '_x81 1x60'}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples: []
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 125m
        exp_samples:
          - {labels: '{alertname="GossipGradConsensusDistanceGrowing", train_job="ill", job_id="a"}', value: 1}

  - name: models that are old when they are mixed
    interval: 1m
    input_series:
      - {series: 'gossipgrad_gossip_message_age_steps_sum{train_job="ill"}', values: '0+100x40'}
      - {series: 'gossipgrad_gossip_message_age_steps_sum{train_job="well"}', values: '0+10x40'}
      - {series: 'gossipgrad_gossip_message_age_steps_count{train_job="ill"}', values: '0+10x40'}
      - {series: 'gossipgrad_gossip_message_age_steps_count{train_job="well"}', values: '0+10x40'}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 8m
        exp_samples: []
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="GossipGradStalenessHigh", train_job="ill"}', value: 1}

  - name: a peer that is reached without RDMA, and one over fewer ports
    interval: 1m
    input_series:
      - {series: 'gossipgrad_rdma_lost_total{train_job="j", worker="ill"}', values: '0x10 1x40'}
      - {series: 'gossipgrad_rdma_port_lost_total{train_job="j", worker="ill"}', values: '0x50'}
      - {series: 'gossipgrad_rdma_lost_total{train_job="j", worker="port"}', values: '0x50'}
      - {series: 'gossipgrad_rdma_port_lost_total{train_job="j", worker="port"}', values: '0x10 1x40'}
      - {series: 'gossipgrad_rdma_lost_total{train_job="j", worker="well"}', values: '0x50'}
      - {series: 'gossipgrad_rdma_port_lost_total{train_job="j", worker="well"}', values: '0x50'}
    alert_rule_test:
      - alertname: GossipGradTransportFellBack
        eval_time: 15m
        exp_alerts:
          - exp_labels: {train_job: j, worker: ill, severity: warning}
            exp_annotations:
              summary: Worker ill has lost RDMA to a peer.
              description: Job j has fallen back to TCP or to fewer RDMA ports.
              runbook_url: deploy/monitoring/runbooks.md#gossipgradtransportfellback
          - exp_labels: {train_job: j, worker: port, severity: warning}
            exp_annotations:
              summary: Worker port has lost RDMA to a peer.
              description: Job j has fallen back to TCP or to fewer RDMA ports.
              runbook_url: deploy/monitoring/runbooks.md#gossipgradtransportfellback
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="GossipGradTransportFellBack", train_job="j", worker="ill"}', value: 1}
          - {labels: '{alertname="GossipGradTransportFellBack", train_job="j", worker="port"}', value: 1}
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples: []

  - name: errors of an RDMA device, of which there was no series before
    interval: 1m
    input_series:
      - {series: 'gossipgrad_rdma_completion_errors_total{worker="ill", status="transport retry counter exceeded"}', values: '_x10 1x40'}
      - {series: 'gossipgrad_rdma_completion_errors_total{worker="well", status="transport retry counter exceeded"}', values: '3x50'}
    alert_rule_test:
      - alertname: GossipGradRdmaErrors
        eval_time: 20m
        exp_alerts:
          - exp_labels: {worker: ill, status: transport retry counter exceeded, severity: warning}
            exp_annotations:
              summary: The RDMA device of worker ill reports errors.
              description: "1 work requests failed in the last 15 minutes: transport retry counter exceeded."
              runbook_url: deploy/monitoring/runbooks.md#gossipgradrdmaerrors
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="GossipGradRdmaErrors", worker="ill", status="transport retry counter exceeded"}', value: 1}
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples: []
