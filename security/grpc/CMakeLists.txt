# SPDX-License-Identifier: Apache-2.0
gg_library(security/grpc
  SRCS connection_trouble.cc gate.cc join.cc memory_file.cc tls.cc
  DEPS core platform proto security
  EXT grpc
  ABSL status statusor strings time span)
