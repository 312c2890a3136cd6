# SPDX-License-Identifier: Apache-2.0
gg_library(worker/control
  SRCS agent.cc control_channel.cc job_record.cc outbox.cc report_pacer.cc
  DEPS core core/metrics proto proto/codec security/grpc
  ABSL status strings time)
