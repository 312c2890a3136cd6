# SPDX-License-Identifier: Apache-2.0
gg_library(ggctl/jobfile
  SRCS choice_keys.cc environment.cc field_value.cc folded_command.cc job_file.cc problem.cc read_file.cc spec_writer.cc text.cc yaml_tree.cc
  DEPS core core/spec proto/json/spec
  EXT json
  PRIVATE_EXT yaml
  ABSL status statusor strings span)
