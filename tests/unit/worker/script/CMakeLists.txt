# SPDX-License-Identifier: Apache-2.0
gg_test(worker_script_test SRCS sample_ledger_test.cc script_job_test.cc script_parts_test.cc
        DEPS worker/daemon worker/script tests/support/inproc LABELS unit
        ENV FAKE_SCRIPT=${CMAKE_CURRENT_SOURCE_DIR}/fake_script.py)
