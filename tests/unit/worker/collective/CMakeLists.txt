# SPDX-License-Identifier: Apache-2.0
gg_test(collective_test SRCS plan_test.cc run_test.cc
        DEPS core kernels/reference worker/collective worker/transport SUPPORT network LABELS unit TURNS)
