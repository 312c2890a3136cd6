# SPDX-License-Identifier: Apache-2.0
gg_library(worker/job
  SRCS gpu_watch.cc incident_text.cc job_checkpoints.cc job_device.cc job_files.cc job_membership.cc job_orders.cc job_recovery.cc
       job_reporter.cc job_run.cc job_runner.cc job_transport.cc job_view.cc pair_watch.cc pair_ways.cc roll_call.cc
       sample_log.cc saved_model.cc set_up_results.cc
  DEPS core core/spec core/schedule core/metrics platform model kernels kernels/registry telemetry proto proto/codec
       worker/samples worker/transport worker/transport/verbs worker/exchange worker/elastic worker/train
       worker/checkpoint
  ABSL status statusor strings time cleanup)
