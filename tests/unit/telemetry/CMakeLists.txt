# SPDX-License-Identifier: Apache-2.0
gg_test(telemetry_test SRCS catalogue_use_test.cc http_server_test.cc log_memory_test.cc logging_test.cc metrics_relay_test.cc port_file_test.cc prometheus_sink_test.cc
        DEPS core core/metrics telemetry EXT json ABSL status strings time LABELS unit ENV "GG_SOURCE=${PROJECT_SOURCE_DIR}")
# GCC sees std::regex's own code as uninitialised when it is instrumented (GCC bug 105562).
target_compile_options(telemetry_test PRIVATE $<$<CXX_COMPILER_ID:GNU>:-Wno-maybe-uninitialized>)
if(TARGET gg_telemetry_grpc)
  add_subdirectory(grpc)
endif()
