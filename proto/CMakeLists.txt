# SPDX-License-Identifier: Apache-2.0
# Wire contracts: generated into ${PROJECT_BINARY_DIR}/gen and included as "gossipgrad/v1/job.pb.h".
gg_need(grpc)
set(gen "${PROJECT_BINARY_DIR}/gen")
set(names job job_service worker_control peer probe log file_service join_service)
find_program(GG_PROTOC protoc REQUIRED)
find_program(GG_GRPC_PLUGIN grpc_cpp_plugin REQUIRED)
set(sources)
foreach(name IN LISTS names)
  set(in "${CMAKE_CURRENT_SOURCE_DIR}/gossipgrad/v1/${name}.proto")
  set(out "${gen}/gossipgrad/v1/${name}")
  add_custom_command(
    OUTPUT "${out}.pb.cc" "${out}.pb.h" "${out}.grpc.pb.cc" "${out}.grpc.pb.h"
    COMMAND ${CMAKE_COMMAND} -E make_directory "${gen}"
    COMMAND "${GG_PROTOC}" -I "${CMAKE_CURRENT_SOURCE_DIR}" --cpp_out=${gen} --grpc_out=${gen}
            --plugin=protoc-gen-grpc=${GG_GRPC_PLUGIN} "${in}"
    DEPENDS "${in}" VERBATIM)
  list(APPEND sources "${out}.pb.cc")
  if(NOT name MATCHES "^(job|probe|log)$")
    list(APPEND sources "${out}.grpc.pb.cc")
  endif()
endforeach()
gg_messages(gg_proto ${sources})
target_link_libraries(gg_proto PUBLIC gg_ext_grpc)
set_target_properties(gg_proto PROPERTIES GG_SEES_PROTOBUF TRUE)
if(EXISTS "${CMAKE_CURRENT_SOURCE_DIR}/codec/CMakeLists.txt")
  add_subdirectory(codec)
  add_subdirectory(json)
endif()
