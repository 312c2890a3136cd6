# SPDX-License-Identifier: Apache-2.0
if(NOT GG_BUILD_TESTS OR NOT TARGET gg_tests_support_inproc)  # a build of other components alone
  return()
endif()
# The suite is compiled once and linked with the transport of each program.
add_library(transport_suite OBJECT transport_suite.cc delivery_test.cc large_view_test.cc lifecycle_test.cc matching_test.cc)
gg_link(transport_suite PRIVATE "core;worker/transport" "gtest" "strings;time")
gg_test_code(transport_suite)
set(suite $<TARGET_OBJECTS:transport_suite>)
gg_test(conformance_transport_inproc_test
  SRCS inproc_instance.cc ${suite}
  DEPS core worker/transport tests/support/inproc
  ABSL strings time
  LABELS conformance)
if(TARGET gg_worker_transport_verbs)
  gg_test(conformance_transport_verbs_test
    SRCS verbs_fake_instance.cc ${suite}
    DEPS core worker/transport tests/support/inproc worker/transport/verbs rdma tests/support/fake_rdma SUPPORT rdma
    ABSL strings time
    LABELS conformance TIMEOUT 300)
  gg_test(conformance_transport_verbs_device_test
    SRCS verbs_device_instance.cc ${suite}
    DEPS core worker/transport tests/support/inproc worker/transport/verbs rdma SUPPORT rdma
    ABSL strings time
    LABELS verbs TIMEOUT 600)
  gg_test(conformance_transport_verbs_device_faults_test
    SRCS verbs_device_faults_test.cc verbs_faults.cc transport_suite.cc
    DEPS core worker/transport tests/support/inproc worker/transport/verbs rdma tests/support/fake_rdma SUPPORT rdma
    ABSL strings time
    LABELS verbs TIMEOUT 300)
  gg_test(conformance_transport_verbs_faults_test
    SRCS verbs_breaks_test.cc verbs_fabrics_test.cc verbs_memory_test.cc verbs_peers_test.cc verbs_rails_test.cc verbs_twins_test.cc verbs_faults.cc transport_suite.cc
    DEPS core worker/transport tests/support/inproc worker/transport/verbs rdma tests/support/fake_rdma SUPPORT rdma
    ABSL strings time
    LABELS conformance TIMEOUT 300)
endif()
if(NOT TARGET gg_worker_transport_grpc)
  return()
endif()
gg_test(conformance_transport_grpc_test
  SRCS grpc_instance.cc ${suite}
  DEPS core worker/transport worker/transport/grpc
  ABSL strings time
  LABELS conformance TIMEOUT 300)

add_executable(gg_transport_peer_process peer_process.cc)
gg_sanitizer_defaults(gg_transport_peer_process)
target_link_libraries(gg_transport_peer_process PRIVATE gg_worker_transport_grpc)
set_target_properties(gg_transport_peer_process PROPERTIES
  RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/tests")
gg_test(conformance_transport_grpc_process_test
  SRCS grpc_process_test.cc child_peer.cc transport_suite.cc
  DEPS core worker/transport worker/transport/grpc
  ABSL strings time
  LABELS conformance TIMEOUT 300)
target_compile_definitions(conformance_transport_grpc_process_test PRIVATE
  "GG_PEER_PROCESS=\"$<TARGET_FILE:gg_transport_peer_process>\"")
add_dependencies(conformance_transport_grpc_process_test gg_transport_peer_process)
gg_test(conformance_transport_grpc_hostile_test
  SRCS grpc_hostile_test.cc transport_suite.cc
  DEPS core proto worker/transport worker/transport/grpc
  ABSL strings time
  LABELS conformance TIMEOUT 300)
# Without the search for leaks: 576 bytes are lost for some TLS connections, allocated by gRPC 1.51 in its own poller
# (grpc_slice_buffer_add_indexed). Whether the way in which the transport ends its connections has a part in that is not known.
gg_test(conformance_transport_grpc_secured_test
  SRCS grpc_idle_links_test.cc grpc_secured_instance.cc grpc_secured_attack_test.cc grpc_shared_memory_test.cc grpc_stripes_test.cc ${suite}
  DEPS core platform proto security security/grpc worker/transport worker/transport/grpc
  ABSL strings time ENV ASAN_OPTIONS=detect_leaks=0
  LABELS conformance TIMEOUT 300)
if(TARGET gg_worker_transport_verbs)
  gg_test(conformance_transport_verbs_grpc_test
    SRCS verbs_grpc_instance.cc ${suite}
    DEPS core security worker/transport worker/transport/grpc worker/transport/verbs rdma tests/support/fake_rdma SUPPORT rdma
    ABSL strings time
    LABELS conformance TIMEOUT 300)
endif()
