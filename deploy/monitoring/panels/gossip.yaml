uid: gossipgrad-gossip
title: GossipGraD / Gossip and network
description: Exchanges between a job's workers, agreement between replicas, and network cost.
variables: [job, train_job, worker]
rows:
  - title: Replicas
    needs: a job that gossips with partners
    panels:
      - title: Distance from the mean
        unit: none
        scale: log
        description: Root mean square distance of the replicas' weights from their mean, estimated while the job runs.
        queries:
          "{{train_job}}": max by (train_job) (gossipgrad_consensus_distance)
      - title: Distance to the partner
        unit: none
        scale: log
        description: Norm of the difference between a worker's weights and its partner's, measured every tenth exchange. Top 20.
        queries:
          "{{worker}}": topk(20, max by (worker) (gossipgrad_gossip_partner_distance))
      - title: Rounds
        unit: short
        description: Rounds of the partner schedule started. After one round, every worker has influenced every other.
        queries:
          slowest worker: min(gossipgrad_gossip_round)
          fastest worker: max(gossipgrad_gossip_round)

  - title: Exchanges
    width: 6
    panels:
      - title: Exchanges
        kind: stacked
        unit: ops
        description: Buckets expected from a partner, by outcome.
        queries:
          "{{result}}": sum by (result) (rate(gossipgrad_gossip_exchanges_total[$__rate_interval]))
      - title: Skipped, by reason
        kind: bars
        unit: short
        description: Parts of the exchange that were skipped. deploy/monitoring/metrics.md explains the reasons.
        queries:
          "{{reason}}": sum by (reason) (increase(gossipgrad_gossip_skipped_total[$__rate_interval]))
      - title: Missed exchanges by worker
        needs: a job that gossips with partners
        unit: percentunit
        description: Fraction of exchanges that each worker missed. Top 20.
        queries:
          "{{worker}}": >-
            topk(20, sum by (worker) (rate(gossipgrad_gossip_exchanges_total{result!="ok"}[$__rate_interval]))
            / sum by (worker) (rate(gossipgrad_gossip_exchanges_total[$__rate_interval])))
      - title: Exchange duration
        needs: a job that gossips with partners
        unit: s
        scale: log
        description: Time from sending a bucket to mixing in the partner's. Most of it overlaps with computation.
        queries:
          half: histogram_quantile(0.5, sum by (le) (rate(gossipgrad_gossip_exchange_duration_seconds_bucket[$__rate_interval])))
          99 of 100: histogram_quantile(0.99, sum by (le) (rate(gossipgrad_gossip_exchange_duration_seconds_bucket[$__rate_interval])))

  - title: Waiting
    panels:
      - title: Waiting for partners
        kind: history
        width: 16
        unit: percentunit
        min: 0
        max: 1
        description: Fraction of time blocked on other workers, for the 50 that wait most. The worker that waits least is often the one holding up the rest.
        queries:
          "{{worker}}": >-
            topk(50, sum by (worker) (rate(gossipgrad_step_phase_seconds_total{phase="comm_wait"}[$__rate_interval]))
            / sum by (worker) (rate(gossipgrad_step_phase_seconds_total[$__rate_interval])))
      - title: Peers in quarantine
        needs: a job that gossips with partners
        unit: short
        description: Peers whose messages are temporarily dropped unread, because several in a row were rejected.
        queries:
          peers: sum(gossipgrad_gossip_quarantined_peers)

  - title: Network
    width: 6
    panels:
      - title: Bytes
        unit: Bps
        description: All traffic between workers (exchange, averaging and sample ring), by direction and transport.
        queries:
          "{{direction}} over {{transport}}": sum by (direction, transport) (rate(gossipgrad_transport_bytes_total[$__rate_interval]))
      - title: Messages
        unit: ops
        description: All messages between workers, including empty and very small ones.
        queries:
          "{{direction}} over {{transport}}": sum by (direction, transport) (rate(gossipgrad_transport_messages_total[$__rate_interval]))
      - title: Bytes per step
        unit: bytes
        min: 0
        description: Exchange bytes that a worker sends per step. This does not grow with the number of workers.
        queries:
          "{{train_job}}": >-
            sum by (train_job) (rate(gossipgrad_gossip_bytes_total{direction="sent"}[$__rate_interval]))
            / sum by (train_job) (rate(gossipgrad_steps_total[$__rate_interval]))
      - title: Transport errors
        kind: bars
        unit: short
        description: Messages dropped on receipt (stale or corrupt), fallbacks from RDMA, and lost RDMA ports.
        queries:
          "{{reason}}": sum by (reason) (increase(gossipgrad_transport_dropped_total[$__rate_interval]))
          RDMA lost: sum(increase(gossipgrad_rdma_lost_total[$__rate_interval]))
          RDMA port lost: sum(increase(gossipgrad_rdma_port_lost_total[$__rate_interval]))

  - title: Sample ring
    panels:
      - title: Samples shuffled
        unit: short
        description: Samples per second passed between ring neighbours.
        queries:
          "{{direction}}": sum by (direction) (rate(gossipgrad_traded_samples_total[$__rate_interval]))
      - title: Late sample shuffles
        kind: bars
        unit: short
        description: Samples that did not arrive in time. The worker uses other samples meanwhile.
        queries:
          late: sum(increase(gossipgrad_trades_late_total[$__rate_interval]))
      - title: Waiting for the ring
        unit: percentunit
        description: Fraction of time that workers are blocked on samples from a neighbour.
        queries:
          "{{train_job}}": >-
            sum by (train_job) (rate(gossipgrad_ring_wait_seconds_total[$__rate_interval]))
            / sum by (train_job) (rate(gossipgrad_step_phase_seconds_total[$__rate_interval]))
