# SPDX-License-Identifier: Apache-2.0
gg_alone(algorithms/gosgd.cc algorithms/pull_method.cc algorithms/push_method.cc)
gg_library(worker/exchange
  SRCS algorithms/ad_psgd.cc algorithms/allreduce.cc health/arrivals.cc average/averager.cc algorithms/cocod.cc algorithms/d_psgd.cc algorithms/easgd.cc algorithms/elastic_model.cc algorithms/gosgd.cc algorithms/gossip_grad.cc algorithms/grouped.cc messaging/inflight.cc algorithms/local_sgd.cc algorithms/local_steps.cc
       messaging/mailbox.cc messaging/mailbox_receive.cc average/mean_check.cc algorithms/none.cc algorithms/partner_exchange.cc health/partner_watch.cc health/partners_ahead.cc health/peer_health.cc algorithms/periodic_average.cc algorithms/pull_method.cc algorithms/push_method.cc health/receipt_guard.cc algorithms/reduce_scatter.cc algorithms/registry.cc
       average/replica_average.cc average/ring_average.cc messaging/round_notes.cc health/rounds.cc rule.cc schedule_of.cc algorithms/sgp.cc stats.cc messaging/stream_order.cc messaging/traffic.cc messaging/units.cc
  DEPS core core/spec core/schedule core/metrics platform kernels worker/nn worker/transport worker/wire worker/collective
  ABSL any_invocable function_ref status statusor strings time)
