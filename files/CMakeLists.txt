# SPDX-License-Identifier: Apache-2.0
gg_library(files
  SRCS archive.cc artifact.cc backup.cc checkpoint_parts.cc client.cc git_files.cc job_logs.cc selection.cc store.cc tree.cc
  DEPS core platform proto security security/grpc
  EXT grpc zlib
  ABSL status statusor strings str_format time span cleanup)
