# SPDX-License-Identifier: Apache-2.0
gg_test(wire_test SRCS encoding_test.cc float_link_test.cc widening_test.cc DEPS core worker/wire worker/transport SUPPORT network LABELS unit)
