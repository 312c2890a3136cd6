# SPDX-License-Identifier: Apache-2.0
gg_library(worker/daemon
  SRCS environment.cc final_model.cc fingerprint.cc flags.cc gpu_watch.cc job_checkpoints.cc job_device.cc job_meetings.cc job_files.cc job_model.cc job_orders.cc job_reporter.cc
       job_run.cc job_runner.cc job_transport.cc job_view.cc pair_watch.cc pair_ways.cc peer_probe.cc peer_reach.cc rdma_start.cc roll_call.cc sample_log.cc saved_model.cc worker_daemon.cc
       log_reader.cc
  DEPS core core/spec core/schedule core/metrics platform platform/flags model model/onnx model/safetensors kernels kernels/registry telemetry telemetry/grpc proto
       proto/codec worker/nn worker/nn/models worker/data worker/data/formats worker/data/formats/registry worker/optim worker/exchange worker/train worker/checkpoint
       worker/transport worker/transport/grpc worker/transport/verbs worker/control rdma rdma/check security security/grpc
  ABSL status statusor strings time cleanup
  PRIVATE_EXT cli11 xxhash)
gg_binary(gg-worker FOLDER worker/daemon SRCS main.cc ABSL strings)
target_link_libraries(gg-worker PRIVATE gg_worker_daemon)
