# SPDX-License-Identifier: Apache-2.0
gg_library(worker/transport
  SRCS group.cc loop.cc sub_group.cc tag_matcher.cc
  DEPS core core/metrics
  ABSL status statusor strings time span core_headers function_ref any_invocable)
if(EXISTS "${CMAKE_CURRENT_SOURCE_DIR}/grpc/CMakeLists.txt" AND TARGET gg_proto)
  add_subdirectory(grpc)
endif()
if(TARGET gg_rdma)
  add_subdirectory(verbs)
endif()
