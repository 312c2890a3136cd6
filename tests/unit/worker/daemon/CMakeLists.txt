# SPDX-License-Identifier: Apache-2.0
gg_test(worker_daemon_test
  SRCS cache_folder_test.cc checkpoint_replicas_test.cc fingerprint_test.cc flags_test.cc gpu_watch_test.cc job_checkpoints_test.cc
       job_device_test.cc job_files_test.cc job_model_test.cc job_orders_test.cc job_rdma_test.cc job_runner_test.cc job_transport_test.cc
       job_views_test.cc pair_ways_test.cc peer_reach_test.cc prepared_memory_test.cc quadratic_test.cc rdma_start_test.cc
  DEPS rdma tests/support/fake_rdma model model/onnx model/ops model/safetensors model/zoo proto worker/checkpoint worker/daemon worker/transport/grpc
       tests/support/inproc
  LABELS unit TIMEOUT 600)
gg_use_nvml_on_host(worker_daemon_test)
gg_test(worker_daemon_environment_test SRCS environment_test.cc
        DEPS kernels kernels/registry platform worker/daemon ENV OMP_PROC_BIND=close LABELS unit)
gg_test(worker_daemon_downloads_test SRCS downloads_test.cc DEPS worker/daemon LABELS unit)
gg_test(worker_daemon_log_test SRCS log_reader_test.cc
        DEPS core proto telemetry worker/daemon ABSL strings time LABELS unit)
