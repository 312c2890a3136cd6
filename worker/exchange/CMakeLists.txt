# SPDX-License-Identifier: Apache-2.0
gg_library(worker/exchange
  SRCS norm.cc schedule_of.cc stats.cc
       algorithms/ad_psgd.cc algorithms/allreduce.cc algorithms/cocod.cc algorithms/d_psgd.cc algorithms/easgd.cc
       algorithms/elastic_model.cc algorithms/fresh_gossip.cc algorithms/gosgd.cc algorithms/gossip_grad.cc algorithms/grouped.cc
       algorithms/local_sgd.cc algorithms/local_steps.cc algorithms/none.cc algorithms/partner_exchange.cc
       algorithms/periodic_average.cc algorithms/pull_method.cc algorithms/push_method.cc
       algorithms/reduce_scatter.cc algorithms/registry.cc algorithms/sgp.cc algorithms/sign_mean.cc
       average/averager.cc average/mean_check.cc average/outer_optimizer.cc average/replica_average.cc
       average/piecewise_mean.cc average/resting_weights.cc
       coded/allreduce.cc coded/layout.cc coded/mean.cc coded/transfers.cc
       fresh/codec.cc fresh/host_replica.cc fresh/layout.cc fresh/messages.cc
       health/partner_watch.cc health/partners_ahead.cc health/link_probe.cc health/peer_health.cc
       health/receipt_guard.cc health/rounds.cc
       messaging/block_kinds.cc messaging/host_codec.cc messaging/inbox.cc messaging/inflight.cc messaging/outbox.cc
       messaging/round_notes.cc
       messaging/stream_order.cc messaging/traffic.cc messaging/units.cc
       signs/anchors.cc signs/host_replica.cc signs/layout.cc signs/links.cc signs/message.cc signs/owner.cc signs/rule.cc
       signs/roles.cc signs/start_weights.cc
  DEPS core core/spec core/schedule core/metrics platform kernels kernels/codec worker/arena worker/transport worker/wire worker/collective
  ABSL any_invocable function_ref status statusor strings time)
# Every vector width must round alike, and a comparison must not keep a loop from becoming vector code.
set_source_files_properties(fresh/messages.cc TARGET_DIRECTORY ${compiled_in}
  PROPERTIES COMPILE_OPTIONS "-ffp-contract=off;-fno-trapping-math")
