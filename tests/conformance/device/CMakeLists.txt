# SPDX-License-Identifier: Apache-2.0
if(NOT GG_BUILD_TESTS)
  return()
endif()
# The suite is compiled once and linked with the devices of each program.
gg_need(gtest)
add_library(device_suite OBJECT devices.cc capture_test.cc loss_scale_test.cc vector_test.cc errors_test.cc)
gg_link(device_suite PRIVATE "core;kernels" "gtest" "")
gg_test_code(device_suite)

gg_test(conformance_device_test
  SRCS $<TARGET_OBJECTS:device_suite> cpu_devices.cc
  DEPS core kernels kernels/registry
  LABELS conformance)
if(GG_HAVE_CUDA)
  gg_test(conformance_device_cuda_test
    SRCS $<TARGET_OBJECTS:device_suite> cuda_devices.cc
    DEPS core kernels kernels/registry
    LABELS gpu)
  gg_test(conformance_device_cuda_on_host_test
    SRCS $<TARGET_OBJECTS:device_suite> cuda_devices.cc cuda_on_host_test.cc
    DEPS core kernels
    LABELS cuda)
  target_link_libraries(conformance_device_cuda_on_host_test PRIVATE cuda_on_host)
endif()
