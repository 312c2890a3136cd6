# SPDX-License-Identifier: Apache-2.0
gg_test(coordinator_service_test
  SRCS conditions_test.cc gauges_test.cc grpc_metrics_test.cc histories_test.cc large_job_test.cc log_test.cc loop_test.cc probe_test.cc
       secured_server_test.cc server_test.cc sessions_test.cc snapshot_test.cc store_failure_test.cc validation_test.cc
       worker_reports_test.cc write_queue_test.cc fake_worker.cc
  DEPS core files core/metrics proto proto/codec proto/json coordinator/state coordinator/store coordinator/service security security/grpc
  ABSL strings time
  LABELS unit TIMEOUT 400)
