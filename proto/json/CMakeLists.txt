# SPDX-License-Identifier: Apache-2.0
add_subdirectory(spec)
gg_library(proto/json
  SRCS assessment_json.cc brief_job.cc documents.cc history_json.cc speed_use_json.cc steps_run.cc text.cc worker_selection.cc
  DEPS core core/spec proto proto/codec proto/json/spec
  EXT json
  ABSL status statusor strings time)
