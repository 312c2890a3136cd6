# SPDX-License-Identifier: Apache-2.0
gg_library(core
  SRCS apportion.cc assessment.cc baselines.cc checkpoint_id.cc clock.cc fail_points.cc failure.cc hasher.cc log_text.cc memory_limit.cc reach.cc rng.cc shares.cc status.cc utf8.cc worker_id.cc
  PRIVATE_EXT utf8proc xxhash
  ABSL cord status statusor strings str_format time span core_headers function_ref)
add_subdirectory(metrics)
add_subdirectory(spec)
add_subdirectory(schedule)
