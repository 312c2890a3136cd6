# SPDX-License-Identifier: Apache-2.0
# Build options and the compile settings that every target shares.
option(GG_BUILD_TESTS "Build the tests" ON)
set(GG_SANITIZE "" CACHE STRING "Sanitizers, comma separated: 'address,undefined' or 'thread'")
option(GG_LIBFUZZER "Instrument the libraries for libFuzzer, and link the fuzz targets with it (clang only)" OFF)
option(GG_TSAN_GRPC "Let ThreadSanitizer see also what uses gRPC and protobuf" OFF)
set(GG_WITH_ONEDNN AUTO CACHE STRING "CPU device on oneDNN: AUTO, ON or OFF")
set(GG_WITH_CUDA AUTO CACHE STRING "NVIDIA device: AUTO (where CUDA 12 or later and cuDNN 9 are), ON or OFF")
set(GG_CUDA_ARCHITECTURES auto CACHE STRING "GPUs to compile for: auto, native, all-major, all, or a list such as 80-real;90")
option(GG_WERROR "Treat warnings as errors; .ci/run and the developer presets turn it on" OFF)
option(GG_UNOPTIMIZED "Compile the product at -O0, for a build whose programs run only for seconds" OFF)
option(GG_PRECOMPILE "Precompile third-party headers for the tests" ${CMAKE_UNITY_BUILD})

if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 16)
  message(FATAL_ERROR "GossipGraD needs GCC 16, but ${CMAKE_CXX_COMPILER} is ${CMAKE_CXX_COMPILER_VERSION}. Put a newer one on the PATH "
                      "(docs/install.md), and delete ${CMAKE_BINARY_DIR}.")
endif()
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CUDA_STANDARD 20)  # nvcc knows no later one, so the headers that a .cu file includes keep to it
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/bin")
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
set_property(GLOBAL PROPERTY USE_FOLDERS ON)

if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release CACHE STRING "" FORCE)
endif()

# Libraries come from where the compiler comes from: conda's and the system's do not link together.
if(DEFINED ENV{CONDA_PREFIX})
  set(conda "$ENV{CONDA_PREFIX}")
  cmake_path(IS_PREFIX conda "${CMAKE_CXX_COMPILER}" GG_IN_CONDA)
  if(GG_IN_CONDA)
    list(PREPEND CMAKE_PREFIX_PATH "${conda}")
    list(APPEND CMAKE_INSTALL_RPATH "${conda}/lib")
  else()
    list(APPEND CMAKE_IGNORE_PREFIX_PATH "${conda}")
  endif()
endif()
# CMake also searches its own prefix. One from conda-forge has the libraries that CMake itself needs, such as curl.
file(REAL_PATH "${CMAKE_ROOT}/../.." cmake_prefix)
if(EXISTS "${cmake_prefix}/conda-meta" AND NOT GG_IN_CONDA)
  list(APPEND CMAKE_IGNORE_PREFIX_PATH "${cmake_prefix}")
endif()

# A compilation takes up to 2 GiB, and pip starts as many as there are CPUs.
cmake_host_system_information(RESULT mebibytes QUERY TOTAL_PHYSICAL_MEMORY)
math(EXPR compilations "1 + ${mebibytes} / 2560")
set_property(GLOBAL APPEND PROPERTY JOB_POOLS compile=${compilations})
set(CMAKE_JOB_POOL_COMPILE compile)

find_program(GG_CCACHE ccache)
if(GG_CCACHE AND NOT CMAKE_CXX_COMPILER_LAUNCHER)
  # The sloppiness lets it cache what uses a precompiled header. -Werror changes no object, so all builds share theirs.
  set(ccache env "CCACHE_BASEDIR=${PROJECT_SOURCE_DIR}" CCACHE_NOHASHDIR=1 CCACHE_IGNOREOPTIONS=-Werror
      CCACHE_SLOPPINESS=include_file_ctime,include_file_mtime,time_macros,pch_defines "${GG_CCACHE}")
  set(CMAKE_CXX_COMPILER_LAUNCHER ${ccache})
  set(CMAKE_CUDA_COMPILER_LAUNCHER ${ccache})
  if(GG_WERROR)
    list(PREPEND CMAKE_CXX_COMPILER_LAUNCHER "${CMAKE_CURRENT_LIST_DIR}/fail-on-cached-warning")
  endif()
endif()
# mold links the gRPC binaries several times faster.
find_program(GG_MOLD mold)
if(GG_MOLD AND NOT GG_IN_CONDA)
  set(CMAKE_LINKER_TYPE MOLD)
endif()

# Debian's Abseil includes <ciso646>, which libstdc++ answers with a #warning.
add_compile_options($<$<COMPILE_LANGUAGE:CXX>:-Wno-cpp>)
# Later versions of clang name some templates otherwise than the GCC that has built the libraries.
add_compile_options($<$<COMPILE_LANG_AND_ID:CXX,Clang>:-fclang-abi-compat=17>)

# Carried by gg_library/gg_test/gg_binary only, so that third-party targets keep their own flags.
add_library(gg_compile_settings INTERFACE)
target_include_directories(gg_compile_settings INTERFACE
  "${PROJECT_SOURCE_DIR}" "${PROJECT_BINARY_DIR}/gen")
set(warnings
  -Wall -Wextra -Wshadow -Wnon-virtual-dtor -Woverloaded-virtual -Wno-unused-parameter
  $<$<BOOL:${GG_WERROR}>:-Werror>
  $<$<CXX_COMPILER_ID:Clang>:-Wthread-safety>)
# Some libraries bring -pthread along, and a precompiled header fits only if all or none have it.
target_compile_options(gg_compile_settings INTERFACE "$<$<COMPILE_LANGUAGE:CXX>:-pthread;${warnings}>")
# With __FILE__ relative to the checkout, ccache serves one checkout's objects to another.
target_compile_options(gg_compile_settings INTERFACE "$<$<COMPILE_LANGUAGE:CXX>:-fmacro-prefix-map=${PROJECT_SOURCE_DIR}/=>")
# GCC otherwise spends a sixth of a large batch on collecting its garbage. In kB; the code is the same.
target_compile_options(gg_compile_settings INTERFACE $<$<COMPILE_LANG_AND_ID:CXX,GNU>:--param=ggc-min-heapsize=786432>)
# The condition is here because a target's own -fno-sanitize=thread would come before these options, and lose.
if(GG_SANITIZE)
  # nvcc's objects are not instrumented; the same sources are, where tests compile them as C++.
  target_compile_options(gg_compile_settings INTERFACE
    $<$<AND:$<NOT:$<COMPILE_LANGUAGE:CUDA>>,$<NOT:$<BOOL:$<TARGET_PROPERTY:GG_NOT_INSTRUMENTED>>>>:-fsanitize=${GG_SANITIZE}>
    $<$<NOT:$<COMPILE_LANGUAGE:CUDA>>:-fno-omit-frame-pointer>
    $<$<NOT:$<COMPILE_LANGUAGE:CUDA>>:-fno-sanitize-recover=all>)
  # A check at every member access is slow to compile. Tests and protoc's output keep all other checks.
  set(fewer_checks "$<OR:$<BOOL:$<TARGET_PROPERTY:GG_TEST_CODE>>,$<BOOL:$<TARGET_PROPERTY:GG_GENERATED>>>")
  target_compile_options(gg_compile_settings INTERFACE
    "$<$<AND:$<COMPILE_LANGUAGE:CXX>,${fewer_checks}>:-fno-sanitize=null,alignment,vptr,pointer-overflow>")
  target_link_options(gg_compile_settings INTERFACE -fsanitize=${GG_SANITIZE})
endif()
if(GG_LIBFUZZER)
  if(NOT CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
    message(FATAL_ERROR "GG_LIBFUZZER=ON needs clang; this is ${CMAKE_CXX_COMPILER_ID}")
  endif()
  # libFuzzer steers by coverage, so the libraries with the parsers must report theirs.
  # The depth of the stack is left out, because it varies with the stack's address from run to run.
  set(coverage -fsanitize=fuzzer-no-link -fno-sanitize-coverage=stack-depth
      "-fsanitize-coverage-allowlist=${PROJECT_SOURCE_DIR}/tests/fuzz/instrumented.txt")
  target_compile_options(gg_compile_settings INTERFACE "$<$<COMPILE_LANGUAGE:CXX>:${coverage}>")
  target_link_options(gg_compile_settings INTERFACE -fsanitize=fuzzer-no-link)
endif()
