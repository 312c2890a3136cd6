# SPDX-License-Identifier: Apache-2.0
gg_library(worker/script
  SRCS script_workload.cc script_stepper.cc round_end.cc
       link/frames.cc link/link_server.cc
       process/attached_script.cc process/launcher.cc process/output.cc process/process.cc
       process/hidden_paths.cc process/hung_script.cc process/output_filters.cc process/supervisor.cc
       protocol/declaration.cc protocol/logged_numbers.cc protocol/session.cc
       replica/bucketed_allreduce.cc replica/coded_buckets.cc replica/script_codec.cc replica/script_fresh.cc
       replica/script_replica.cc replica/script_signs.cc replica/shared_arena.cc replica/shared_slots.cc
       collectives/early_stop.cc collectives/meetings.cc collectives/progress_gossip.cc
       collectives/repeated_calls.cc collectives/script_collectives.cc collectives/state_feed.cc
       samples/epoch_deal.cc samples/loop_end.cc samples/sample_ledger.cc samples/shard_reader.cc
  DEPS core platform core/spec core/metrics kernels model worker/arena worker/samples worker/transport worker/collective
       worker/exchange worker/elastic worker/train
  ABSL status statusor strings span time function_ref
  PRIVATE_EXT json)
