# SPDX-License-Identifier: Apache-2.0
# What the measuring programs decide, without running anything. Python's standard library alone.
find_program(GG_BENCH_PYTHON python3 REQUIRED)
file(GLOB modules CONFIGURE_DEPENDS *_test.py)
foreach(module IN LISTS modules)
  cmake_path(GET module STEM name)
  add_test(NAME bench_${name}
           COMMAND ${GG_BENCH_PYTHON} -B -m unittest -v ${name}
           WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  set_tests_properties(bench_${name} PROPERTIES LABELS unit TIMEOUT 180)
endforeach()
