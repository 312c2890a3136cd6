# SPDX-License-Identifier: Apache-2.0
gg_library(worker/script
  SRCS attached_script.cc declaration.cc frames.cc link_server.cc logged_numbers.cc meetings.cc output.cc process.cc
       progress_gossip.cc sample_ledger.cc script_stepper.cc script_workload.cc session.cc shared_arena.cc
       early_stop.cc round_end.cc script_collectives.cc shard_reader.cc state_feed.cc
       group/launcher.cc replica/bucketed_allreduce.cc replica/script_codec.cc replica/script_replica.cc
  DEPS core core/spec core/metrics kernels model worker/arena worker/samples worker/transport worker/collective
       worker/exchange worker/elastic worker/train
  ABSL status statusor strings span time function_ref
  PRIVATE_EXT json)
