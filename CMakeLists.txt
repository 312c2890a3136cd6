# SPDX-License-Identifier: Apache-2.0
cmake_minimum_required(VERSION 4.4)
project(gossipgrad VERSION 0.7.0 LANGUAGES C CXX
        DESCRIPTION "Training neural networks on clusters by gossip instead of all-reduce")

list(APPEND CMAKE_MODULE_PATH "${PROJECT_SOURCE_DIR}/cmake")
include(GgOptions)
# Empty by default: a list kept in the cache would not know the folders that are added later.
set(GG_COMPONENTS "" CACHE STRING
    "Folders to build, in order, empty = all; 'core;kernels' alone needs neither gRPC nor a network")
if(NOT GG_COMPONENTS)
  include(GgPrerequisites)
endif()
include(GgDependencies)
include(GgLayers)
include(GgBuildTime)
include(GgTargets)

enable_testing()

# Order matters only in that a folder comes after the folders it may use (cmake/GgLayers.cmake).
set(GG_ALL_COMPONENTS
    core platform platform/flags proto security telemetry model files kernels rdma
    worker/arena worker/samples
    worker/nn worker/optim worker/data worker/transport worker/wire worker/collective worker/exchange worker/trade
    worker/elastic worker/train worker/checkpoint worker/job worker/hybrid worker/engine worker/inference worker/script worker/ddp worker/control worker/daemon
    web coordinator ggctl bench
    tests/support tests/support/cuda_on_host tests/conformance tests/numeric tests/sim tests/cluster tests/fuzz tests/rdma
    tests/monitoring)
set(components ${GG_COMPONENTS})
if(NOT components)
  set(components ${GG_ALL_COMPONENTS})
endif()

foreach(component IN LISTS components)
  if(EXISTS "${PROJECT_SOURCE_DIR}/${component}/CMakeLists.txt")
    add_subdirectory(${component})
  endif()
  if(GG_BUILD_TESTS AND EXISTS "${PROJECT_SOURCE_DIR}/tests/unit/${component}/CMakeLists.txt")
    add_subdirectory(tests/unit/${component})
  endif()
endforeach()

if(GG_BUILD_TESTS)
  add_subdirectory(tests/unit/scripts)
endif()

gg_shorten_build()
if(NOT GG_COMPONENTS)
  include(GgInstall)
endif()

include(FeatureSummary)
feature_summary(WHAT ENABLED_FEATURES DISABLED_FEATURES)
