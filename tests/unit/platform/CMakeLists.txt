# SPDX-License-Identifier: Apache-2.0
# NVIDIA's library for a GPU that is not there. Tests open it as programs open the real one; by its folder, others find it as well.
add_library(nvml_on_host SHARED "${PROJECT_SOURCE_DIR}/tests/support/nvml_on_host.cc")
target_link_libraries(nvml_on_host PRIVATE gg_compile_settings)
set_target_properties(nvml_on_host PROPERTIES
  OUTPUT_NAME nvidia-ml SOVERSION 1 LIBRARY_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/tests/nvidia")
# gg_use_nvml_on_host(TEST): it finds the library's path in GG_NVML_ON_HOST.
function(gg_use_nvml_on_host test)
  add_dependencies(${test} nvml_on_host)
  target_compile_definitions(${test} PRIVATE GG_NVML_ON_HOST="$<TARGET_FILE:nvml_on_host>")
endfunction()

gg_test(platform_test
  SRCS allocator_test.cc denormals_test.cc end_signals_test.cc cpu_features_test.cc cpu_quota_test.cc file_test.cc host_test.cc network_test.cc nvidia_test.cc nvml_test.cc parallel_test.cc pause_meter_test.cc pci_test.cc placed_thread_test.cc placement_test.cc spawn_test.cc topology_test.cc
  DEPS core kernels kernels/registry platform
  ABSL strings
  LABELS unit)
gg_use_nvml_on_host(platform_test)
