# SPDX-License-Identifier: Apache-2.0
gg_test(worker_control_test
        SRCS agent_test.cc backoff_test.cc fake_coordinator.cc job_record_test.cc outbox_test.cc report_pacer_test.cc
        DEPS proto proto/codec worker/control LABELS unit)
