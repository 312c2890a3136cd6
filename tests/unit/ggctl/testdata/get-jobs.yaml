apiVersion: gossipgrad.dev/v1
kind: JobList
items:
  - apiVersion: gossipgrad.dev/v1
    kind: TrainingJob
    metadata:
      name: two
      labels: {}
      id: j-two
      created: "2023-11-14T22:13:20.000Z"
      revision: 7
    spec:
      model:
        name: lenet
        hidden: [512]
        dropout: 0.0
        file: ""
        initial: file
        checksum: ""
        loss: softmax-cross-entropy
        label_smoothing: 0.0
        output: ""
        upload: true
        bare: false
      data:
        format: idx
        path: /data
        test_path: ""
        holdout: 0.1
        mean: 0.0
        stddev: 1.0
        task: auto
        label_separator: auto
        encoding: ""
        answer_columns: []
        ignored_columns: []
        split_column: ""
        target_mean: 0.0
        target_stddev: 1.0
        exchange: ring
        limit_train: 0
        limit_test: 0
        subset: auto
        shape: [1, 28, 28]
        classes: 10
        train_samples: 4096
        test_samples: 1024
        memory_mib: 0
        cache_mib: 10240
        threads: 0
        bad_records: fail
        max_bad_records: 100
        transform:
          preset: none
          resize: []
          center_crop: []
          random_resized_crop: []
          crop_scale: [0.08, 1.0]
          crop_ratio: [0.75, 1.3333333333333333]
          random_crop: []
          padding: []
          flip: auto
          color_jitter: []
          grayscale: false
      optimizer:
        name: sgd
        momentum: 0.9
        weight_decay: 0.0
        nesterov: false
        beta1: 0.9
        beta2: 0.999
        epsilon: 1e-08
        trust_coefficient: 0.001
        clip_norm: 0.0
        clip_value: 0.0
        weight_decays: {}
        rate_factors: {}
      learning_rate:
        base: 0.01
        policy: cosine
        gamma: 0.1
        step_epochs: 10.0
        milestones: []
        power: 1.0
        floor: 0.0
        warmup_epochs: 0.0
        scaling: none
        max_scaled: 0.0
      exchange:
        algorithm: gossip-grad
        schedule: dissemination
        graph_file: ""
        topology: host
        rotate: true
        payload: weights
        overlap: layerwise
        average_every: 0
        deadline_seconds: 5.0
        adaptive_deadline: true
        bucket_bytes: 1048576
        period: 0
        fragments: 1
        partners: 0
        local_from_epoch: 0.0
        outer_optimizer: none
        outer_learning_rate: 0.7
        outer_momentum: 0.9
        group_size: 0
        collective: auto
        collective_seconds: 60.0
        encoding: fp32
        topk_share: 0.01
        tune: none
        max_loss_gap: 0.05
        push_probability: 0.1
        elastic_beta: 0.9
        asynchronous: true
        staleness_bound: 0
        norm_limit: 100.0
        quarantine_after: 3
        proportional_batches: false
        final_average: true
      train:
        epochs: 5
        max_steps: 0
        batch_size: 64
        seed: 1
        evaluate_every_epochs: 1
        keep_best: false
        deterministic: false
        precision: fp32
        loss_scale: 0.0
        cuda_graphs: false
      workers:
        min: 2
        max: 2
        threads: 0
        device: auto
        transport: auto
        start_timeout_seconds: 60.0
        lost: continue
        min_left: 1
        stragglers: report
        straggler_factor: 3.0
        partition: continue
        max_seconds: 0.0
        dedicated: false
      checkpoint:
        folder: ""
        every_epochs: 1
        every_steps: 0
        keep: 3
        resume_from: ""
        restarts: 3
        replicas: 0
        upload: false
        wait_seconds: 300.0
        resume_job: ""
        save_wait_seconds: 1800.0
        time_share: 0.0
      chosen: []
    status:
      state: Succeeded
      reason: ""
      failure_code: 0
      started: "2023-11-14T22:13:21.250Z"
      finished: "2023-11-14T22:15:00.000Z"
      view: 1
      progress:
        step: 938
        total_steps: 938
        percent: 100.0
        epoch: 4.5
        total_epochs: 10
        loss: 0.3241
        learning_rate: 0.02
        samples_per_second: 5120.4
        comm_wait_ratio: 0.031
        ring_wait_ratio: 0.0
        test_accuracy: 0.881
        test_loss: null
        eta_seconds: 72.0
        last_updated: null
        regression: false
        evaluation_ratio: 0.0
        bits: null
        lost_steps: null
        curve: []
      result:
        test_accuracy: 0.9034
        test_top5_accuracy: null
        test_loss: 0.28
        replica_accuracy: [0.9012, 0.9021]
        train_loss: [0.6, 0.2125]
        test_accuracy_by_epoch: [0.85]
        steps: 938
        epochs: 10.0
        samples_per_second: 5000.0
        train_seconds: 98.5
        sent_bytes_per_step: 3448640.0
        messages_per_step: 4.0
        comm_wait_ratio: 0.03
        exchange_wait_seconds: 0.0
        ring_wait_seconds: 0.0
        ring_wait_ratio: 0.0
        ring_sent_bytes_per_step: 0.0
        ring_messages_per_step: 0.0
        consensus_distance: 0.125
        skipped_exchanges: 0
        trades_late: 0
        parameter_count: 431080
        parameter_norm: 12.5
        model_checksum: "0123456789abcdef"
        phase_seconds:
          backward: 60.0
          forward: 30.0
        regression: false
        classes: null
        class_names: []
      restarts: 1
      checkpoints:
        - name: checkpoint-000004-view-1
          step: 400
          epoch: 1.5
          replicas: 1
          workers: 2
          bytes: 1234567
          time: "2023-11-14T22:14:10.000Z"
      workers:
        - name: worker-0
          state: running
          job: two
          rank: 0
          host: host
          topology:
            rack: "0"
          pid: 100
          address: "127.0.0.1:1"
          transport: "gRPC over loopback"
          rdma: "none: this machine has no RDMA device"
          drained: false
          device: reference
          step: 421
          epoch: 0.0
          loss: 0.32
          samples_per_second: 2560.0
          comm_wait_ratio: 0.0
          ring_wait_ratio: 0.0
          skipped_exchanges: 0
          reason: ""
          last_heartbeat: null
        - name: worker-1
          state: running
          job: two
          rank: 1
          host: host
          topology:
            rack: "1"
          pid: 101
          address: "127.0.0.1:1"
          transport: "gRPC over loopback"
          rdma: "ethernet 10.0.0.1"
          drained: false
          device: reference
          step: 421
          epoch: 0.0
          loss: 0.32
          samples_per_second: 2560.0
          comm_wait_ratio: 0.0
          ring_wait_ratio: 0.0
          skipped_exchanges: 0
          reason: ""
          last_heartbeat: null
      conditions:
        - type: Running
          status: "True"
          reason: AllPrepared
          message: "all workers are prepared"
          last_transition_time: "2023-11-14T22:13:21.000Z"
      events:
        - time: "2023-11-14T22:13:21.000Z"
          type: Normal
          reason: Started
          message: "training on 2 workers"
          worker: ""
