# SPDX-License-Identifier: Apache-2.0
# Real daemons as processes, driven from Python's standard library through ggctl.
if(NOT GG_BUILD_TESTS OR NOT TARGET ggctl OR NOT TARGET gg-worker OR NOT TARGET gg-coordinator)
  return()
endif()
# The system's own, because the packages of scripts/packages are installed for it; another one may come first in PATH.
find_program(GG_SYSTEM_PYTHON python3 PATHS /usr/bin NO_DEFAULT_PATH)
if(GG_SYSTEM_PYTHON)
  set(Python3_EXECUTABLE ${GG_SYSTEM_PYTHON})
endif()
find_package(Python3 REQUIRED COMPONENTS Interpreter)

set(slow 0)
if(GG_SANITIZE)
  set(slow 1)  # bounds on how long something takes are stretched
endif()

# One unittest class is one ctest entry. CTest in gg_cluster.py explains the settings.
function(gg_cluster_test module class label timeout alone)
  string(REPLACE "test_" "" short ${module})
  set(name cluster_${short}_${class})
  add_test(NAME ${name}
           COMMAND ${Python3_EXECUTABLE} -B -m unittest -v ${module}.${class}
           WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  if(GG_SANITIZE)  # The tests' own waits are three times as long there.
    math(EXPR timeout "${timeout} * 3")
  endif()
  set_tests_properties(${name} PROPERTIES
    LABELS ${label} TIMEOUT ${timeout} COST ${timeout} RUN_SERIAL ${alone}
    ENVIRONMENT "GG_BIN_DIR=${PROJECT_BINARY_DIR}/bin;GG_SOURCE_DIR=${PROJECT_SOURCE_DIR};GG_SLOW=${slow};GGCTL_NO_KEEP=1;GOSSIPGRAD_CACHE_DIR=${PROJECT_BINARY_DIR}/cache")
endfunction()

file(GLOB modules CONFIGURE_DEPENDS test_*.py)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${modules} discover.py gg_cluster.py)
execute_process(COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/discover.py ${modules}
                OUTPUT_VARIABLE entries OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
string(REPLACE "\n" ";" entries "${entries}")
foreach(entry IN LISTS entries)
  separate_arguments(entry)
  gg_cluster_test(${entry})
endforeach()

# How scripts/chaos judges a cluster; nothing is started.
add_test(NAME chaos_excuses_test
         COMMAND ${Python3_EXECUTABLE} -B -m unittest discover -v -p *_test.py
         WORKING_DIRECTORY ${PROJECT_SOURCE_DIR}/tests/chaos)
set_tests_properties(chaos_excuses_test PROPERTIES LABELS unit TIMEOUT 60)
