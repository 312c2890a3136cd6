# SPDX-License-Identifier: Apache-2.0
# What keeps the build short (docs/benchmarks/build.md). Most of a compilation goes into third-party headers and their
# templates, so a unity build compiles related libraries as one batch. Each target is optimised only as far as it pays.
# The many test programs share a precompiled header.

# Loops over weights or samples: the flags of the build type.
string(JOIN "|" GG_HOT_TARGETS gg_core "gg_kernels(_reference.*|_onednn.*|_cuda.*)?" "gg_batch_(reference|step|samples)"
       "gg_worker_(arena|collective|data|data_image|exchange|nn|optim|samples|trade|wire)" gg-bench-.* kernel_cases cuda_on_host)
# Runs once per command or job, or does next to nothing in a step: -Og. All else, such as the transports and the
# coordinator, gets -O1.
string(JOIN "|" GG_COLD_TARGETS ggctl.* gg-coordinator gg-worker "gg_batch_(base|documents|tools|worker)"
       "gg_(files.*|ggctl.*|kernels_check|model_onnx.*|platform_flags|telemetry.*)")
set(CMAKE_UNITY_BUILD_BATCH_SIZE 0)  # the whole target

# gg_library_batch(NAME FOLDER...): gg_library compiles these folders' sources in the one target gg_batch_NAME. Not where
# a build has only some folders, or gives them different flags, as ThreadSanitizer's does.
macro(gg_library_batch name)
  if(CMAKE_UNITY_BUILD AND NOT GG_COMPONENTS AND NOT GG_SANITIZE STREQUAL "thread")
    foreach(folder ${ARGN})
      set(GG_BATCH_${folder} gg_batch_${name})
    endforeach()
  endif()
endmacro()
gg_library_batch(base        core/metrics core/schedule core/spec platform proto/json/spec model model/ops model/zoo model/safetensors)
gg_library_batch(reference   kernels/reference kernels/reference/ops)
gg_library_batch(step        kernels worker/arena worker/wire worker/collective worker/nn worker/optim)
gg_library_batch(samples     worker/samples worker/data worker/data/image worker/trade)
gg_library_batch(formats     worker/data/formats worker/data/formats/npy worker/data/formats/table
                             worker/data/formats/csv worker/data/formats/parquet
                             worker/data/formats/webdataset worker/data/formats/registry)
gg_library_batch(transport   rdma rdma/check worker/transport worker/transport/verbs worker/transport/grpc worker/control
                             proto/codec security security/grpc)
gg_library_batch(train       worker/elastic worker/train worker/checkpoint)
gg_library_batch(engine      worker/nn/plan worker/nn/models worker/hybrid worker/engine worker/engine/state)
gg_library_batch(worker      worker/job worker/daemon worker/daemon/self_test)
gg_library_batch(documents   proto/json web)
gg_library_batch(coordinator coordinator/history coordinator/store coordinator/service coordinator/daemon)
gg_library_batch(tools       ggctl/cluster ggctl/data ggctl/jobfile ggctl/report ggctl/simulator)

set(GG_HEADERS_base
    <algorithm> <array> <atomic> <chrono> <cmath> <condition_variable> <deque> <filesystem> <fstream> <functional>
    <map> <memory> <mutex> <optional> <set> <sstream> <string> <thread> <variant> <vector>
    <absl/functional/function_ref.h> <absl/status/statusor.h> <absl/strings/str_cat.h> <absl/strings/str_format.h>
    <absl/strings/str_join.h> <absl/strings/str_split.h> <absl/time/time.h> <absl/types/span.h>
    <gmock/gmock.h> <gtest/gtest.h>)
set(GG_HEADERS_grpc ${GG_HEADERS_base} <google/protobuf/message.h> <grpcpp/grpcpp.h>)

# gg_batch(OUT NAME SOURCE...): in a unity build, OUT is one generated file that includes all sources; otherwise it is
# the sources. For sources with options of their own, which CMake does not batch.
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

# Gives the test code TARGET, compiled at LEVEL, the precompiled header that fits what it links.
function(gg_precompile target level)
  # Under ThreadSanitizer, flags differ from target to target (gg_link).
  if(NOT GG_PRECOMPILE OR GG_SANITIZE STREQUAL "thread")
    return()
  endif()
  get_target_property(sees_grpc ${target} GG_SEES_PROTOBUF)
  set(headers base)
  if(sees_grpc)
    set(headers grpc)
  endif()
  set(pch gg_pch_${headers})
  if(NOT TARGET ${pch})
    file(CONFIGURE OUTPUT "${PROJECT_BINARY_DIR}/pch.cc" CONTENT "")
    add_library(${pch} OBJECT EXCLUDE_FROM_ALL "${PROJECT_BINARY_DIR}/pch.cc")
    set_target_properties(${pch} PROPERTIES UNITY_BUILD OFF)
    gg_test_code(${pch})
    target_compile_options(${pch} PRIVATE ${level})
    target_link_libraries(${pch} PRIVATE gg_compile_settings Threads::Threads absl::statusor gg_ext_gtest
                          $<TARGET_NAME_IF_EXISTS:gg_ext_${headers}>)
    target_precompile_headers(${pch} PRIVATE ${GG_HEADERS_${headers}})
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

# gg_shorten_build(): call once, after every target is declared.
function(gg_shorten_build)
  # Vectorising costs next to nothing, and serves the few loops over values outside the hot targets.
  set(cheap_level -O1 $<$<CXX_COMPILER_ID:GNU>:-ftree-loop-vectorize>)
  set(test_level -Og)
  if(GG_SANITIZE MATCHES "address")  # instrumented code costs far more to optimise
    set(cheap_level -Og)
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
      elseif(GG_UNOPTIMIZED AND NOT is_test)
        target_compile_options(${target} PRIVATE -O0)
      elseif(is_test)
        target_compile_options(${target} PRIVATE ${test_level})
        gg_precompile(${target} ${test_level})
      elseif(target MATCHES "^(${GG_COLD_TARGETS})$")
        target_compile_options(${target} PRIVATE -Og)
      elseif(NOT target MATCHES "^(${GG_HOT_TARGETS})$")
        target_compile_options(${target} PRIVATE ${cheap_level})
      endif()
    endforeach()
  endwhile()
endfunction()
