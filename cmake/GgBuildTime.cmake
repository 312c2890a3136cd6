# SPDX-License-Identifier: Apache-2.0
# What keeps the build short. Control code and tests get cheap optimisation and large unity batches. Code that a
# training step runs (kernels, engine, data, exchange, transports) keeps the flags of the build type. All of them
# share precompiled third-party headers.

# Runs once per command, job or control message, never per step.
set(GG_CONTROL_TARGETS
    "^(ggctl|gg-coordinator|gg-worker|gg_(ggctl|coordinator|proto|web|telemetry|security|core_spec|model_(onnx|zoo|safetensors)|platform_flags|kernels_check|rdma_check|worker_(daemon|control|job|data_formats_table))(_.*)?)$")

set(GG_HEADERS_base
    <algorithm> <array> <atomic> <chrono> <cmath> <condition_variable> <deque> <filesystem> <fstream> <functional>
    <map> <memory> <mutex> <optional> <set> <sstream> <string> <thread> <variant> <vector>
    <absl/functional/function_ref.h> <absl/status/statusor.h> <absl/strings/str_cat.h> <absl/strings/str_format.h>
    <absl/strings/str_join.h> <absl/strings/str_split.h> <absl/time/time.h> <absl/types/span.h>)
set(GG_HEADERS_onednn ${GG_HEADERS_base} <oneapi/dnnl/dnnl.hpp>)
set(GG_HEADERS_grpc ${GG_HEADERS_base} <google/protobuf/message.h> <grpcpp/grpcpp.h>)

# gg_batch(OUT NAME SOURCE...): in a unity build, OUT is one generated file that includes all sources; otherwise it is
# the sources. For CUDA, which CMake 3.25 does not batch, and where headers take most of nvcc's time.
function(gg_batch out name)
  set(${out} ${ARGN} PARENT_SCOPE)
  if(CMAKE_UNITY_BUILD)
    list(TRANSFORM ARGN REPLACE ".+" "#include \"\\0\"\n" OUTPUT_VARIABLE lines)
    string(CONCAT text ${lines})
    file(CONFIGURE OUTPUT "${CMAKE_CURRENT_BINARY_DIR}/${name}" CONTENT "${text}")
    set(${out} "${CMAKE_CURRENT_BINARY_DIR}/${name}" PARENT_SCOPE)
  endif()
endfunction()

# gg_test_code(TARGET): marks a target that holds test cases.
function(gg_test_code target)
  set_target_properties(${target} PROPERTIES GG_TEST_CODE TRUE)
endfunction()

# Gives TARGET, of KIND step, control or test, the precompiled header that fits what it links. LEVEL may be empty.
function(gg_precompile target kind level)
  get_target_property(links ${target} LINK_LIBRARIES)
  # Under ThreadSanitizer, flags differ from target to target (gg_link).
  if(NOT GG_PRECOMPILE OR GG_SANITIZE STREQUAL "thread" OR NOT "gg_compile_settings" IN_LIST links)
    return()
  endif()
  get_target_property(sees_grpc ${target} GG_SEES_PROTOBUF)
  set(headers base)
  if(sees_grpc AND NOT kind STREQUAL "step")  # too few to pay for one more header
    set(headers grpc)
  elseif(target MATCHES "kernels_onednn")
    set(headers onednn)
  endif()
  set(pch gg_pch_${kind}_${headers})
  if(NOT TARGET ${pch})
    file(CONFIGURE OUTPUT "${PROJECT_BINARY_DIR}/pch.cc" CONTENT "")
    add_library(${pch} OBJECT EXCLUDE_FROM_ALL "${PROJECT_BINARY_DIR}/pch.cc")
    set_target_properties(${pch} PROPERTIES UNITY_BUILD OFF)
    target_compile_options(${pch} PRIVATE ${level})
    target_link_libraries(${pch} PRIVATE gg_compile_settings Threads::Threads absl::statusor $<TARGET_NAME_IF_EXISTS:gg_ext_${headers}>)
    target_precompile_headers(${pch} PRIVATE ${GG_HEADERS_${headers}})
    if(kind STREQUAL "test")
      gg_test_code(${pch})
      target_link_libraries(${pch} PRIVATE gg_ext_gtest)
      target_precompile_headers(${pch} PRIVATE <gmock/gmock.h> <gtest/gtest.h>)
    endif()
  endif()
  target_precompile_headers(${target} REUSE_FROM ${pch})
  # GCC rejects the header in an executable compiled with -fPIE; ccache needs the second option.
  target_compile_options(${target} PRIVATE -fPIC $<$<CXX_COMPILER_ID:GNU>:-fpch-preprocess>)

  # A source with code generation options of its own must see the headers under those options.
  get_target_property(folder ${target} SOURCE_DIR)
  get_target_property(sources ${target} SOURCES)
  list(FILTER sources INCLUDE REGEX "\\.c[cu]$")
  foreach(source IN LISTS sources)
    cmake_path(ABSOLUTE_PATH source BASE_DIRECTORY "${folder}" NORMALIZE)
    get_source_file_property(options "${source}" DIRECTORY "${folder}" COMPILE_OPTIONS)
    if(options MATCHES "(^|;)-[fO]")
      set_source_files_properties("${source}" DIRECTORY "${folder}" PROPERTIES SKIP_PRECOMPILE_HEADERS ON)
    endif()
  endforeach()
endfunction()

function(gg_compile_cheaply target kind level)
  target_compile_options(${target} PRIVATE ${level})
  # Instantiating the headers' templates is most of the work, and a batch does it once.
  set_target_properties(${target} PROPERTIES UNITY_BUILD_BATCH_SIZE 32)
  gg_precompile(${target} ${kind} ${level})
endfunction()

# gg_shorten_build(): call once, after every target is declared.
function(gg_shorten_build)
  set(control_level -O1)
  set(test_level -Og)
  if(GG_SANITIZE MATCHES "address")  # instrumented code costs far more to optimise
    set(control_level -Og)
    set(test_level -O0)
  endif()
  set(folders "${PROJECT_SOURCE_DIR}")
  while(folders)
    list(POP_FRONT folders folder)
    get_directory_property(below DIRECTORY "${folder}" SUBDIRECTORIES)
    list(REMOVE_ITEM below "${PROJECT_SOURCE_DIR}")  # `cmake -S kernels` has the root below kernels/
    list(APPEND folders ${below})
    get_directory_property(targets DIRECTORY "${folder}" BUILDSYSTEM_TARGETS)
    foreach(target IN LISTS targets)
      get_target_property(type ${target} TYPE)
      get_target_property(is_test ${target} GG_TEST_CODE)
      if(type MATCHES "INTERFACE_LIBRARY|UTILITY")
        continue()
      elseif(is_test)
        gg_compile_cheaply(${target} test ${test_level})
      elseif(target MATCHES "${GG_CONTROL_TARGETS}")
        gg_compile_cheaply(${target} control ${control_level})
      elseif(target MATCHES "^gg_(core|platform|model|kernels|rdma|worker|test)" AND type STREQUAL "STATIC_LIBRARY")
        gg_precompile(${target} step "")
      endif()
    endforeach()
  endwhile()
endfunction()
