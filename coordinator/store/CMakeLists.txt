# SPDX-License-Identifier: Apache-2.0
# The store's own messages: events for this folder, histories for coordinator/history.
set(gen "${PROJECT_BINARY_DIR}/gen")
set(sources)
foreach(name IN ITEMS events history)
  set(out "${gen}/coordinator/store/${name}")
  add_custom_command(
    OUTPUT "${out}.pb.cc" "${out}.pb.h"
    COMMAND ${CMAKE_COMMAND} -E make_directory "${gen}"
    COMMAND "${GG_PROTOC}" -I "${PROJECT_SOURCE_DIR}" -I "${PROJECT_SOURCE_DIR}/proto"
            --cpp_out=${gen} "${CMAKE_CURRENT_SOURCE_DIR}/${name}.proto"
    DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/${name}.proto" VERBATIM)
  list(APPEND sources "${out}.pb.cc")
endforeach()
gg_messages(gg_coordinator_store_events ${sources})
target_link_libraries(gg_coordinator_store_events PUBLIC gg_proto)
set_target_properties(gg_coordinator_store_events PROPERTIES GG_SEES_PROTOBUF TRUE)

gg_library(coordinator/store
  SRCS event_codec.cc job_codec.cc memory_store.cc migration.cc report_codec.cc sqlite_copy.cc sqlite_store.cc
  DEPS core core/spec coordinator/state proto proto/codec
  PRIVATE_EXT sqlite
  ABSL status statusor strings span function_ref)
target_link_libraries(${compiled_in} PRIVATE gg_coordinator_store_events)
