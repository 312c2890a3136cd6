# SPDX-License-Identifier: Apache-2.0
if(NOT GG_BUILD_TESTS OR NOT TARGET gg_worker_daemon)
  return()
endif()
# gg-worker of another release, with a made-up RDMA card. What these sources define takes the place of the libraries' own.
add_executable(gg_worker_odd
  "${PROJECT_SOURCE_DIR}/worker/daemon/main.cc" "${PROJECT_SOURCE_DIR}/telemetry/build_version.cc" odd_worker.cc)
target_compile_definitions(gg_worker_odd PRIVATE "GG_VERSION=\"${PROJECT_VERSION}-odd\"")
target_link_options(gg_worker_odd PRIVATE LINKER:--allow-multiple-definition)
gg_link(gg_worker_odd PRIVATE "worker/daemon;tests/support/fake_rdma" "" "strings")
set_target_properties(gg_worker_odd PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/tests")
gg_sanitizer_defaults(gg_worker_odd)
gg_part_needs(monitoring gg_worker_odd)
