# SPDX-License-Identifier: Apache-2.0
gg_test(worker_ddp_test SRCS log_watch_test.cc rename_watch_test.cc rotation_test.cc save_ledger_test.cc DEPS files worker/ddp LABELS unit)
