# SPDX-License-Identifier: Apache-2.0
gg_library(worker/trade
  SRCS free_slots.cc link_wait.cc note_line.cc ring_link.cc sample_ring.cc trade.cc
  DEPS core core/metrics core/spec worker/data worker/transport
  ABSL status statusor strings time span core_headers cleanup)
