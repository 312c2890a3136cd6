# SPDX-License-Identifier: Apache-2.0
gg_test(web_test
  SRCS answer_test.cc host_names_test.cc partners_test.cc steps_run_test.cc
  DEPS core core/schedule proto proto/codec proto/json telemetry web
  EXT json
  ABSL status statusor strings
  LABELS unit TURNS)
