# SPDX-License-Identifier: Apache-2.0
gg_test(worker_ddp_test SRCS rotation_test.cc DEPS files worker/ddp LABELS unit)
