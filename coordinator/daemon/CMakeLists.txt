# SPDX-License-Identifier: Apache-2.0
gg_library(coordinator/daemon
  SRCS flags.cc state_directory.cc
  DEPS core core/metrics platform platform/flags telemetry security
  PRIVATE_EXT cli11
  ABSL status statusor strings time)

gg_binary(gg-coordinator
  FOLDER coordinator/daemon
  SRCS main.cc open_files.cc
  DEPS core core/metrics platform files files/storage telemetry telemetry/grpc coordinator/state coordinator/store coordinator/service web security security/grpc
  ABSL status statusor strings time)
target_link_libraries(gg-coordinator PRIVATE gg_coordinator_daemon)
