# SPDX-License-Identifier: Apache-2.0
add_subdirectory(self_test)
gg_library(worker/daemon
  SRCS downloads.cc environment.cc flags.cc hidden_keys.cc job_hold.cc latest_tasks.cc own_address.cc worker_transfers.cc log_reader.cc peer_probe.cc peer_reach.cc rdma_start.cc worker_daemon.cc workloads.cc
       job_directory.cc link_reports.cc log_shipper.cc machine_name.cc model_delivery.cc output_owners.cc script_file_keeper.cc script_files.cc script_setup.cc run_console.cc
  DEPS core core/spec core/schedule core/metrics platform platform/flags kernels kernels/registry telemetry telemetry/grpc proto
       proto/codec rdma rdma/check security security/grpc worker/transport worker/transport/grpc
       worker/transport/verbs worker/control worker/job worker/engine worker/script worker/ddp worker/data/formats/registry
       files model worker/checkpoint worker/daemon/self_test worker/inference
  ABSL status statusor strings time cleanup
  PRIVATE_EXT cli11)
gg_binary(gg-worker FOLDER worker/daemon SRCS main.cc ABSL strings)
target_link_libraries(gg-worker PRIVATE gg_worker_daemon)
add_dependencies(gg-worker gossipgrad_codec)  # The Python package looks for it from this program's place.
