# SPDX-License-Identifier: Apache-2.0
gg_test(coordinator_store_test
  SRCS event_codec_test.cc sqlite_store_test.cc sqlite_kill_test.cc
  DEPS core coordinator/state coordinator/store
  EXT sqlite
  ABSL strings time
  LABELS unit)
target_link_libraries(coordinator_store_test PRIVATE gg_coordinator_store_events)
