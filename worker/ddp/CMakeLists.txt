# SPDX-License-Identifier: Apache-2.0
gg_library(worker/ddp
  SRCS ddp_run.cc process_group.cc relay.cc
  DEPS core core/spec platform kernels proto proto/codec worker/transport worker/exchange worker/elastic worker/train worker/job worker/script
  ABSL status statusor strings time
  PRIVATE_EXT json)
