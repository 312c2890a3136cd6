# SPDX-License-Identifier: Apache-2.0
set(deps core core/schedule core/metrics kernels/reference worker/arena worker/collective worker/optim worker/exchange)
gg_test(exchange_parts_test SRCS inflight_test.cc partners_ahead_test.cc peer_health_test.cc receipt_guard_test.cc registry_test.cc share_ledger_test.cc units_test.cc
        DEPS ${deps} worker/transport SUPPORT sim LABELS unit)
gg_test(exchange_mailbox_test SRCS mailbox_test.cc mailbox_connection_test.cc
        DEPS ${deps} worker/transport/inproc SUPPORT network LABELS unit)
gg_test(exchange_link_probe_test SRCS link_probe_test.cc DEPS core worker/exchange worker/transport SUPPORT network LABELS unit)
gg_test(exchange_round_notes_test SRCS round_notes_test.cc DEPS core worker/exchange worker/transport SUPPORT network LABELS unit)
gg_test(exchange_faults_test SRCS average_test.cc faults_test.cc known_faults_test.cc metrics_test.cc
        DEPS ${deps} worker/transport SUPPORT sim LABELS unit)
gg_test(exchange_setup_test SRCS abort_test.cc known_faults_setup_test.cc DEPS ${deps} worker/transport/inproc SUPPORT threads LABELS unit)
