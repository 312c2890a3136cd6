# SPDX-License-Identifier: Apache-2.0
gg_library(ggctl/simulator
  SRCS cluster_file.cc fabric.cc methods.cc model_profile.cc quantity.cc simulation.cc timeline.cc
  DEPS core core/spec core/schedule model model/onnx model/zoo ggctl/jobfile worker/collective worker/wire
  ABSL status statusor strings span)
