# SPDX-License-Identifier: Apache-2.0
gg_library(core/schedule
  SRCS dissemination.cc fingerprint.cc graph.cc grouping.cc hierarchical.cc hybrid_groups.cc hypercube.cc influence.cc random_pairs.cc
       by_site.cc registry.cc ring.cc rotated_schedule.cc topology.cc
  DEPS core
  ABSL status statusor strings span)
