# SPDX-License-Identifier: Apache-2.0
gg_library(worker/ddp
  SRCS checkpoint_keeper.cc ddp_run.cc port_check.cc private_network.cc process_group.cc program_files.cc save_watch.cc
       ddp_reports.cc lane.cc lane_records.cc lane_relay.cc last_save.cc open_watch.cc program_stop.cc rotation.cc save_rounds.cc stall_watch.cc
       directory_replay.cc log_watch.cc rename_watch.cc save_ledger.cc written_files.cc
  DEPS core core/spec files platform kernels proto proto/codec worker/transport worker/exchange worker/elastic worker/train worker/job worker/script
  ABSL status statusor strings time cleanup
  PRIVATE_EXT json)
