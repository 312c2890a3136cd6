# SPDX-License-Identifier: Apache-2.0
# What several tests compute with, compiled once for all of them. Tests link these by name, also from folders that come before this one.
if(GG_BUILD_TESTS AND TARGET gg_worker_transport)
  # A transport between the threads of one process. A test names its directory in DEPS.
  add_library(gg_tests_support_inproc STATIC inproc/inproc_transport.cc)
  gg_link(gg_tests_support_inproc PUBLIC "core;worker/transport" "" "status;statusor;strings")
endif()
if(GG_BUILD_TESTS AND TARGET gg_worker_exchange AND TARGET gg_tests_support_inproc AND TARGET gg_kernels_reference)
  # Workers that take turns on a simulated clock, over a simulated network.
  add_library(gg_test_network STATIC sim_clock.cc sim_network.cc)
  gg_link(gg_test_network PUBLIC "core;worker/transport" "" "strings;time;synchronization")
  # Whole clusters of them, and what they should come to.
  add_library(gg_test_sim STATIC sim_cluster.cc sim_oracle.cc sim_worker.cc)
  gg_link(gg_test_sim PUBLIC
    "core;core/schedule;core/metrics;kernels/reference;worker/nn;worker/optim;worker/exchange;worker/transport" "" "strings;time")
  target_link_libraries(gg_test_sim PUBLIC gg_test_network)
  # The same workers as threads that run at the same time.
  gg_need(gtest)
  add_library(gg_test_threads STATIC sim_threads.cc)
  gg_link(gg_test_threads PUBLIC "core;worker/exchange;worker/transport;tests/support/inproc" "gtest" "strings;time")
  target_link_libraries(gg_test_threads PUBLIC gg_test_sim)
endif()
if(GG_BUILD_TESTS AND TARGET gg_rdma)
  # An RDMA device in memory, with injectable errors. A test names its directory in DEPS.
  add_library(gg_tests_support_fake_rdma STATIC
    fake_rdma/fabric.cc fake_rdma/pairs.cc fake_rdma/state.cc fake_rdma/table.cc)
  gg_link(gg_tests_support_fake_rdma PUBLIC "core;rdma" "verbs" "status;strings;time")
  gg_need(gtest)
  add_library(gg_test_rdma STATIC locked_memory.cc rdma_ends.cc)
  gg_link(gg_test_rdma PUBLIC "core;rdma" "gtest" "")
endif()
