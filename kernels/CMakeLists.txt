# SPDX-License-Identifier: Apache-2.0
# `cmake -S kernels -B build/kernels` builds the devices and their tests alone: neither gRPC nor a network.
if(NOT COMMAND gg_library)
  cmake_minimum_required(VERSION 4.4)
  project(gossipgrad_kernels LANGUAGES C CXX)
  enable_testing()
  set(GG_COMPONENTS "core;platform;model;kernels;worker/arena;worker/nn;worker/optim;bench/kernels;tests/support/cuda_on_host;tests/conformance")
  add_subdirectory("${CMAKE_CURRENT_SOURCE_DIR}/.." gossipgrad)
  return()
endif()

gg_library(kernels
  SRCS checked_kernel.cc checks.cc choice_file.cc device.cc host_buffer.cc host_view.cc kernel_checks.cc kernel_trial.cc tensor.cc
  DEPS core model
  ABSL function_ref memory status statusor strings span time)

# Arithmetic is optimised in every build type, or tests of real networks would take minutes; the sanitizers see it
# as the rest. No contraction to fused multiply-add: a result must not depend on which vector width runs it. Without
# errno a square root is one instruction of a vector.
set(GG_HOT_OPTIONS -fopenmp-simd -ffp-contract=off -fno-math-errno)
if(NOT GG_SANITIZE)
  list(APPEND GG_HOT_OPTIONS -O3)
endif()
# For a part of a library. CMake batches no source that has options of its own.
function(gg_hot_sources)
  set_source_files_properties(${ARGN} PROPERTIES COMPILE_OPTIONS "${GG_HOT_OPTIONS}")
endfunction()

add_subdirectory(reference/ops)
add_subdirectory(reference)
add_subdirectory(check)
add_subdirectory(codec)
if(GG_HAVE_ONEDNN)
  add_subdirectory(onednn)
endif()
if(GG_HAVE_CUDA)
  add_subdirectory(cuda)
endif()
add_subdirectory(registry)
