# SPDX-License-Identifier: Apache-2.0
gg_library(coordinator/history
  SRCS history_keeper.cc history_sample.cc
  DEPS core coordinator/state proto proto/codec
  ABSL status statusor strings time)
target_link_libraries(${compiled_in} PRIVATE gg_coordinator_store_events)
