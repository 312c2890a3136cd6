# What each alert fires at, and what it leaves alone: `promtool test rules tests/*.yaml`. In every test `ill` has the fault and `well` has not.
rule_files: [../rules/recording.yaml, ../rules/alerts.yaml]
evaluation_interval: 1m
tests:
  - name: a coordinator that ends
    interval: 1m
    input_series:
      - {series: 'gossipgrad_store_bytes{namespace="ill"}', values: '1x10 stale'}
      - {series: 'gossipgrad_store_bytes{namespace="well"}', values: '1x60'}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="GossipGradCoordinatorDown", namespace="ill"}', value: 1}

  - name: a daemon that does not answer, and somebody else's
    interval: 1m
    input_series:
      - {series: 'up{job="gossipgrad-workers", instance="ill"}', values: '1x5 0x30'}
      - {series: 'up{job="gossipgrad-workers", instance="well"}', values: '1x40'}
      - {series: 'up{job="node", instance="other"}', values: '0x40'}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 8m
        exp_samples: []
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="GossipGradTargetMissing", instance="ill", job="gossipgrad-workers"}', value: 1}

  - name: a worker without its coordinator
    interval: 1m
    input_series:
      - {series: 'gossipgrad_coordinator_connected{worker="ill"}', values: '1x5 0x30'}
      - {series: 'gossipgrad_coordinator_connected{worker="well"}', values: '1x40'}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 7m
        exp_samples: []
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="GossipGradWorkerDisconnected", worker="ill"}', value: 1}

  - name: workers that are lost again and again, or once
    interval: 1m
    input_series:
      - {series: 'gossipgrad_view_changes_total{namespace="ill", change="lost"}', values: '0x5 1+1x4 5x60'}
      - {series: 'gossipgrad_view_changes_total{namespace="well", change="lost"}', values: '0x5 1x60'}
      - {series: 'gossipgrad_view_changes_total{namespace="well", change="joined"}', values: '0+1x60'}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples: []
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="GossipGradWorkersFlapping", namespace="ill"}', value: 1}
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 50m
        exp_samples: []

  - name: heartbeats that come late
    interval: 1m
    input_series:
      - {series: 'gossipgrad_heartbeat_age_seconds{namespace="ill"}', values: '0.4x5 2.5x30'}
      - {series: 'gossipgrad_heartbeat_age_seconds{namespace="well"}', values: '0.6x40'}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 8m
        exp_samples: []
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="GossipGradHeartbeatsLate", namespace="ill"}', value: 1}

  - name: an upgrade that stays half done
    interval: 1m
    input_series:
      - {series: 'gossipgrad_build_info{namespace="ill", instance="a", version="0.1.0"}', values: '1x120'}
      - {series: 'gossipgrad_build_info{namespace="ill", instance="b", version="0.2.0"}', values: '1x120'}
      - {series: 'gossipgrad_build_info{namespace="well", instance="c", version="0.2.0"}', values: '1x120'}
      - {series: 'gossipgrad_build_info{namespace="well", instance="d", version="0.2.0"}', values: '1x120'}
    alert_rule_test:
      - alertname: GossipGradVersionSkew
        eval_time: 90m
        exp_alerts:
          - exp_labels: {namespace: ill, severity: info}
            exp_annotations:
              summary: Daemons are running 2 different versions.
              description: An upgrade has not finished.
              runbook_url: deploy/monitoring/runbooks.md#gossipgradversionskew
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: []
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 90m
        exp_samples:
          - {labels: '{alertname="GossipGradVersionSkew", namespace="ill"}', value: 1}

  - name: a certificate of which a day is left
    interval: 1m
    input_series:
      - {series: 'gossipgrad_certificate_expiry_seconds{certificate="ill"}', values: '86400x5'}
      - {series: 'gossipgrad_certificate_expiry_seconds{certificate="well"}', values: '7000000x5'}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples:
          - {labels: '{alertname="GossipGradCertificateExpiringSoon", certificate="ill"}', value: 1}

  - name: a store on a full disk
    interval: 1m
    input_series:
      - {series: 'gossipgrad_store_writable{namespace="ill"}', values: '1x5 0x30'}
      - {series: 'gossipgrad_store_writable{namespace="well"}', values: '1x40'}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples: []
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="GossipGradStoreFailing", namespace="ill"}', value: 1}

  - name: a store on a slow disk, and one that nobody writes to
    interval: 1m
    input_series:
      - {series: 'gossipgrad_store_commit_duration_seconds_bucket{namespace="ill", le="0.1"}', values: '0x40'}
      - {series: 'gossipgrad_store_commit_duration_seconds_bucket{namespace="ill", le="1"}', values: '0+9x40'}
      - {series: 'gossipgrad_store_commit_duration_seconds_bucket{namespace="ill", le="+Inf"}', values: '0+9x40'}
      - {series: 'gossipgrad_store_commit_duration_seconds_bucket{namespace="well", le="0.1"}', values: '0+9x40'}
      - {series: 'gossipgrad_store_commit_duration_seconds_bucket{namespace="well", le="1"}', values: '0+9x40'}
      - {series: 'gossipgrad_store_commit_duration_seconds_bucket{namespace="well", le="+Inf"}', values: '0+9x40'}
      - {series: 'gossipgrad_store_commit_duration_seconds_bucket{namespace="idle", le="0.1"}', values: '0x40'}
      - {series: 'gossipgrad_store_commit_duration_seconds_bucket{namespace="idle", le="1"}', values: '5x40'}
      - {series: 'gossipgrad_store_commit_duration_seconds_bucket{namespace="idle", le="+Inf"}', values: '5x40'}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="GossipGradStoreSlow", namespace="ill"}', value: 1}

  - name: files that fill their room, and a disk that something else has filled
    interval: 1m
    input_series:
      - {series: 'gossipgrad_files_bytes{cluster="ill"}', values: '50x5 95x20'}
      - {series: 'gossipgrad_files_room_bytes{cluster="ill"}', values: '50x5 5x20'}
      - {series: 'gossipgrad_files_bytes{cluster="disk"}', values: '32x25'}
      - {series: 'gossipgrad_files_room_bytes{cluster="disk"}', values: '1000x5 0x20'}
      - {series: 'gossipgrad_files_bytes{cluster="well"}', values: '85x25'}
      - {series: 'gossipgrad_files_room_bytes{cluster="well"}', values: '15x25'}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 8m
        exp_samples: []
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="GossipGradFilesNearFull", cluster="ill"}', value: 1}
          - {labels: '{alertname="GossipGradFilesNearFull", cluster="disk"}', value: 1}
