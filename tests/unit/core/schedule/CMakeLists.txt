# SPDX-License-Identifier: Apache-2.0
gg_test(core_schedule_test SRCS by_site_test.cc graph_test.cc grouping_test.cc hybrid_groups_test.cc schedule_test.cc DEPS core core/schedule LABELS unit TURNS)
