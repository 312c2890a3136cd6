# SPDX-License-Identifier: Apache-2.0
gg_test(coordinator_state_test
  SRCS elastic_cluster.cc elastic_test.cc known_checkpoints_test.cc large_job_test.cc placement_test.cc property_test.cc restarts_test.cc results_test.cc script_jobs_test.cc set_aside_test.cc setbacks_test.cc speed_use_test.cc shares_test.cc stragglers_test.cc topology_test.cc transcript.cc transcript_test.cc tuning_test.cc
  DEPS coordinator/state
  ABSL strings time
  LABELS unit TURNS
  ENV "GG_TESTDATA=${CMAKE_CURRENT_SOURCE_DIR}/testdata")
