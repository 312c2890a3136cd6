# SPDX-License-Identifier: Apache-2.0
gg_test(exchange_parts_test
  SRCS abort_test.cc average_test.cc faults_test.cc inflight_test.cc known_faults_setup_test.cc known_faults_test.cc link_probe_test.cc
       mailbox_connection_test.cc mailbox_test.cc metrics_test.cc fresh_messages_test.cc
       partners_ahead_test.cc peer_health_test.cc receipt_guard_test.cc
       registry_test.cc round_notes_test.cc share_ledger_test.cc sign_owner_test.cc units_test.cc
  DEPS core core/schedule core/metrics kernels/reference worker/arena worker/collective worker/optim worker/exchange worker/transport
       tests/support/inproc
  SUPPORT threads LABELS unit TIMEOUT 600)
