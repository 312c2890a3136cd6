# SPDX-License-Identifier: Apache-2.0
if(GG_SANITIZE STREQUAL "thread" AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # GCC warns that the sanitizer does not see Asio's fences. That can add reports, and hides none.
  set_property(SOURCE http_server.cc APPEND PROPERTY COMPILE_OPTIONS -Wno-tsan)
endif()
gg_library(telemetry
  SRCS build_version.cc http_server.cc logging.cc metrics_markdown.cc
       port_file.cc process_usage.cc prometheus_sink.cc
       log_memory.cc metrics_relay.cc socket_owner.cc
  DEPS core core/metrics
  ABSL status statusor strings str_format span time any_invocable
  PRIVATE_EXT boost prometheus spdlog json)
target_compile_definitions(gg_telemetry PRIVATE "GG_VERSION=\"${PROJECT_VERSION}\"")
if(TARGET gg_proto)
  add_subdirectory(grpc)
endif()
