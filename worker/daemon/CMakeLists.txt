# SPDX-License-Identifier: Apache-2.0
gg_library(worker/daemon
  SRCS environment.cc ../engine/final_model.cc ../engine/fingerprint.cc flags.cc ../job/gpu_watch.cc ../job/job_checkpoints.cc ../job/job_device.cc ../job/job_meetings.cc ../job/job_files.cc ../engine/job_model.cc ../job/job_orders.cc ../job/job_reporter.cc
       ../job/job_run.cc ../job/job_runner.cc ../job/job_transport.cc ../job/job_view.cc ../job/pair_watch.cc ../job/pair_ways.cc peer_probe.cc peer_reach.cc rdma_start.cc ../job/roll_call.cc ../job/sample_log.cc ../job/saved_model.cc worker_daemon.cc
       log_reader.cc
  DEPS core core/spec core/schedule core/metrics platform platform/flags model model/onnx model/safetensors kernels kernels/registry telemetry telemetry/grpc proto
       proto/codec worker/nn worker/nn/models worker/data worker/data/formats worker/data/formats/registry worker/optim worker/exchange worker/train worker/checkpoint
       worker/transport worker/transport/grpc worker/transport/verbs worker/control rdma rdma/check security security/grpc
  ABSL status statusor strings time cleanup
  PRIVATE_EXT cli11 xxhash)
gg_binary(gg-worker FOLDER worker/daemon SRCS main.cc ABSL strings)
target_link_libraries(gg-worker PRIVATE gg_worker_daemon)
