# SPDX-License-Identifier: Apache-2.0
gg_test(worker_trade_test SRCS ring_property_test.cc sample_ring_test.cc
        DEPS core core/metrics worker/data worker/trade tests/support/inproc LABELS unit)
